import { readFileSync } from "node:fs";
import { assert, beforeAll, describe, expect, it } from "vitest";
import { CpgCluster } from "./cpg-cluster.ts";

const NAMES = ["A", "B", "C", "D"];
const MESSAGES = 1200;

/** For each sender, the first number, last number and count of its messages between two configuration events. */
type Segment = Record<string, { first: number; last: number; count: number }>;

const recorded: { segments: Record<string, unknown[]> } = JSON.parse(
  readFileSync(new URL("./vectors/scenario-inflight.json", import.meta.url), "utf8"),
);

/** Keeps a member's configuration events, and summarizes the messages between them. */
function segments(events: readonly string[]): (Segment | string)[] {
  const found: (Segment | string)[] = [];
  let segment: Segment = {};
  for (const event of events) {
    const message = /^deliver\[g\] (?<sender>\w): (?<number>\d+)$/.exec(event)?.groups;
    const sender = message?.["sender"];
    if (sender === undefined) {
      if (Object.keys(segment).length > 0) found.push(segment);
      found.push(event);
      segment = {};
      continue;
    }
    const number = Number(message?.["number"]);
    const { first, count } = segment[sender] ?? { first: number, count: 0 };
    segment[sender] = { first, last: number, count: count + 1 };
  }
  if (Object.keys(segment).length > 0) found.push(segment);
  return found;
}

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
  const cluster = new CpgCluster();
  await cluster.start(1, 2, 3, 4);
  cluster.bus.install([1, 2, 3, 4]);
  cluster.settle();
  for (const [index, name] of NAMES.entries()) {
    cluster.connect(name, index + 1).join("g");
    cluster.settle();
  }
  cluster.take();
  let next = 0;
  const send = (count: number) => {
    for (const until = next + count; next < until; next++)
      for (const client of cluster.clients.values()) client.send(String(next));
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
  const messagesOf = (name: string) => segments(eventsOf(name)).filter((item) => typeof item !== "string");

  it("are the same for members that stay together, with the changes at the same positions", () => {
    expect(eventsOf("B")).toEqual(eventsOf("A"));
    expect(eventsOf("D")).toEqual(eventsOf("C"));
  });

  it("are the same in both halves before the partition", () => {
    const partitionAt = eventsOf("A").findIndex((event) => event.startsWith("confchg"));
    expect(partitionAt).toBeGreaterThan(0);
    expect(eventsOf("C").slice(0, partitionAt)).toEqual(eventsOf("A").slice(0, partitionAt));
    expect(eventsOf("C")[partitionAt]).toMatch(/^confchg/);
  });

  it("are the same in both halves after the merge", () => {
    const afterMerge = (events: string[]) => events.slice(events.indexOf("totem 1,2,3,4"));
    expect(afterMerge(eventsOf("C"))).toEqual(afterMerge(eventsOf("A")));
  });

  it.each(NAMES)("lie between the changes that were recorded for %s", (name) => {
    const changes = (list: unknown[]) => list.filter((item) => typeof item === "string");
    // The two processes of the other half may join in either order.
    const inAnyOrder = (line: string) => line.replace(/joined=\w\/NODEUP,\w\/NODEUP$/, "joined=two");
    const ours = changes(segments(eventsOf(name))).map(inRecordedFormat);
    const recordedEvents = recorded.segments[name];
    assert(recordedEvents);
    const theirs = changes(recordedEvents).map(withoutRingIds);
    expect(ours.map(inAnyOrder)).toEqual(theirs.map(inAnyOrder));
  });

  it.each(NAMES)("all come back to their sender %s, once and in order", (name) => {
    const prefix = `deliver[g] ${name}: `;
    const own = eventsOf(name).filter((event) => event.startsWith(prefix));
    expect(own).toEqual(Array.from({ length: MESSAGES }, (_, number) => `${prefix}${number}`));
  });

  it("never reach the other half if they were sent during the partition", () => {
    const [before = {}, during = {}, after = {}] = messagesOf("A");
    expect(Object.keys(during).sort()).toEqual(["A", "B"]);
    expect(Object.keys(after).sort()).toEqual(NAMES);
    const lastBefore = before["C"]?.last;
    const firstAfter = after["C"]?.first;
    assert(lastBefore !== undefined);
    expect(firstAfter).toBeGreaterThan(lastBefore + 1);
  });
});
