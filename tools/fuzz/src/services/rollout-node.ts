import {
  type ConfigurationStore,
  createRolloutEngine,
  type FileCheck,
  type RolloutServiceEngine,
  type RolloutState,
  type StagedFile,
  type StampedFile,
} from "@corosync/cfg";
import { CodecError } from "@corosync/codec";
import { csErrorCode, requestHeader, responseHeader, writeRequestHeader } from "@corosync/service";
import { TestClient, TestNode } from "@corosync/service/testing";
import { rolloutMessages } from "../internals.ts";
import { check } from "../target.ts";

const { decodeJson, encodeJson, REQUEST_ID } = rolloutMessages;

/** The first byte of the service's datagrams. */
const DATAGRAM_KIND = 0x40;
const OPERATIONS = ["check", "stage", "load", "install"] as const;

/** A file of this model is its version, a space, and a digit for each node. */
export function stampedFile(text: string, sequence: number): StampedFile {
  const digest = Buffer.from(text).toString("hex").padEnd(64, "0").slice(-64);
  return { text, stamp: { version: /^\d{1,20}/.exec(text)?.[0] ?? "0", digest, sequence } };
}

/** Node 1 with the rollout service and a model of its corosync.conf. It checks everything that the service does. */
export class RolloutNode extends TestNode implements ConfigurationStore {
  readonly path = "corosync.conf";
  running: StampedFile;
  /** The text that the ring runs with. */
  loaded: string;
  staged: StagedFile | null = null;
  hasStopped = false;
  /** A bit for each of `OPERATIONS` that fails, and the next one for a change of the key that waits. */
  faults = 0;
  /** The clients whose proposals have been taken. */
  readonly proposers: TestClient[] = [];
  readonly #engine: RolloutServiceEngine;
  readonly #work: (() => void)[] = [];
  #staged: string | null = null;
  #members: readonly number[] = [1];
  #sequence = 0;

  constructor(file: StampedFile) {
    super(1);
    this.running = file;
    this.loaded = file.text;
    const environment = {
      store: this,
      protection: () => "encrypted" as const,
      isKeyChanging: () => (this.faults & (1 << OPERATIONS.length)) !== 0,
      peers: () => [2, 3],
      send: (_: number, bytes: Uint8Array) => void decodeJson(1, bytes, rolloutMessages.readDatagram),
      stop: () => {
        this.hasStopped = true;
      },
    };
    this.#engine = this.start(createRolloutEngine(environment, 0));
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
    const status = JSON.stringify({ type: "status", running: this.running.stamp, change });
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

  takeDatagram(sender: number, json: Uint8Array): void {
    this.#engine.receiveDatagram(sender, withHeader(1, json).fill(DATAGRAM_KIND, 0, 1));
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
    return decodeJson(responseHeader.size, response, rolloutMessages.readState);
  }

  /** Completes the operations on the file, and delivers this node's messages, which must all be valid. */
  work(): void {
    while (this.#work.length + this.sent.length > 0) {
      this.#work.shift()?.();
      this.flush();
    }
  }

  digest(text: string): string {
    return stampedFile(text, 0).stamp.digest;
  }

  check(text: string, done: (check: FileCheck) => void): void {
    const ids = [...(/ (\d{1,9})/.exec(text)?.[1] ?? "")].map(Number);
    const { version } = stampedFile(text, 0).stamp;
    const rest = { warnings: [], restartKeys: [], diskDigest: this.running.stamp.digest, dependents: [] };
    this.#operate("check", (error) =>
      done({ ...rest, error, version, nodeIds: ids.includes(1) ? ids : null }),
    );
  }

  stage(text: string, replaces: string, done: (error: string | null) => void): void {
    this.staged = { digest: this.digest(text), replaces };
    this.#operate("stage", (error) => {
      if (error === null) this.#staged = text;
      done(error);
    });
  }

  discard(): void {
    this.staged = null;
    this.#work.push(() => {
      this.#staged = null;
    });
  }

  load(text: string, done: (error: string | null) => void): void {
    this.#operate("load", (error) => {
      if (error === null) this.loaded = text;
      done(error);
    });
  }

  install(file: StampedFile, _replaced: string | null, done: (error: string | null) => void): void {
    check(BigInt(file.stamp.version) >= BigInt(this.running.stamp.version), "installs an older file");
    check(file.stamp.digest === this.digest(file.text), "installs a file under the digest of another");
    this.staged = null;
    this.running = file;
    this.#operate("install", (error) => {
      check(this.#staged === file.text, "installs a file that it has not staged");
      done(error);
    });
  }

  markCommitted(sequence: number): void {
    this.running = { ...this.running, stamp: { ...this.running.stamp, sequence } };
  }

  #operate(operation: (typeof OPERATIONS)[number], done: (error: string | null) => void): void {
    this.#work.push(() => done((this.faults & (1 << OPERATIONS.indexOf(operation))) === 0 ? null : "failed"));
  }
}

function withHeader(headerBytes: number, json: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(headerBytes + json.length);
  bytes.set(json, headerBytes);
  return bytes;
}
