import { describe, expect, it } from "vitest";
import type { ConsumerSubscription, Delivery } from "../src/index.ts";
import { JournalFollower, type LoggedEntry, readNodeBackupUntil } from "../src/internal.ts";
import { BACKLOG_BYTES_MAX, CONSUMERS_MAX } from "../src/protocol/consumer-requests.ts";
import { backUp } from "./backup-steps.ts";
import { BankRing, bank, outcomeOf, type Teller, turns, unite } from "./bank-ring.ts";

type Added = { type: "added"; line: unknown };
const ACKNOWLEDGE_MS = 250;

/** A program that reads all deliveries, and acknowledges none by itself. */
class Reader {
  readonly deliveries: Delivery<Added>[] = [];
  readonly ended: Promise<unknown>;

  constructor(readonly subscription: ConsumerSubscription<Added>) {
    const read = async () => {
      for await (const delivery of subscription) this.deliveries.push(delivery);
    };
    this.ended = outcomeOf(read());
  }

  static async of(teller: Teller, consumer = "receipts"): Promise<Reader> {
    return new Reader(await teller.subscribe({ consumer }));
  }

  /** The lines of the events so far. Missed events appear as their number. */
  async lines(): Promise<unknown[]> {
    // A takeover takes a signal and three requests, and each of these takes a few turns.
    for (let step = 0; step < 4; step++) await turns();
    return this.deliveries.map((each) => (each.type === "event" ? each.event.line : { missed: each.count }));
  }

  get ids(): string[] {
    return this.deliveries.flatMap((each) => (each.type === "event" ? [each.id] : []));
  }

  acknowledge(index = -1): void {
    this.deliveries.at(index)!.acknowledge();
  }
}

async function add(ring: BankRing, ...lines: unknown[]): Promise<void> {
  const teller = ring.teller(1);
  for (const line of lines) await teller.add(line);
}

async function passTime(ring: BankRing, ms: number): Promise<void> {
  ring.pass(ms);
  await turns();
}

async function statusOf(ring: BankRing, nodeId = 2) {
  await passTime(ring, 1000);
  return ring.node(nodeId).engines[0]!.status!();
}

/** Creates the consumer, and leaves it without a subscriber. */
async function create(ring: BankRing, consumer = "receipts"): Promise<void> {
  await (await ring.teller(1).subscribe({ consumer })).close();
}

it("delivers the events that follow the first subscription, except those of a command that throws", async () => {
  const ring = BankRing.of();
  await add(ring, "before");
  const reader = await Reader.of(ring.teller(2));
  await add(ring, "a", new Map([[1n, "b"]]));
  await outcomeOf(ring.teller(3).withdraw(500));
  await ring.teller(3).withdraw(1);
  await passTime(ring, 100);
  expect(await reader.lines()).toEqual(["a", new Map([[1n, "b"]]), "withdrawn 1", "receipt 1"]);
  expect(new Set(reader.ids).size).toBe(4);
});

describe("continues after the last acknowledged event, with the same ids", () => {
  it.each<[string, (ring: BankRing) => unknown]>([
    ["after a crash of all nodes", (ring) => ring.crashAll()],
    [
      "after a clean stop, which takes a snapshot",
      async (ring) => {
        await ring.stop(1, 2, 3);
        ring.crashAll();
      },
    ],
    [
      "on a node that has received the state",
      (ring) => {
        ring.start(2);
        ring.start(3, { hasLostDisk: true });
        ring.form(1, 2, 3);
      },
    ],
  ])("%s", async (_, interrupt) => {
    const ring = BankRing.of();
    const first = await Reader.of(ring.on(2) as never);
    await add(ring, "a", "b", "c");
    await first.lines();
    first.acknowledge(0);
    await passTime(ring, ACKNOWLEDGE_MS);
    await interrupt(ring);
    await add(ring, "d");
    const second = await Reader.of(ring.teller(3));
    expect(await second.lines()).toEqual(["b", "c", "d"]);
    expect(second.ids.slice(0, 2)).toEqual(first.ids.slice(1));
  });
});

it("sends many acknowledgements in one entry, and then drops their events", async () => {
  const ring = BankRing.of();
  const reader = await Reader.of(ring.on(2) as never);
  await add(ring, ..."abcdefgh");
  await reader.lines();
  const before = await statusOf(ring);
  for (const index of reader.deliveries.keys()) reader.acknowledge(index);
  await passTime(ring, ACKNOWLEDGE_MS);
  const after = await statusOf(ring);
  expect(before.consumers).toMatchObject([{ name: "receipts", nodeId: 2, events: 8, oldestMs: 0 }]);
  expect(after.consumers).toMatchObject([{ events: 0, bytes: 0, oldestMs: null }]);
  expect(after.applied! - before.applied!).toBe(1);
  expect(after.unknownCalls).toBe(0);
});

it("delivers a backlog that needs several readings", async () => {
  const ring = BankRing.of();
  const lines = [..."abc"].map((letter) => letter.repeat(200_000));
  await create(ring);
  await add(ring, ...lines);
  expect((await (await Reader.of(ring.teller(2))).lines()).join() === lines.join()).toBe(true);
});

it("gives each consumer all events, and leaves plain subscribers as they are", async () => {
  const ring = BankRing.of();
  const plain = await ring.events(1);
  const [one, other] = [await Reader.of(ring.teller(1), "one"), await Reader.of(ring.teller(1), "other")];
  await add(ring, "a");
  await one.lines();
  one.acknowledge();
  await one.subscription.close();
  await add(ring, "b");
  expect([await other.lines(), plain]).toEqual([
    ["a", "b"],
    ["a", "b"],
  ]);
  expect(await (await Reader.of(ring.teller(1), "one")).lines()).toEqual(["b"]);
});

describe("a second subscriber", () => {
  async function twoSubscribers() {
    const callerLeft = ({ lines }: { lines: unknown[] }) => void lines.push("left");
    const ring = BankRing.of({ callerLeft });
    const [first, second] = [await Reader.of(ring.teller(3)), await Reader.of(ring.teller(2))];
    await add(ring, "a", "b");
    expect([await first.lines(), await second.lines()]).toEqual([["a", "b"], []]);
    return { ring, first, second };
  }

  it("takes over when the first one closes, without a call of callerLeft", async () => {
    const { ring, first, second } = await twoSubscribers();
    first.acknowledge(0);
    await first.subscription.close();
    expect(await second.lines()).toEqual(["b"]);
    expect(await first.ended).toBeUndefined();
    ring.crashAll();
    // Only the program that has added the lines has left.
    expect(await ring.teller(1).all()).toEqual(["a", "b", "left"]);
  });

  it("takes over while the first one's node is cut off, and keeps the consumer", async () => {
    const { ring, first, second } = await twoSubscribers();
    ring.form(3);
    ring.form(1, 2);
    expect(await second.lines()).toEqual(["a", "b"]);
    ring.form(1, 2, 3);
    await add(ring, "c");
    expect([await first.lines(), await second.lines()]).toEqual([
      ["a", "b"],
      ["a", "b", "c"],
    ]);
  });

  it("takes over if the first one has closed while its node was not serving", async () => {
    const { ring, first, second } = await twoSubscribers();
    for (const nodeId of ring.nodeIds) ring.form(nodeId);
    await first.subscription.close();
    await turns();
    ring.form(1, 2, 3);
    expect(await second.lines()).toEqual(["a", "b"]);
  });

  it("does not take over at a membership change that the first one survives", async () => {
    const { ring, first, second } = await twoSubscribers();
    ring.form(1);
    ring.form(2, 3);
    await ring.teller(2).add("c");
    expect([await first.lines(), await second.lines()]).toEqual([["a", "b", "c"], []]);
  });
});

it("holds back the events that it has fetched while its node is cut off", async () => {
  const ring = BankRing.of();
  const subscription = await ring.teller(3).subscribe({ consumer: "receipts" });
  await add(ring, "a", "b");
  const loop = subscription[Symbol.asyncIterator]();
  await loop.next();
  ring.form(3);
  await turns();
  const lines: unknown[] = [];
  void loop.next().then(({ value }) => lines.push(value.event.line));
  await turns();
  expect(lines).toEqual([]);
  ring.form(1, 2, 3);
  await ring.settleUntil(() => lines.length > 0);
  expect(lines).toEqual(["b"]);
});

it("continues after a reconnect, and sends the acknowledgement that was still due", async () => {
  const ring = BankRing.of();
  const reader = await Reader.of(ring.on(2) as never);
  await add(ring, "a");
  await reader.lines();
  reader.acknowledge();
  await ring.disconnect(2);
  await add(ring, "b");
  await passTime(ring, ACKNOWLEDGE_MS);
  expect(await reader.lines()).toEqual(["a", "b"]);
  expect((await statusOf(ring)).consumers).toMatchObject([{ events: 1 }]);
});

it("begins a further loop after the last acknowledged event, and refuses two loops at once", async () => {
  const ring = BankRing.of();
  const subscription = await ring.teller(2).subscribe({ consumer: "receipts" });
  await add(ring, "a", "b", "c");
  for await (const delivery of subscription) {
    if (delivery.type !== "event" || delivery.event.line === "b") break;
    delivery.acknowledge();
  }
  expect(await new Reader(subscription).lines()).toEqual(["b", "c"]);
  expect(await new Reader(subscription).ended).toBeInstanceOf(TypeError);
});

it("takes an acknowledgement from an earlier loop", async () => {
  const ring = BankRing.of();
  const subscription = await ring.teller(2).subscribe({ consumer: "receipts" });
  await add(ring, "a", "b");
  const earlier: Delivery<Added>[] = [];
  for await (const delivery of subscription) if (earlier.push(delivery) === 2) break;
  const reader = new Reader(subscription);
  await reader.lines();
  reader.acknowledge(0);
  earlier[1]!.acknowledge();
  await subscription.close();
  expect((await statusOf(ring)).consumers).toMatchObject([{ events: 0 }]);
});

describe("after a restore", () => {
  const restore = async (ring: BankRing, backup: Awaited<ReturnType<typeof backUp>>) =>
    await ring.during(ring.admin(1).restore(backup, { replacesData: true }));

  it("new events have new ids, and an earlier acknowledgement does not cover them", async () => {
    const ring = BankRing.of();
    const reader = await Reader.of(ring.teller(2));
    await add(ring, "kept");
    const backup = await backUp(ring, 1);
    await add(ring, "lost 1", "lost 2");
    await reader.lines();
    await restore(ring, backup);
    await add(ring, "new 1", "new 2", "new 3");
    expect(await reader.lines()).toEqual(["kept", "lost 1", "lost 2", "kept", "new 1", "new 2", "new 3"]);
    expect(reader.ids[3]).toBe(reader.ids[0]);
    expect(new Set(reader.ids).size).toBe(6);
    reader.acknowledge(2);
    await reader.subscription.close();
    expect((await statusOf(ring)).consumers).toMatchObject([{ events: 4 }]);
  });

  it("to a position of the journal, the earlier events keep their ids", async () => {
    const ring = BankRing.of();
    const reader = await Reader.of(ring.teller(2));
    await add(ring, "kept", "bad");
    await reader.lines();
    const admin = ring.admin(1);
    const journals = await admin.journals();
    const log = (await Array.fromAsync(new JournalFollower(admin).read(journals))).flat() as LoggedEntry[];
    const bad = log.find(({ text }) => text?.includes("bad"))!;
    await restore(ring, (await readNodeBackupUntil(admin, journals, bad.position))!);
    await add(ring, "new");
    expect(await reader.lines()).toEqual(["kept", "bad", "kept", "new"]);
    expect(new Set(reader.ids).size).toBe(3);
  });

  it("a subscriber whose consumer is not in the backup is told so, and creates it again", async () => {
    const ring = BankRing.of();
    const backup = await backUp(ring, 1);
    const reader = await Reader.of(ring.teller(2));
    await restore(ring, backup);
    await reader.lines();
    await add(ring, "a");
    expect(await reader.lines()).toEqual([{ missed: null }, "a"]);
  });
});

it("reports a growing backlog, keeps serving at the limit, and tells the consumer what it has missed", async () => {
  const padding = "x".repeat(BACKLOG_BYTES_MAX / 100);
  const ring = new BankRing(
    bank({ commands: { add: (_state, line, { emit }) => emit({ type: "added", line, padding } as never) } }),
    [1],
  );
  ring.form(1);
  await create(ring);
  const addNumbers = (from: number, count: number) =>
    add(ring, ...Array.from({ length: count }, (_, at) => from + at));
  await addNumbers(0, 49);
  expect((await statusOf(ring, 1)).problems).toEqual([]);
  await addNumbers(49, 2);
  expect((await statusOf(ring, 1)).problem).toContain("more than half full: receipts.");
  await addNumbers(51, 51);
  expect(await statusOf(ring, 1)).toMatchObject({
    problem: expect.stringContaining("backlog is full: receipts."),
    consumers: [{ events: 99, missed: 3 }],
  });

  const subscription = await ring.teller(1).subscribe({ consumer: "receipts" });
  const loop = subscription[Symbol.asyncIterator]();
  expect((await loop.next()).value).toMatchObject({ type: "missed", count: 3, fromMs: 0, toMs: 0 });
  const { value } = await loop.next();
  expect(value.event.line).toBe(3);
  value.acknowledge();
  await subscription.close();
  expect((await statusOf(ring, 1)).consumers).toMatchObject([{ events: 98, missed: 0 }]);
  expect(await ring.consumerCalls(1).remove("receipts")).toBe(true);
  expect(await statusOf(ring, 1)).toMatchObject({ problems: [], consumers: [] });
});

it.each([
  ["is too large", "é".repeat(600_000)],
  ["cannot be serialized", () => undefined],
])("reports an event that %s as missed", async (_, line) => {
  const ring = BankRing.of({
    commands: { custom: (_state, _none, { emit }) => emit({ type: "added", line } as never) },
  });
  const reader = await Reader.of(ring.teller(2));
  await ring.teller(1).custom();
  await add(ring, "next");
  expect(await reader.lines()).toEqual([{ missed: 1 }, "next"]);
  reader.acknowledge(0);
  await reader.subscription.close();
  expect(await (await Reader.of(ring.teller(2))).lines()).toEqual(["next"]);
});

it("removes a consumer only while it has no subscriber, and then keeps no events", async () => {
  const ring = BankRing.of();
  const reader = await Reader.of(ring.teller(2));
  await add(ring, "a");
  expect(await ring.consumerCalls(1).remove("receipts")).toBe(false);
  await reader.lines();
  await reader.subscription.close();
  expect(await ring.consumerCalls(1).remove("receipts")).toBe(true);
  await add(ring, "b");
  expect(await ring.consumerCalls(1).list()).toEqual([]);
  const next = await Reader.of(ring.teller(2));
  await add(ring, "c");
  expect(await next.lines()).toEqual(["c"]);
  expect(next.ids).not.toEqual(reader.ids);
});

it("subscribes although its node is cut off before the answer", async () => {
  const ring = BankRing.of();
  ring.flows = false;
  const subscribing = Reader.of(ring.teller(3));
  await turns();
  await turns();
  ring.step();
  ring.form(3);
  ring.form(1, 2);
  await turns();
  ring.flows = true;
  ring.form(1, 2, 3);
  const reader = await subscribing;
  await add(ring, "a");
  expect(await reader.lines()).toEqual(["a"]);
});

describe("a subscription is refused", () => {
  it.each([[""], ["a b"], ["x".repeat(65)], [undefined], [7]])("for the name %j", async (consumer) => {
    await expect(
      BankRing.of()
        .teller(1)
        .subscribe({ consumer } as never),
    ).rejects.toThrow("consumer must be 1 to 64");
  });

  it("without requireQuorum", async () => {
    await expect(create(BankRing.of({ merge: unite }))).rejects.toThrow("needs a service with requireQuorum");
  });

  it("for one consumer too many", async () => {
    const ring = BankRing.of();
    const calls = ring.consumerCalls(1);
    for (let count = 0; count < CONSUMERS_MAX; count++) await calls.join(`${count}`);
    await expect(create(ring)).rejects.toThrow(`already has ${CONSUMERS_MAX} consumers`);
    await create(ring, "0");
  });
});
