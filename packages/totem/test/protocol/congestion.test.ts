import { describe, expect, it } from "vitest";
import { totemConfig } from "../../src/ring/totem-config.ts";
import { mcast, readToken } from "./scripted-packets.ts";
import {
  ringIn,
  type ScriptedRing,
  type ScriptedRingOptions,
  TOKEN_MS,
  WITH_C_NODES,
} from "./scripted-ring.ts";

const OLD_RING = { representative: 1, sequence: 5 };
const SEQS = Array.from({ length: 40 }, (_, i) => i + 1);
const REQUESTING = { seq: SEQS.length, aru: 0, aruAddr: 1, requests: SEQS.slice(0, 16) };
const LONG_ROTATION_MS = TOKEN_MS / 3;

/** Returns node 2, which has forty packets of node 3. */
function holder(bytes = 1400, options: ScriptedRingOptions = {}): ScriptedRing {
  const ring = ringIn("operational", { nodeId: 2, ...options });
  for (const seq of SEQS) ring.receive(mcast(3, OLD_RING, seq, "x".repeat(bytes)));
  return ring;
}

/** Returns the same node in RECOVERY with node 3, which has none of the packets. */
function recovering(bytes?: number): ScriptedRing {
  const entry = (id: number) => ({ ringId: OLD_RING, aru: id === 3 ? 0 : SEQS.length, received: false });
  return holder(bytes).agree([1, 2, 3], [1]).commit(entry).recover(entry);
}

function packetsOfVisit(ring: ScriptedRing, fields: Parameters<ScriptedRing["token"]>[0] = {}): number {
  return ring.forget().token(fields).mcasts.length;
}

describe("after a long rotation, the congestion window (spec totem 10.8)", () => {
  it("limits retransmissions, and leaves the other requests in the token", () => {
    const ring = holder();
    expect(packetsOfVisit(ring, REQUESTING)).toBe(16);
    expect(packetsOfVisit(ring.pass(LONG_ROTATION_MS), REQUESTING)).toBe(8);
    expect(readToken(ring.tokens.at(-1)!).requests).toEqual(SEQS.slice(8, 16));
  });

  it("has no room for a new packet once retransmissions have used it up", () => {
    const ring = holder().token(REQUESTING).pass(LONG_ROTATION_MS);
    ring.waiting.push("new");
    expect(ring.token(REQUESTING).waiting).toEqual(["new"]);
  });

  it("does not take the load of other members for the distance", () => {
    const ring = holder().pass(LONG_ROTATION_MS);
    expect(packetsOfVisit(ring, REQUESTING)).toBe(3);
  });

  it("limits recovery", () => {
    const ring = recovering();
    expect(packetsOfVisit(ring)).toBe(17);
    expect(packetsOfVisit(ring.pass(LONG_ROTATION_MS))).toBe(9);
  });
});

it("a new ring begins with a slow start (spec totem 10.8)", () => {
  const ring = recovering(32_768);
  expect([packetsOfVisit(ring), packetsOfVisit(ring), packetsOfVisit(ring)]).toEqual([2, 4, 8]);
});

it("the slow start begins again when a long synchronization ends (spec totem 10.8)", () => {
  const ring = holder(32_768);
  for (let ms = 0; ms < TOKEN_MS; ms += 100) ring.pass(100).token({ ...REQUESTING, requests: [] });
  ring.ring.acknowledgeTransition();
  expect(packetsOfVisit(ring, REQUESTING)).toBe(2);
});

it.each([
  { title: "an unused window is open", idleMs: TOKEN_MS, packets: 16 },
  { title: "with a failure timeout, it starts slowly", failureTimeoutMs: 800, idleMs: TOKEN_MS, packets: 2 },
  { title: "the timing of C has no slow start", repairEarly: false, idleMs: 0, packets: 16 },
])("$title (spec totem 10.8)", ({ failureTimeoutMs = 0, repairEarly = true, idleMs, packets }) => {
  const ring = holder(32_768, { behaviour: { ...WITH_C_NODES, repairEarly } });
  ring.ring.reconfigure(totemConfig(3, { failureTimeoutMs }));
  for (let ms = 0; ms < idleMs; ms += 100) ring.pass(100).token({ seq: SEQS.length, aru: 0, aruAddr: 1 });
  expect(packetsOfVisit(ring, REQUESTING)).toBe(packets);
});
