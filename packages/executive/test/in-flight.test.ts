import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { CpgCluster, type TestClient } from "./cpg-cluster.ts";

const NAMES = ["A", "B", "C", "D"];
const MESSAGES = 1200;

/** For each sender, the first number, last number and count of its messages between two configuration events. */
type Segment = Record<string, [number, number, number]>;

const recorded: { segments: Record<string, (Segment | string)[]> } = JSON.parse(
  readFileSync(new URL("./vectors/scenario-inflight.json", import.meta.url), "utf8"),
);

/** Converts a member's events to the format of the recording. */
function segments(events: readonly string[]): (Segment | string)[] {
  const found: (Segment | string)[] = [];
  let segment: Segment = {};
  for (const event of events) {
    const message = /^deliver\[g\] (\w): (\d+)$/.exec(event);
    if (message === null) {
      if (Object.keys(segment).length > 0) found.push(segment);
      found.push(event);
      segment = {};
      continue;
    }
    const [, sender, text] = message as unknown as [string, string, string];
    const number = Number(text);
    const known = segment[sender];
    segment[sender] = known === undefined ? [number, number, 1] : [known[0], number, known[2] + 1];
  }
  if (Object.keys(segment).length > 0) found.push(segment);
  return found;
}

/** Converts `confchg[g] m[A,B] l[C/NODEDOWN] j[]` to the notation of the recording, without ring ids. */
function inRecordedFormat(event: string): string {
  const parts = /^confchg\[g\] m\[(.*)\] l\[(.*)\] j\[(.*)\]$/.exec(event);
  if (parts === null) return event.replace(/^totem /, "totem ").replaceAll(",", ", ");
  return `confchg[g] members=${parts[1]} left=${parts[2]} joined=${parts[3]}`;
}

const withoutRingIds = (line: string) =>
  line.replace(/^totem ring=\(\d+,\d+\) members=\[(.*)\]$/, "totem $1");

/** Four nodes with one sender each send before, during and after a partition into two halves. */
async function run(): Promise<Map<string, string[]>> {
  const cluster = new CpgCluster();
  await cluster.start(1, 2, 3, 4);
  cluster.bus.install([1, 2, 3, 4]);
  cluster.settle();
  const clients = new Map<string, TestClient>();
  for (const [index, name] of NAMES.entries()) {
    clients.set(name, cluster.connect(name, index + 1));
    clients.get(name)!.join("g", 0);
    cluster.settle();
  }
  cluster.take();
  let next = 0;
  const send = (count: number) => {
    for (const until = next + count; next < until; next++)
      for (const client of clients.values()) client.send(String(next));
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
  it("have the properties that were recorded", async () => {
    const logs = await run();
    const seen = new Map([...logs].map(([name, events]) => [name, segments(events)]));
    const before = (name: string) =>
      logs.get(name)!.slice(
        0,
        logs.get(name)!.findIndex((e) => e.startsWith("conf")),
      );
    const after = (name: string) => logs.get(name)!.slice(logs.get(name)!.indexOf("totem 1,2,3,4"));

    // Members that stay together see the same events, with the changes at the same positions.
    expect(logs.get("B")).toEqual(logs.get("A"));
    expect(logs.get("D")).toEqual(logs.get("C"));
    // All members see the same events before the partition and after the merge.
    expect(before("C")).toEqual(before("A"));
    expect(after("C")).toEqual(after("A"));
    expect(before("A").length).toBeGreaterThan(0);

    for (const name of NAMES) {
      const events = (list: (Segment | string)[]) => list.filter((item) => typeof item === "string");
      const merges = (line: string) => line.replace(/joined=(\w)\/NODEUP,(\w)\/NODEUP$/, "joined=two");
      expect(events(seen.get(name)!).map(inRecordedFormat).map(merges)).toEqual(
        events(recorded.segments[name]!).map(withoutRingIds).map(merges),
      );
      const own = seen.get(name)!.flatMap((item) => (typeof item === "string" ? [] : [item[name]!]));
      expect(
        own.reduce((sum, [, , count]) => sum + count, 0),
        `own messages of ${name}`,
      ).toBe(MESSAGES);
      // Numbers go on where the last segment ended: nothing is lost or comes twice.
      for (const [index, [first, last, count]] of own.entries()) {
        expect(last - first + 1).toBe(count);
        expect(first).toBe(index === 0 ? 0 : own[index - 1]![1] + 1);
      }
    }
    // Messages sent in one half during the partition never reach the other half.
    const halves = seen.get("A")!.filter((item) => typeof item !== "string");
    expect(Object.keys(halves[1]!).sort()).toEqual(["A", "B"]);
    expect(Object.keys(halves[2]!).sort()).toEqual(NAMES);
    expect(halves[2]!["C"]![0]).toBeGreaterThan(halves[0]!["C"]![1] + 1);
  });
});
