import { setImmediate as nextTurn } from "node:timers/promises";
import { type ChangeReason, CpgGroup } from "@corosync/cpg";
import { soleConnection } from "@corosync/engine";
import { waitFor } from "@corosync/lab-process";
import { assert, describe, expect, it } from "vitest";
import { CpgCluster } from "./cpg-cluster.ts";

const LIMIT_BYTES = 8 * 1024 * 1024;
const MESSAGE_BYTES = 10_000;
/** More messages than may be queued for the clients. */
const MESSAGES = 1000;

type SeenEvent =
  | { readonly kind: "message"; readonly pid: number; readonly number: number }
  | { readonly kind: ChangeReason; readonly pid: number };

/** Records a member's events. Of a message's data it keeps only the number. */
class Member {
  readonly seen: SeenEvent[] = [];
  messages = 0;
  constructor(readonly group: CpgGroup) {
    group.on("message", ({ pid, data }) => {
      this.messages++;
      const number = new DataView(data.buffer, data.byteOffset).getUint32(0);
      this.seen.push({ kind: "message", pid, number });
    });
    group.on("membership", ({ left, joined }) => {
      for (const { pid, reason } of [...left, ...joined]) this.seen.push({ kind: reason, pid });
    });
  }

  /** The pid of each process that this member has seen die. */
  get deadPids(): number[] {
    return this.seen.filter(({ kind }) => kind === "procDown").map(({ pid }) => pid);
  }
}

const groupText = (group: CpgGroup) => Buffer.from(group.name).toString();

function numbered(number: number, bytes = MESSAGE_BYTES): Uint8Array {
  const message = new Uint8Array(bytes);
  new DataView(message.buffer).setUint32(0, number);
  return message;
}

function numberedBatch(count: number): Uint8Array[] {
  return Array.from({ length: count }, (_, number) => numbered(number));
}

/** The events that a `numberedBatch` from this process causes. */
function batchEvents(pid: number, count: number): SeenEvent[] {
  return Array.from({ length: count }, (_, number) => ({ kind: "message", pid, number }));
}

/** Two nodes in one ring, whose daemons queue up to 8 MiB for their clients. */
function pair(): Promise<CpgCluster> {
  return CpgCluster.running([1, 2], { limits: { queuedBytes: LIMIT_BYTES } });
}

/** A member on node 1 that stops reading from its connection once it has joined. */
async function sleeper(cluster: CpgCluster, pid: number): Promise<void> {
  const connection = await cluster.transport(1).connect();
  const joining = CpgGroup.join(soleConnection(connection), "g", { pid });
  await cluster.during(joining);
  connection.pause();
}

/**
 * Sends from node 2 to a reader on node 1, and counts the rotations that this takes.
 * @param others creates the other clients, which may stay active during the transfer
 */
async function send(messages: number, others: (cluster: CpgCluster) => Promise<void> = async () => {}) {
  const cluster = await pair();
  const reader = new Member(await cluster.join(1, "g", { pid: 1 }));
  const sender = await cluster.join(2, "g", { pid: 2 });
  sender.on("message", () => undefined); // unread events would throttle its requests
  await others(cluster);
  const before = cluster.rounds;
  const sending = sender.multicastBatch(numberedBatch(messages));
  await cluster.during(sending);
  await cluster.until(() => reader.messages === messages);
  return { cluster, reader, rounds: cluster.rounds - before };
}

describe("clients that never read", () => {
  it("block nobody, are disconnected at the limit, and the group is notified", async () => {
    const alone = await send(MESSAGES);
    const crowded = await send(MESSAGES, async (ring) => {
      for (let i = 0; i < 10; i++) await sleeper(ring, 100 + i);
    });
    // Ten clients that read nothing must not slow down the ring, measured in rotations.
    expect(crowded.rounds / alone.rounds).toBeLessThan(1.1);
    const { cluster, reader } = crowded;
    const fromSender = reader.seen.filter(({ kind, pid }) => pid === 2 && kind !== "join");
    expect(fromSender).toEqual(batchEvents(2, MESSAGES));
    for (let i = 0; i < 10; i++) await cluster.until(() => reader.deadPids.includes(100 + i));
    expect(
      cluster.node(1).log.filter((line) => /is not reading its events/.test(line)).length,
    ).toBeGreaterThan(0);
    expect(cluster.node(1).cpg.sizes).toMatchObject({
      connections: 1,
      processes: 2,
      groups: 1,
      departures: 0,
    });
  });
});

describe("a client that joins and dies in a loop", () => {
  it("is seen to come and go each time, and leaves nothing behind", async () => {
    const cluster = await pair();
    const bystander = new Member(await cluster.join(2, "g", { pid: 2 }));
    const sizes = cluster.node(1).cpg.sizes;
    const times = 300;
    for (let i = 0; i < times; i++) {
      const connection = await cluster.transport(1).connect();
      await cluster.during(CpgGroup.join(soleConnection(connection), "g", { pid: 7 }));
      await cluster.during(connection.close());
    }
    await cluster.until(() => bystander.seen.length === 1 + 2 * times);
    const joinAndDeath = [
      { kind: "join", pid: 7 },
      { kind: "procDown", pid: 7 },
    ];
    const expected = Array.from({ length: times }, () => joinAndDeath).flat();
    expect(bystander.seen).toEqual([{ kind: "join", pid: 2 }, ...expected]);
    expect(cluster.node(1).cpg.sizes).toEqual({ ...sizes, processes: 1, groups: 1 });
  });

  it("does not slow down the ring, and neither do ten such clients", async () => {
    const alone = await send(3 * MESSAGES);
    let going = true;
    let deaths = 0;
    const liveAndDie = async (cluster: CpgCluster, pid: number) => {
      while (going) {
        const connection = await cluster.transport(1 + (pid % 2)).connect();
        await CpgGroup.join(soleConnection(connection), "g", { pid });
        await connection.close();
        deaths++;
      }
    };
    const lives: Promise<void>[] = [];
    const { cluster, reader, rounds } = await send(3 * MESSAGES, async (ring) => {
      for (let i = 0; i < 10; i++) lives.push(liveAndDie(ring, 100 + i));
    });
    going = false;
    await cluster.during(Promise.all(lives));
    expect(rounds / alone.rounds).toBeLessThan(1.05);
    expect(deaths).toBeGreaterThan(50);
    await cluster.until(() => reader.deadPids.length === deaths);
  });
});

describe("a thousand clients", () => {
  it("of one node in 50 groups all get all messages of their group, in one order", async () => {
    const cluster = await pair();
    const members: Member[] = [];
    const addMember = async (index: number) => {
      const group = await cluster.join(1, `group ${index % 50}`, { pid: 1000 + index });
      members.push(new Member(group));
    };
    const joining = Array.from({ length: 1000 }, (_, index) => addMember(index));
    await cluster.during(Promise.all(joining));
    const sending = members.map(({ group }, i) => group.multicast(numbered(i, 100)));
    await cluster.during(Promise.all(sending));
    await cluster.until(() => members.every(({ messages }) => messages === 20));
    for (const [i, member] of members.entries()) {
      const messages = (one: Member) => one.seen.slice(-20);
      const first = members.find((one) => groupText(one.group) === groupText(member.group));
      assert(first);
      expect(messages(member), `member ${i}`).toEqual(messages(first));
    }
    expect(cluster.node(1).cpg.sizes).toMatchObject({ connections: 1000, processes: 1000, groups: 50 });
    expect(cluster.node(2).cpg.sizes).toMatchObject({ connections: 0, processes: 1000, groups: 50 });
    const closing = members.map(({ group }) => group.close());
    await cluster.during(Promise.all(closing));
    await cluster.until(() => cluster.node(2).cpg.sizes.processes === 0);
    for (const node of [1, 2])
      expect(cluster.node(node).cpg.sizes).toEqual({
        connections: 0,
        processes: 0,
        groups: 0,
        joinlist: 0,
        departures: 0,
      });
  }, 120_000);

  it("do not slow down the ring when all of them send", async () => {
    const alone = await send(3 * MESSAGES);
    const crowd: Member[] = [];
    const { cluster, rounds } = await send(3 * MESSAGES, async (ring) => {
      const joining = Array.from({ length: 1000 }, (_, i) =>
        ring.join(1 + (i % 2), `group ${i % 50}`, { pid: 1000 + i }),
      );
      const groups = await ring.during(Promise.all(joining));
      for (const group of groups) crowd.push(new Member(group));
      for (const [i, { group }] of crowd.entries()) group.tryMulticast(numbered(i, 100));
    });
    // The margin allows for the clients' own messages, which add 3 rounds to the 117 of the transfer.
    expect(rounds / alone.rounds).toBeLessThan(1.05);
    await cluster.until(() => crowd.every(({ messages }) => messages === 20));
  }, 120_000);
});

describe("while a synchronization runs", () => {
  it("clients are notified, multicasts and joins wait, and none is lost", async () => {
    const cluster = await pair();
    const member = new Member(await cluster.join(1, "g", { pid: 1 }));
    const other = new Member(await cluster.join(2, "g", { pid: 2 }));
    cluster.bus.install([1]);
    cluster.bus.install([2]);
    // The token is not rotated here, so the synchronization lasts long enough for the clients to be notified.
    await waitFor(() => member.group.flowControlled);
    expect(cluster.executive(1).synchronizing).toBe(true);
    for (let number = 0; number < 50; number++) await member.group.multicast(numbered(number, 100));
    const connection = await cluster.transport(1).connect();
    let joined = false;
    const joining = CpgGroup.join(soleConnection(connection), "g", { pid: 3 }).then((group) => {
      joined = true;
      return group;
    });
    for (let i = 0; i < 20; i++) await nextTurn();
    expect(member.messages).toBe(0);
    expect(joined).toBe(false);
    await cluster.during(joining);
    await cluster.until(() => member.messages === 50);
    expect(member.group.flowControlled).toBe(false);
    expect(other.messages).toBe(0);
  });
});

describe("while the ring's queue is nearly full", () => {
  it("requests wait in order, and resume when it has drained", async () => {
    const cluster = await pair();
    const member = new Member(await cluster.join(1, "g", { pid: 1 }));
    // This is more than the ring's queue and the connection can hold while the token is stopped.
    const total = 900;
    const sending = member.group.multicastBatch(numberedBatch(total));
    await waitFor(() => member.group.flowControlled);
    expect(cluster.bus.node(1).queueLevel).toBe("critical");
    expect(member.messages).toBe(0);
    expect(cluster.executive(1).synchronizing).toBe(false);
    await cluster.during(sending);
    await cluster.until(() => member.messages === total);
    expect(member.seen.slice(1)).toEqual(batchEvents(1, total));
    await cluster.until(() => !member.group.flowControlled);
  });
});
