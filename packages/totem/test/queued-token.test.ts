import { describe, expect, it } from "vitest";
import type { TotemSettings } from "../src/ring/totem-config.ts";
import { FIXED_VISIT_BYTES, FIXED_WINDOW, ShapedRing, type ShapedRingOptions } from "./shaped-ring.ts";

const FAILURE_TIMEOUT_MS = 800;
const EMBEDDED = { failureTimeoutMs: FAILURE_TIMEOUT_MS };
const SENDER = 2;
const RECEIVER = 3;

/** A ring whose sender has had the time to grow its window to more than five times the fixed one. */
function grownRing(settings: TotemSettings, options: Partial<ShapedRingOptions> = {}) {
  const ring = new ShapedRing({ settings: () => settings, ...options });
  ring.load(40 * 5 * ring.ids.length);
  const timeoutMs = ring.nodes[0]!.totem.silenceLimitMs;
  /** Slows a link down, so that a visit of the fixed window takes this many timeouts. */
  const slow = (side: "uplink" | "downlink", timeouts: number) => {
    const [nodeId, copies] = side === "uplink" ? [SENDER, ring.ids.length - 1] : [RECEIVER, 1];
    ring[side](nodeId).bytesPerMs = (copies * FIXED_VISIT_BYTES) / (timeouts * timeoutMs);
  };
  const membersOf = (nodeId: number) => ring.nodes[nodeId - 1]!.totem.members;
  return { ring, timeoutMs, slow, membersOf };
}

describe("a token behind a grown window (spec totem 10.10)", { tags: "slow" }, () => {
  it.each([
    { side: "uplink", timer: "failure", settings: EMBEDDED },
    { side: "downlink", timer: "failure", settings: EMBEDDED },
    { side: "uplink", timer: "token", settings: {} },
    { side: "downlink", timer: "token", settings: {} },
  ] as const)("outlasts the $timer timeout on a slow $side", ({ side, settings }) => {
    const { ring, timeoutMs, slow } = grownRing(settings);
    slow(side, 0.8);
    ring.load(14 * timeoutMs);
    const { delivered } = ring;
    ring.load(2 * timeoutMs);
    expect(ring.ringSizes).toEqual([]);
    expect(ring.delivered).toBeGreaterThan(delivered);
    expect(ring.nodes[RECEIVER - 1]!.logs).toContainEqual(
      expect.stringMatching(/^warning The token has been waiting behind other packets .* of node 2 are/),
    );
  });

  it("is awaited by a slow receiver whose own window is fixed", () => {
    const settings = (id: number) => ({ ...EMBEDDED, ...(id !== SENDER && FIXED_WINDOW) });
    const { ring, timeoutMs, slow } = grownRing({}, { settings });
    slow("downlink", 0.8);
    ring.load(14 * timeoutMs);
    expect(ring.ringSizes).toEqual([]);
  });

  it.each([
    { side: "uplink", slowId: 2, sender: 2, change: "join", changeMs: 0 },
    { side: "downlink", slowId: 3, sender: 2, change: "join", changeMs: 100 },
    // Node 1 makes the commit token, which then waits in the queue.
    { side: "uplink", slowId: 1, sender: 1, change: "leave", changeMs: 100 },
  ] as const)("outlasts a $change while the $side of node $slowId is slow", (slowdown) => {
    const { side, slowId, sender, change, changeMs } = slowdown;
    const ring = new ShapedRing({ count: 4, senders: [sender], settings: () => EMBEDDED });
    const makeChange = ring.prepare(change);
    ring.load(FAILURE_TIMEOUT_MS);
    const copies = side === "uplink" ? 3 : 1;
    ring[side](slowId).bytesPerMs = (copies * FIXED_VISIT_BYTES) / (1.5 * FAILURE_TIMEOUT_MS);
    ring.load(changeMs);
    makeChange();
    const isChanged = () => ring.network.isRing(change === "join" ? [1, 2, 3, 4] : [1, 2, 3]);
    ring.load(14 * FAILURE_TIMEOUT_MS, isChanged);
    expect({ isChanged: isChanged(), hasExcluded: ring.hasExcluded }).toEqual({
      isChanged: true,
      hasExcluded: false,
    });
  });

  it("outlasts a join together with a leave that the slow sender does not receive", () => {
    const ring = new ShapedRing({ count: 5, settings: () => EMBEDDED });
    const join = ring.prepare("join");
    ring.load(FAILURE_TIMEOUT_MS);
    ring.uplink(SENDER).bytesPerMs = (4 * FIXED_VISIT_BYTES) / (FAILURE_TIMEOUT_MS / 2);
    ring.load(100);
    ring.network.filter = ({ from, to }) => from !== 4 || to !== SENDER;
    ring.nodes[3]!.totem.leave();
    ring.nodes[3]!.alive = false;
    ring.load(100);
    join();
    const staying = ring.nodes.slice(0, 3);
    const hasExcluded = () =>
      staying.some(({ totem }) => staying.some(({ nodeId }) => !totem.members.includes(nodeId)));
    ring.load(14 * FAILURE_TIMEOUT_MS, () => hasExcluded() || ring.network.isRing([1, 2, 3, 5]));
    expect([hasExcluded(), ring.network.isRing([1, 2, 3, 5])]).toEqual([false, true]);
  });

  it("lets a quarantine end although the token is late in every rotation", () => {
    const healthy = [1, 2, 3];
    const ring = new ShapedRing({ count: 4, senders: healthy, settings: () => EMBEDDED });
    const { network } = ring;
    ring.load(300);
    for (const id of healthy) ring.uplink(id).bytesPerMs = (3 * FIXED_VISIT_BYTES) / (FAILURE_TIMEOUT_MS / 2);
    network.filter = ({ to, bytes }) => to !== 4 || bytes.length < 600;
    const isQuarantined = () =>
      network.isRing(healthy) && ring.nodes[0]!.logs.some((line) => line.includes("quarantine"));
    ring.load(60_000, isQuarantined);
    expect(isQuarantined()).toBe(true);
    network.filter = () => true;
    // The default `quarantine_time` is 5 s.
    expect(ring.load(20_000, () => network.isRing(ring.ids))).toBeLessThan(10_000);
  });

  it("is not awaited on a path that is far too slow for the fixed window", () => {
    const { ring, timeoutMs, slow, membersOf } = grownRing(EMBEDDED);
    slow("uplink", 100);
    ring.load(2 * timeoutMs);
    expect(membersOf(1)).toEqual([1, 3]);
  });

  it.each([
    { fault: "is cut off", nodeId: SENDER, drops: ["from", "to"] },
    { fault: "is deaf", nodeId: RECEIVER, drops: ["to"] },
    { fault: "is mute", nodeId: SENDER, drops: ["from"] },
  ] as const)("does not delay the exclusion of node $nodeId, which $fault", ({ nodeId, drops }) => {
    const { ring, timeoutMs, membersOf } = grownRing(EMBEDDED);
    ring.network.filter = (packet) => !drops.some((end) => packet[end] === nodeId);
    expect(ring.load(2 * timeoutMs, () => membersOf(nodeId).length === 1)).toBeLessThan(timeoutMs);
    expect(ring.load(2 * timeoutMs, () => membersOf(1).length === 2)).toBeLessThan(timeoutMs / 2);
  });

  it("lets a slow receiver that becomes mute act on the joins of an outside node", () => {
    const ring = new ShapedRing({ count: 4, settings: () => EMBEDDED });
    const join = ring.prepare("join");
    ring.load(FAILURE_TIMEOUT_MS);
    ring.downlink(RECEIVER).bytesPerMs = FIXED_VISIT_BYTES / (FAILURE_TIMEOUT_MS / 2);
    ring.load(300);
    join();
    ring.load(300);
    ring.network.filter = ({ from }) => from !== RECEIVER;
    const lacks = (nodeId: number, other: number) => !ring.nodes[nodeId - 1]!.totem.members.includes(other);
    ring.load(5 * FAILURE_TIMEOUT_MS, () => lacks(RECEIVER, 1) || lacks(1, RECEIVER));
    expect([lacks(RECEIVER, 1), lacks(1, RECEIVER)]).toEqual([true, false]);
  });

  it("lets a slow sender that is then cut off give up before the others exclude it", () => {
    const { ring, timeoutMs, slow, membersOf } = grownRing(EMBEDDED);
    slow("uplink", 0.8);
    ring.load(2 * timeoutMs);
    ring.network.split([1, 3], [SENDER]);
    ring.load(timeoutMs, () => membersOf(SENDER).length === 1);
    expect(membersOf(SENDER)).toEqual([SENDER]);
    expect(ring.nodes[0]!.totem.state).toBe("operational");
  });
});
