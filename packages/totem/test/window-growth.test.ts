import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { PacketBatch } from "../src/ring/environment.ts";
import { WindowGrowth } from "../src/ring/window-growth.ts";
import { VirtualNetwork } from "../src/testing/virtual-network.ts";
import { PacketType, TYPE_AT } from "../src/wire/header.ts";
import { readToken } from "./protocol/scripted-packets.ts";
import { ringIn, type ScriptedRingOptions } from "./protocol/scripted-ring.ts";

const GROWING = { windowScale: 3, maxWindowScale: 12 };
/** The packets that one visit may send at a scale. */
const visitAt = (scale: number) => Math.ceil((100 * scale) / 3);

/** Node 2 of three, which always has more to send than its window allows. */
function sender(options: ScriptedRingOptions = {}, emptyRotationMs = 1) {
  const batches: Pick<PacketBatch, "count" | "maySegment">[] = [];
  const multicast = ({ count, maySegment }: PacketBatch) => void batches.push({ count, maySegment });
  const ring = ringIn("operational", {
    nodeId: 2,
    settings: GROWING,
    environment: { multicast },
    ...options,
  });
  // The slow start of a new ring ends after an idle token timeout.
  for (let i = 0; i < 4; i++) ring.pass(1000).token();
  ring.pass(emptyRotationMs).token();
  /** Returns the packets of a visit after a rotation of this length. The token's `fcc` leaves the whole window free. */
  const visit = (rotationMs = emptyRotationMs, token = {}) => {
    batches.length = 0;
    while (ring.waiting.length < 500) ring.waiting.push("m".repeat(100));
    ring
      .pass(rotationMs)
      .forget()
      .token({ backlog: 0, ...token });
    return batches.reduce((sum, { count }) => sum + count, 0);
  };
  const visits = (count: number, rotationMs?: number) =>
    Array.from({ length: count }, () => visit(rotationMs));
  return { ring, batches, visit, visits };
}

describe("the window of a busy sender (spec totem 10.9)", () => {
  it("grows by one step in each rotation, up to its maximum", () => {
    expect(sender().visits(12)).toEqual([3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 12, 12].map(visitAt));
  });

  it("is sent in batches of the configured length", () => {
    const { visits, batches } = sender();
    visits(5);
    expect(batches.map(({ count }) => count)).toEqual([100, 100, 34]);
  });

  it("does not grow while its packets prolong the rotation, as on a narrow line", () => {
    const { visit, visits } = sender();
    visit();
    expect(visits(5, 6)).toEqual(Array(5).fill(visitAt(3)));
  });

  it("shrinks when the rotation becomes too long, but not below the configured window", () => {
    const { visits } = sender();
    visits(10);
    expect(visits(8, 6)).toEqual([10, 8, 7, 6, 5, 4, 3, 3].map(visitAt));
  });

  it.each([
    { rotationMs: 40, scale: 6 },
    { rotationMs: 41, scale: 3 },
  ])("may double an empty rotation of 20 ms: scale $scale at $rotationMs ms", ({ rotationMs, scale }) => {
    const { visit, visits } = sender({}, 20);
    visit();
    expect(visits(3, rotationMs).at(-1)).toBe(visitAt(scale));
  });

  it("does not grow while it is not used up", () => {
    const { ring, visits } = sender();
    for (let i = 0; i < 5; i++) {
      ring.waiting.push(...Array<string>(90).fill("m"));
      ring.pass(1).token();
    }
    expect(visits(2).at(-1)).toBe(visitAt(4));
  });

  it("begins again after an idle token timeout", () => {
    const { ring, visit, visits } = sender();
    visits(10);
    ring.waiting.length = 0;
    for (let i = 0; i < 4000; i++) ring.pass(1).forget().token();
    expect(visit()).toBe(visitAt(3));
  });

  it("begins again on another link", () => {
    const { ring, visit, visits } = sender();
    visits(10);
    ring.ring.pathChanged(3);
    expect(visit()).toBe(visitAt(3));
  });

  it("begins again in a new ring", () => {
    const { ring, visit, visits } = sender();
    visits(10);
    ring.ring.acknowledgeTransition();
    const packets = visit();
    // The token still has the count of the last visit subtracted, and shows the scale by which this one was divided.
    expect((readToken(ring.tokens.at(-1)!).fcc + 34) >>> 0).toBe(Math.ceil(packets / 3));
  });

  it("is halved once for a loss, however long the repair takes, and then stays for 200 visits", () => {
    const { visit, visits, batches } = sender();
    const seq = visits(10).reduce((sum, packets) => sum + packets);
    for (let i = 0; i < 5; i++) visit(1, { aru: seq - 1, aruAddr: 3, requests: [seq] });
    expect(new Set(visits(200))).toEqual(new Set([visitAt(6)]));
    expect(batches.map(({ maySegment }) => maySegment)).toEqual([true, true]);
    expect(visit()).toBe(visitAt(7));
  });

  it("is halved before any request, when the token's aru stands still", () => {
    const { visit, visits } = sender();
    const aru = visits(10).reduce((sum, packets) => sum + packets) - 1;
    for (let i = 0; i < 3; i++) visit(1, { aru, aruAddr: 3 });
    expect(visit()).toBe(visitAt(6));
  });

  it("is not segmented for 200 visits after a loss at its configured size", () => {
    const { visit, visits, batches } = sender({ settings: { windowScale: 3 } });
    const seq = visit();
    visit(1, { aru: seq - 1, aruAddr: 3, requests: [seq] });
    visits(200);
    expect(batches).toEqual([{ count: 100, maySegment: false }]);
    visit();
    expect(batches).toEqual([{ count: 100, maySegment: true }]);
  });
});

it.each([
  { cNodes: [], grows: true },
  { cNodes: [3], grows: false },
])("the window in a ring with the C nodes $cNodes grows: $grows", ({ cNodes, grows }) => {
  const network = new VirtualNetwork();
  network.cNodes = cNodes;
  const ids = [1, 2, 3];
  const nodes = ids.map((id) => network.add(id, ids, id === 2 ? { maxWindowScale: 12 } : {}));
  for (const node of nodes) node.start();
  network.runUntil(() => network.isRing(ids));
  network.run(100);
  let [inVisit, most] = [0, 0];
  network.filter = ({ from, to, bytes }) => {
    if (from === 2 && to === 3) inVisit = bytes[TYPE_AT] === PacketType.mcast ? inVisit + 1 : 0;
    most = Math.max(most, inVisit);
    return true;
  };
  nodes[1]!.send("x".repeat(500_000));
  network.runUntil(() => nodes[2]!.messages.length === 1);
  expect(most > 17).toBe(grows);
});

it("the scale stays within its limits, and grows by at most one step at a time", async () => {
  const number = fc.nat(20);
  const step = fc.tuple(fc.constantFrom("visited", "returned", "lost", "open", "setLimits"), number, number);
  await fc.assert(
    fc.property(fc.array(step, { minLength: 50, maxLength: 200 }), (steps) => {
      const growth = new WindowGrowth();
      let [least, most] = [1, 1];
      for (const [nowMs, [name, a, b]] of steps.entries()) {
        const before = growth.scale;
        if (name === "visited") growth.visited(a, b > 2, nowMs);
        else if (name === "open") growth.open(10 * a, nowMs);
        else if (name === "setLimits") [least, most] = [1 + (a % 4), 1 + (a % 4) + b];
        else growth[name](a, a + b - 2);
        growth.setLimits(least, most);
        expect(growth.scale).toBeGreaterThanOrEqual(least);
        expect(growth.scale).toBeLessThanOrEqual(Math.min(most, Math.max(least, before + 1)));
      }
    }),
    { numRuns: 30 },
  );
});
