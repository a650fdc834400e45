import { readFileSync } from "node:fs";
import { assert, beforeAll, describe, expect, it } from "vitest";
import { CpgCluster } from "./cpg-cluster.ts";

const NAMES = ["A", "B", "C", "D"];
const MESSAGES = 1200;
const DELIVERY = /^deliver\[g\] (?<sender>\w): (?<number>\d+)$/;

interface Delivery {
  readonly sender: string;
  readonly number: number;
}

const recorded: { segments: Record<string, unknown[]> } = JSON.parse(
  readFileSync(new URL("./vectors/scenario-inflight.json", import.meta.url), "utf8"),
);

/** Parses an event in the notation of the test clients. Returns null for a change of the group or the ring. */
function parseDelivery(event: string): Delivery | null {
  const { sender, number } = DELIVERY.exec(event)?.groups ?? {};
  return sender === undefined ? null : { sender, number: Number(number) };
}

const isChange = (event: string) => parseDelivery(event) === null;

/** Splits a member's messages into the runs that lie between its changes. */
function deliveryRuns(events: readonly string[]): Delivery[][] {
  let current: Delivery[] = [];
  const runs = [current];
  for (const delivery of events.map(parseDelivery)) {
    if (delivery === null) {
      current = [];
      runs.push(current);
    } else current.push(delivery);
  }
  return runs.filter((deliveries) => deliveries.length > 0);
}

const sendersOf = (deliveries: readonly Delivery[]) => new Set(deliveries.map(({ sender }) => sender));

/** Converts `confchg[g] m[A,B] l[C/NODEDOWN] j[]` to the notation of the recording, without ring ids. */
function inRecordedFormat(event: string): string {
  const parts = /^confchg\[g\] m\[(.*)\] l\[(.*)\] j\[(.*)\]$/.exec(event);
  if (parts === null) return event.replaceAll(",", ", ");
  const [, members, left, joined] = parts;
  return `confchg[g] members=${members} left=${left} joined=${joined}`;
}

const withoutRingIds = (line: string) =>
  line.replace(/^totem ring=\(\d+,\d+\) members=\[(.*)\]$/, "totem $1");

/** Four nodes with one sender each send before, during and after a partition into two halves. */
async function run(): Promise<Map<string, string[]>> {
  const cluster = await CpgCluster.running([1, 2, 3, 4]);
  for (const [index, name] of NAMES.entries()) {
    cluster.connect(name, index + 1).join("g");
    cluster.settle();
  }
  cluster.take();
  let next = 0;
  const send = (count: number) => {
    for (let sent = 0; sent < count; sent++) {
      for (const client of cluster.clients.values()) client.send(String(next));
      next++;
    }
  };
  send(400);
  for (let i = 0; i < 5; i++) cluster.bus.rotate(1 + (i % 4));
  // Some messages have their position in the old ring, others wait in the queues.
  cluster.bus.install([1, 2]);
  cluster.bus.install([3, 4]);
  for (let i = 0; i < 6; i++) {
    send(100);
    cluster.bus.rotate(1 + (i % 4));
  }
  cluster.bus.install([1, 2, 3, 4]);
  send(MESSAGES - next);
  cluster.settle(1);
  return new Map(Object.entries(cluster.take()));
}

describe("messages in flight while a ring of four is partitioned and heals (8.4)", () => {
  let logs: Map<string, string[]>;
  beforeAll(async () => {
    logs = await run();
  });
  const eventsOf = (name: string) => logs.get(name) ?? [];

  it("are the same for members that stay together, with the changes at the same positions", () => {
    expect(eventsOf("B")).toEqual(eventsOf("A"));
    expect(eventsOf("D")).toEqual(eventsOf("C"));
  });

  it("are the same in both halves before the partition", () => {
    const partitionAt = eventsOf("A").findIndex(isChange);
    expect(partitionAt).toBeGreaterThan(0);
    expect(eventsOf("C").slice(0, partitionAt)).toEqual(eventsOf("A").slice(0, partitionAt));
    expect(eventsOf("C")[partitionAt]).toMatch(/^confchg/);
  });

  it("are the same in both halves after the merge", () => {
    const afterMerge = (events: string[]) => events.slice(events.indexOf("totem 1,2,3,4"));
    expect(afterMerge(eventsOf("C"))).toEqual(afterMerge(eventsOf("A")));
  });

  it.each(NAMES)("lie between the changes that were recorded for %s", (name) => {
    // The two processes of the other half may join in either order.
    const inAnyOrder = (line: string) => line.replace(/joined=\w\/NODEUP,\w\/NODEUP$/, "joined=two");
    const ours = eventsOf(name).filter(isChange).map(inRecordedFormat);
    const recordedEvents = recorded.segments[name];
    assert(recordedEvents);
    // The recording has a text for each change, and an object for the messages between two changes.
    const theirs = recordedEvents.filter((item) => typeof item === "string").map(withoutRingIds);
    expect(ours.map(inAnyOrder)).toEqual(theirs.map(inAnyOrder));
  });

  it.each(NAMES)("all come back to their sender %s, once and in order", (name) => {
    const deliveries = deliveryRuns(eventsOf(name)).flat();
    const own = deliveries.filter(({ sender }) => sender === name);
    expect(own).toEqual(Array.from({ length: MESSAGES }, (_, number) => ({ sender: name, number })));
  });

  it("never reach the other half if they were sent during the partition", () => {
    const [before = [], during = [], after = []] = deliveryRuns(eventsOf("A"));
    expect(sendersOf(during)).toEqual(new Set(["A", "B"]));
    expect(sendersOf(after)).toEqual(new Set(NAMES));
    const isFromC = ({ sender }: Delivery) => sender === "C";
    const lastBefore = before.findLast(isFromC)?.number;
    const firstAfter = after.find(isFromC)?.number;
    assert(lastBefore !== undefined);
    expect(firstAfter).toBeGreaterThan(lastBefore + 1);
  });
});
