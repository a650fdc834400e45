/**
 * The service and the cluster of the tests of formats. The files in recorded/ hold calls of this service, so the
 * behaviour of its functions must not change.
 */
import { randomUUID } from "node:crypto";
import { type MemoryJournalFile, memoryStorage } from "@corosync/engine/internal";
import { TestClient, TestConnector, TestNode, TestRing } from "@corosync/engine/testing";
import { nodeKey } from "@corosync/icmap";
import { expect, onTestFinished, vi } from "vitest";
import { encodeCall } from "../src/client/call-codec.ts";
import { defineService, type ServiceDefinition } from "../src/index.ts";
import {
  createDefinedClient,
  DefinedEngine,
  InlineRunner,
  outlineOf,
  StateMachine,
  serialize,
} from "../src/internal.ts";
import { formatRequest, REQUEST } from "../src/protocol/requests.ts";

const NODE_IDS = [1, 2, 3];

const notes = defineService({
  name: "notes",
  id: 20,
  requireQuorum: true,
  initial: (): unknown[] => [],
  commands: {
    add: (lines, line: unknown) => void lines.push(line),
    later: (_lines, ms: number, { timers }) => timers.set(`key ${ms}`, ms, "add", `after ${ms} ms`),
    addAndThrow(lines, line: string, { timers }) {
      lines.push(line);
      timers.set(line, 1500, "add", `the timer of ${line}`);
      throw new Error("refused");
    },
    draw: (lines) => lines.push([Date.now(), Math.random(), randomUUID()]),
    laterRetired: (_lines, ms: number, { timers }) => timers.set("retired", ms, "retired"),
  },
  timerCommands: { retired: (lines) => void lines.push("the parked timer") },
  queries: { all: (lines) => lines },
  callerLeft: (lines, _caller, { nodeId }) => void lines.push(`a caller of node ${nodeId} left`),
  membersChanged: (lines, { joined, left }) => void lines.push(`joined ${joined}, left ${left}`),
});

/** The same service without the command of a timer, which therefore stays parked. */
const WITHOUT_RETIRED: ServiceDefinition = { ...notes.definition, timerCommands: {} };

export interface Files {
  readonly record: string;
  readonly journal: Uint8Array;
}

/** Three nodes with the service "notes". */
export class FormatRing extends TestRing<TestNode> {
  #incarnations = 0;

  /** Starts a node with these files, or with none. */
  start(nodeId: number, files?: Files, definition = notes.definition): void {
    const node = this.add(new TestNode(nodeId));
    node.random = ++this.#incarnations;
    node.storage = memoryStorage();
    if (files !== undefined) {
      node.storage("notes").save(files.record, () => undefined);
      node.storage("notes").journal.replace([files.journal], () => undefined);
    }
    node.quorum.provide();
    for (const [at, id] of NODE_IDS.entries()) node.map.setNumber(nodeKey(at, "nodeid"), "u32", id);
    const runner = new InlineRunner(() => new StateMachine(definition, new Map()));
    node.start(new DefinedEngine(outlineOf(definition), runner));
    node.pass(0);
  }

  filesOf(nodeId: number): Files {
    const storage = this.node(nodeId).storage("notes");
    return {
      record: storage.load()!,
      journal: Uint8Array.from((storage.journal as MemoryJournalFile).bytes!),
    };
  }

  connect(nodeId: number) {
    const node = this.node(nodeId);
    const connector = new TestConnector(node.engines[0]!, () => this.settle());
    onTestFinished(() => connector.close());
    const client = createDefinedClient(notes.definition, connector, {
      setTimer: (ms, expired) => node.setTimer(ms, expired),
      timeOfDayMs: () => node.startedAtMs + node.nowMs,
      monotonicMs: () => node.nowMs,
    });
    return { client: client as ReturnType<typeof notes.createClient>, connector };
  }

  pass(ms: number): void {
    for (const node of this.nodes.values()) node.pass(ms);
    this.settle();
  }

  override install(members: readonly number[], safe?: number) {
    const ring = super.install(members, safe);
    for (const nodeId of members) this.node(nodeId).quorum.report(members, members.length > 1, ring.id);
    return ring;
  }

  /** Also runs the state machines. */
  override settle(): void {
    const nodes = [...this.nodes.values()];
    do {
      super.settle();
      for (const node of nodes) node.pass(0);
    } while (nodes.some(({ sent }) => sent.length > 0));
  }
}

/**
 * Returns the files of node 3, which has joined late. Its journal has a snapshot with a timer, a parked timer, a
 * caller, known members and an idempotency key, the packed batches of its sender, and batches with entries of every type.
 */
export async function writeFiles(): Promise<Files> {
  const ring = new FormatRing();
  for (const nodeId of NODE_IDS) ring.start(nodeId);
  ring.form(1, 2, 3);
  const first = ring.connect(1).client;
  await first.add(new Map([["in the snapshot", new Date(5)]]));
  await first.later(60_000);
  await first.draw(undefined, { idempotencyKey: "in the snapshot" });
  await first.laterRetired(5);
  ring.start(3, undefined, WITHOUT_RETIRED);
  ring.form(1, 2, 3);
  ring.pass(5);
  // A stop takes no snapshot, but a node that cannot read its journal for a transfer does.
  const { journal } = ring.node(1).storage("notes");
  vi.spyOn(journal, "read").mockImplementationOnce((_offset, _length, done) => done(new Error("EIO")));
  ring.start(2, undefined, WITHOUT_RETIRED);
  ring.form(1, 2, 3);

  const stopped = ring.filesOf(2);
  for (const nodeId of [1, 2]) ring.start(nodeId, stopped, WITHOUT_RETIRED);
  ring.form(1, 2);
  await ring.connect(1).client.add("in the sender's batches");
  ring.start(3);
  ring.form(1, 2, 3);
  const { client, connector } = ring.connect(3);
  await client.add(["in a batch", "é\n😀", 1n]);
  await client.later(10);
  ring.pass(10);
  await client.draw(undefined, { idempotencyKey: "in a batch" });
  await expect(client.addAndThrow("rolled back")).rejects.toThrow("refused");
  const repeated = { options: { key: "repeated", firstSentMs: 0 }, text: `add ${serialize("repeated")}` };
  new TestClient(ring.node(3).engines[0]!).ask(encodeCall(REQUEST.command, formatRequest(repeated), "add"));
  ring.settle();
  await connector.close();
  ring.settle();
  return ring.filesOf(3);
}
