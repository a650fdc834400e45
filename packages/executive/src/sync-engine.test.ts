import { readFileSync } from "node:fs";
import { ByteSpan } from "@corosync/codec";
import { requestHeader, type SyncCallbacks } from "@corosync/engine";
import type { RingId } from "@corosync/virtual-synchrony";
import { describe, expect, it } from "vitest";
import { SyncEngine } from "./sync-engine.ts";
import {
  decodeSyncMessage,
  encodeBarrier,
  encodeServiceBuild,
  MAX_LISTED_SERVICES,
  serviceBuildLayout,
} from "./sync-messages.ts";

interface Recorded {
  ring: { rep: number; seq: number };
  from_node: number;
  hex: string;
  expect: { group: string[]; msg: string; ring_id: { rep: number; seq: number }; service_list: number[] };
}

const CMAP = 0;
const CPG = 2;
const QUORUM = 3;
const VOTEQUORUM = 5;
/** The ids of the services that synchronize on a C node. */
const SERVICES_OF_C = [CMAP, CPG, QUORUM, VOTEQUORUM];
const UNKNOWN_MESSAGE_ID = 9;
const SYNC_GROUP_BYTES = 8;
const FILES = [
  "sync-first-single-node.json",
  "sync-node-join.json",
  "sync-node-death.json",
  "sync-partition-merge.json",
  "sync-leave-during-sync.json",
];

function recorded(file: string): Recorded[] {
  const url = new URL(`../test/vectors/${file}`, import.meta.url);
  const messages: Recorded[] = JSON.parse(readFileSync(url, "utf8")).messages;
  return messages.filter((message) => message.expect.group[0] === "sync");
}

/** The messages of a file, ring by ring. */
function synchronizations(file: string) {
  const byRing = new Map<string, { name: string; ringId: RingId; messages: Recorded[] }>();
  for (const message of recorded(file)) {
    const name = `${file}, ring ${message.ring.rep}.${message.ring.seq}`;
    const synchronization = byRing.get(name) ?? { name, ringId: ringOf(message.ring), messages: [] };
    synchronization.messages.push(message);
    byRing.set(name, synchronization);
  }
  return [...byRing.values()];
}

const bytesOf = (m: Recorded) => Uint8Array.from(Buffer.from(m.hex, "hex").subarray(SYNC_GROUP_BYTES));
const ringOf = ({ rep, seq }: Recorded["ring"]): RingId => ({ representative: rep, sequence: seq });
const ring = (sequence: number): RingId => ({ representative: 1, sequence });

/** A node's engine, with a record of its multicasts and callbacks in order. */
class Harness {
  readonly sent: Uint8Array[] = [];
  readonly calls: string[] = [];
  /** Those of `calls` that went to `init`. */
  readonly initCalls: string[] = [];
  readonly warnings: string[] = [];
  works: (() => boolean)[] = [];
  room = true;
  readonly engine: SyncEngine;

  constructor(services: readonly number[], process: (id: number) => boolean = () => true) {
    const callbacks = (id: number): SyncCallbacks => ({
      init: ({ transitional, members }) => {
        const call = `init ${id} trans ${transitional} of ${members}`;
        this.calls.push(call);
        this.initCalls.push(call);
      },
      process: () => {
        this.calls.push(`process ${id}`);
        return process(id);
      },
      activate: () => this.calls.push(`activate ${id}`),
      abort: () => this.calls.push(`abort ${id}`),
    });
    this.engine = new SyncEngine(
      {
        multicast: (message) => {
          if (this.room) this.sent.push(message.copy());
          return this.room;
        },
        afterToken: (work) => this.works.push(work),
        completed: () => this.calls.push("completed"),
        malformed: (nodeId, reason) => this.warnings.push(`${nodeId}: ${reason}`),
      },
      new Map(services.map((id) => [id, callbacks(id)])),
    );
  }

  install(members: readonly number[], ringId: RingId, transitional = members): void {
    this.engine.transitionalConfiguration(transitional);
    this.engine.regularConfiguration(members, ringId);
  }

  token(): void {
    const works = this.works;
    this.works = [];
    const unfinished: typeof works = [];
    for (const work of works) {
      const isDone = work();
      if (!isDone) unfinished.push(work);
    }
    this.works.push(...unfinished);
  }

  deliver(nodeId: number, message: Uint8Array): void {
    this.engine.deliver(nodeId, new ByteSpan(message));
  }

  deliverAll(nodes: readonly number[], message: Uint8Array): void {
    for (const node of nodes) this.deliver(node, message);
  }
}

describe("messages recorded from C nodes", () => {
  it("decode, and encode to the same bytes", () => {
    const messages = FILES.flatMap(recorded);
    expect(messages.length).toBeGreaterThan(40);
    for (const message of messages) {
      const bytes = bytesOf(message);
      const ringId = ringOf(message.expect.ring_id);
      const { msg, service_list: services } = message.expect;
      if (msg === "barrier") {
        expect(decodeSyncMessage(new ByteSpan(bytes))).toEqual({ kind: "barrier", ringId });
        expect(encodeBarrier(ringId)).toEqual(bytes);
      } else {
        expect(decodeSyncMessage(new ByteSpan(bytes))).toEqual({ kind: "serviceBuild", ringId, services });
        expect(encodeServiceBuild(ringId, services)).toEqual(bytes);
      }
    }
  });

  for (const { name, ringId, messages } of FILES.flatMap(synchronizations)) {
    const members = [...new Set(messages.map((m) => m.from_node))].sort();
    const replay = (services: readonly number[]) => {
      const harness = new Harness(services);
      harness.install(members, ringId);
      for (const message of messages) {
        harness.token();
        expect(harness.calls).not.toContain("completed");
        harness.deliver(message.from_node, bytesOf(message));
      }
      return harness;
    };
    const own = messages.filter((m) => m.from_node === members[0]).map(bytesOf);

    it(`lead a node with C's services through the same synchronization, ${name}`, () => {
      const harness = replay(SERVICES_OF_C);
      expect(harness.sent).toEqual(own);
      const rounds = SERVICES_OF_C.flatMap((id) => [`process ${id}`, `activate ${id}`]);
      expect(harness.calls.slice(SERVICES_OF_C.length)).toEqual([...rounds, "completed"]);
    });

    it(`lead a node that only has CPG, with barriers for the others' services, ${name}`, () => {
      const harness = replay([CPG]);
      expect(harness.sent.slice(1)).toEqual(own.slice(1));
      expect(harness.calls.slice(1)).toEqual([`process ${CPG}`, `activate ${CPG}`, "completed"]);
    });
  }
});

describe("the synchronization", () => {
  it("retries an unfinished service, and messages that did not fit the send queue", () => {
    let left = 3;
    const harness = new Harness([CPG], () => {
      left--;
      return left <= 0;
    });
    harness.room = false;
    harness.install([1], ring(4));
    harness.token();
    expect(harness.sent).toEqual([]);
    harness.room = true;
    harness.token();
    expect(harness.sent).toEqual([encodeServiceBuild(ring(4), [CPG])]);
    harness.deliver(1, harness.sent[0]!);
    harness.token();
    harness.room = false;
    harness.token();
    expect(harness.calls.filter((call) => call === `process ${CPG}`)).toHaveLength(3);
    expect(harness.sent).toHaveLength(1);
    harness.room = true;
    harness.token();
    expect(harness.sent[1]).toEqual(encodeBarrier(ring(4)));
    harness.deliver(1, harness.sent[1]!);
    expect(harness.calls.at(-1)).toBe("completed");
    harness.token();
    expect(harness.works).toEqual([]);
  });

  it("multicasts each round's messages with the last barrier before it, for the next token to take along", () => {
    const harness = new Harness([CPG, QUORUM]);
    harness.install([1, 2], ring(4));
    harness.deliverAll([1, 2], encodeServiceBuild(ring(4), [CPG, QUORUM]));
    harness.deliverAll([1, 2], encodeBarrier(ring(4)));
    expect(harness.calls.slice(2)).toEqual([`process ${CPG}`, `activate ${CPG}`, `process ${QUORUM}`]);
    expect(harness.sent).toHaveLength(3);
    expect(harness.works).toEqual([]);
  });

  it("drops messages of another ring, also of one with the same sequence", () => {
    const harness = new Harness([CPG]);
    harness.install([1, 2], ring(4));
    harness.deliverAll([1, 2], encodeServiceBuild(ring(8), [CPG]));
    harness.deliverAll([1, 2], encodeServiceBuild({ representative: 2, sequence: 4 }, [CPG]));
    harness.token();
    expect(harness.calls).not.toContain(`process ${CPG}`);
  });

  it("is aborted by a change, in the process phase and in the barrier phase", () => {
    let done = false;
    const harness = new Harness([CPG], () => done);
    harness.install([1, 2], ring(4));
    harness.deliverAll([1, 2], encodeServiceBuild(ring(4), [CPG]));
    harness.install([1, 2], ring(8));
    expect(harness.calls).toContain(`abort ${CPG}`);
    harness.token();
    expect(harness.calls.filter((call) => call === `process ${CPG}`)).toHaveLength(1);
    done = true;
    harness.deliverAll([1, 2], encodeServiceBuild(ring(8), [CPG]));
    harness.deliver(1, encodeBarrier(ring(8)));
    harness.install([1], ring(12));
    expect(harness.calls.filter((call) => call === `abort ${CPG}`)).toHaveLength(2);
    harness.deliver(2, encodeBarrier(ring(8)));
    expect(harness.calls).not.toContain(`activate ${CPG}`);
  });

  it("reports as transitional only nodes that stayed through every change since the last activation", () => {
    const harness = new Harness([CPG]);
    harness.install([1, 2], ring(4));
    harness.install([1, 2, 3], ring(8), [1, 2]);
    harness.install([1], ring(12), [1]);
    harness.install([1, 2], ring(16), [1]);
    harness.install([1, 2], ring(20), [1, 2]);
    expect(harness.initCalls).toEqual([
      `init ${CPG} trans 1,2 of 1,2`,
      `init ${CPG} trans 1,2 of 1,2,3`,
      `init ${CPG} trans 1 of 1`,
      `init ${CPG} trans 1 of 1,2`,
      `init ${CPG} trans 1 of 1,2`, // C reports 1,2, although node 2 was absent from ring 12
    ]);
    harness.deliverAll([1, 2], encodeServiceBuild(ring(20), []));
    harness.token();
    harness.deliverAll([1, 2], encodeBarrier(ring(20)));
    expect(harness.calls.at(-1)).toBe("completed");
    harness.install([1, 2], ring(24), [1, 2]);
    expect(harness.calls.at(-1)).toBe(`init ${CPG} trans 1,2 of 1,2`);
  });

  it("reports a starting node as transitional from its first ring, even if that synchronization was aborted", () => {
    const harness = new Harness([CPG]);
    // The node has no previous ring, and meets others before it finishes its first synchronization.
    harness.install([2], ring(4), []);
    harness.install([1, 2], ring(8), [2]);
    harness.install([1, 2], ring(12), [1, 2]);
    expect(harness.initCalls).toEqual([
      `init ${CPG} trans  of 2`,
      `init ${CPG} trans 2 of 1,2`,
      `init ${CPG} trans 2 of 1,2`,
    ]);
  });

  it("reports transitional members since a service's own activation, even if later services were aborted", () => {
    const harness = new Harness([CPG, QUORUM]);
    harness.install([1, 2], ring(4), [1]);
    harness.deliverAll([1, 2], encodeServiceBuild(ring(4), [CPG, QUORUM]));
    harness.token();
    harness.deliverAll([1, 2], encodeBarrier(ring(4)));
    harness.token();
    expect(harness.calls.slice(-2)).toEqual([`activate ${CPG}`, `process ${QUORUM}`]);
    harness.install([1, 2], ring(8), [1, 2]);
    expect(harness.calls.slice(-3)).toEqual([
      `abort ${QUORUM}`,
      `init ${CPG} trans 1,2 of 1,2`,
      `init ${QUORUM} trans 1 of 1,2`,
    ]);
  });

  it("completes at once when nobody has a service", () => {
    const harness = new Harness([]);
    harness.install([1], ring(4));
    harness.deliver(1, harness.sent[0]!);
    expect(harness.calls).toEqual(["completed"]);
  });

  it("does not count malformed messages, or those of a node that is not a member", () => {
    const harness = new Harness([CPG]);
    harness.install([1, 2], ring(4));
    const build = encodeServiceBuild(ring(4), [CPG]);
    for (let length = 0; length < build.length; length += 7) harness.deliver(2, build.subarray(0, length));
    const count = build.slice();
    new DataView(count.buffer).setInt32(serviceBuildLayout.at.count, MAX_LISTED_SERVICES + 1, true);
    harness.deliver(2, count);
    new DataView(count.buffer).setInt32(serviceBuildLayout.at.count, -1, true);
    harness.deliver(2, count);
    const tooManyServices = Array.from({ length: 100 }, (_, id) => id);
    harness.deliver(2, encodeServiceBuild(ring(4), tooManyServices));
    const other = build.slice();
    other[requestHeader.at.id] = UNKNOWN_MESSAGE_ID;
    harness.deliver(2, other);
    expect(harness.warnings.length).toBeGreaterThan(4);
    harness.deliver(7, build); // not a member
    harness.deliver(1, build);
    harness.token();
    expect(harness.calls).not.toContain(`process ${CPG}`);
    harness.deliver(2, build);
    harness.token();
    expect(harness.calls).toContain(`process ${CPG}`);
  });
});
