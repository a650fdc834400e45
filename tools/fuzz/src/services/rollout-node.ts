import { createRolloutEngine, type RolloutServiceEngine, type RolloutState } from "@corosync/cfg/internal";
import { MemoryDisk, MemoryStore } from "@corosync/cfg/testing";
import { CodecError } from "@corosync/codec";
import { requestHeader, responseHeader } from "@corosync/engine";
import { writeRequestHeader } from "@corosync/engine/internal";
import { TestClient, TestNode } from "@corosync/engine/testing";
import { csErrorCode } from "@corosync/ipc/internal";
import { OutOfBandChannel } from "@corosync/virtual-synchrony/internal";
import { rolloutMessages } from "../internals.ts";

const { decodeJson, encodeJson, REQUEST_ID } = rolloutMessages;

const OPERATIONS = ["check", "stage", "load", "install"] as const;
/** The first byte of an offer beside the ring. */
export const OFFER = 3;

/** Returns the store of node 1. A file is its version, a space, and a digit for each node. */
export function storeWith(text: string, sequence: number): MemoryStore {
  return new MemoryStore(new MemoryDisk(text, sequence), (file) => {
    const ids = [...(/ (\d{1,9})/.exec(file)?.[1] ?? "")].map(Number);
    return { version: /^\d{1,20}/.exec(file)?.[0] ?? "0", nodeIds: ids.includes(1) ? ids : null };
  });
}

/** Node 1 with the rollout service, among members whose messages are the input. */
export class FuzzedRollout extends TestNode {
  hasStopped = false;
  /** The clients whose proposals have been taken. */
  readonly proposers: TestClient[] = [];
  /** Every fetch has the id 1, unless that is in use. */
  readonly channel = new OutOfBandChannel({
    datagramBytes: 1200,
    now: () => this.nowMs,
    setTimer: (ms, expired) => this.setTimer(ms, expired),
    random: () => 1,
    isPeer: (nodeId) => nodeId === 2 || nodeId === 3,
    send: (_, bytes) => void (bytes[0] === OFFER && decodeJson(1, bytes, rolloutMessages.STAMP)),
  });
  readonly #engine: RolloutServiceEngine;
  #isKeyChanging = false;
  #members: readonly number[] = [1];
  #sequence = 0;

  constructor(readonly store: MemoryStore) {
    super(1);
    const environment = {
      store,
      acceptsFiles: () => true,
      protection: () => "encrypted" as const,
      isKeyChanging: () => this.#isKeyChanging,
      peers: () => [2, 3],
      channel: () => this.channel,
      stop: () => {
        this.hasStopped = true;
      },
    };
    this.#engine = this.start(createRolloutEngine(environment));
  }

  /** @param bits one for each of `OPERATIONS` that fails, and the next one for a change of the key that waits */
  setFaults(bits: number): void {
    const failing = OPERATIONS.filter((_, at) => (bits & (1 << at)) !== 0);
    this.store.faults = Object.fromEntries(failing.map((operation) => [operation, "failed"]));
    this.#isKeyChanging = (bits & (1 << OPERATIONS.length)) !== 0;
  }

  /** Forms the next ring. Its sequence is 4 higher, and the other members say that they take part in `change`. */
  form(members: readonly number[], change: string | null): void {
    const old = this.#members;
    this.#members = members;
    this.#sequence += 4;
    const ringId = { representative: 1, sequence: this.#sequence };
    const transitional = old.filter((id) => members.includes(id));
    const [left, joined] = [
      old.filter((id) => !members.includes(id)),
      members.filter((id) => !old.includes(id)),
    ];
    this.configurationChanged({ kind: "transitional", members: transitional, left, joined: [], ringId });
    this.configurationChanged({ kind: "regular", members, left: [], joined, ringId });
    this.#engine.sync!.init({ transitional, members, ringId });
    this.#engine.sync!.process();
    this.flush();
    const status = JSON.stringify({ type: "status", running: this.store.running.stamp, change });
    for (const id of members.slice(1)) this.takeMessage(id, Buffer.from(status));
    this.setSynchronizing(false);
    this.#engine.synchronized!();
  }

  takeMessage(sender: number, json: Uint8Array): void {
    try {
      this.receive(sender, 0, withHeader(requestHeader.size, json));
    } catch (error) {
      // The executive logs a malformed message.
      if (!(error instanceof CodecError)) throw error;
    }
  }

  takeProposal(json: Uint8Array): void {
    const request = withHeader(requestHeader.size, json);
    writeRequestHeader(request, REQUEST_ID.propose);
    const client = new TestClient(this.#engine);
    if (client.request(request) !== csErrorCode("CS_ERR_INVALID_PARAM")) this.proposers.push(client);
  }

  state(): RolloutState {
    const request = encodeJson(requestHeader.size, null);
    writeRequestHeader(request, REQUEST_ID.state);
    const response = new TestClient(this.#engine).ask(request) as Uint8Array;
    return decodeJson(responseHeader.size, response, rolloutMessages.STATE);
  }

  /** Completes the operations on the file, and delivers this node's messages, which must all be valid. */
  work(): void {
    while (this.store.work.length + this.sent.length > 0) {
      this.store.work.shift()?.();
      this.flush();
    }
  }
}

function withHeader(headerBytes: number, json: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(headerBytes + json.length);
  bytes.set(json, headerBytes);
  return bytes;
}
