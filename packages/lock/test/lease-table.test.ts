import { describe, expect, it } from "vitest";
import type { LockEngine } from "../src/lock-engine.ts";
import { CLAIMS_MAX, MESSAGE } from "../src/protocol.ts";
import { LockNode } from "./lock-cluster.ts";

const claim = (token: bigint, leftMs = 0) => ({ name: "a", token, leftMs });

/** Node 1 of two, which has just started. */
function start() {
  const node = new LockNode(1, 2);
  return { node, leases: (node.engine as LockEngine).leases };
}

describe("the lease table", () => {
  it.each([
    [{}, 13_750],
    [{ "runtime.config.totem.token": 3000, "runtime.config.totem.consensus": 3600 }, 10_900],
    [{ "runtime.config.totem.token": 3000, "totem.failure_timeout": 800 }, 2200],
  ])("derives the length of a lease from %j", (keys, leaseMs) => {
    const { node, leases } = start();
    for (const [key, value] of Object.entries(keys)) node.map.setNumber(key, "u32", value);
    expect(leases.ownMs).toBe(leaseMs);
  });

  it("never shortens a lease", () => {
    const { leases } = start();
    for (const ms of [500, 200]) {
      leases.extend(2, ms);
      leases.reserve(claim(64n, ms));
    }
    leases.report();
    expect([leases.leftMs(2), leases.leftMs(3), leases.waitMs(claim(128n))]).toEqual([500, 0, 500]);
  });

  it("does not make a holder wait for its own lease, and ends that when it releases", () => {
    const { leases } = start();
    for (let times = 0; times < 2; times++) leases.reserve(claim(64n, 500));
    // A lease that is over does not count as another holder's.
    leases.reserve(claim(192n, 0));
    leases.released(claim(128n));
    expect([64n, 128n].map((token) => leases.waitMs(claim(token)))).toEqual([0, 500]);
    leases.released(claim(64n));
    expect(leases.waitMs(claim(128n))).toBe(0);
  });

  it("waits for all former holders of a lock, whichever of them releases", () => {
    const { leases } = start();
    for (const token of [64n, 128n]) leases.reserve(claim(token, 500));
    for (const token of [0n, 64n, 128n]) leases.released(claim(token));
    expect(leases.waitMs(claim(128n))).toBe(500);
  });

  it("passes on what is left of the leases that have not ended", () => {
    const { node, leases } = start();
    leases.reserve(claim(64n, 500));
    leases.reserve({ ...claim(128n, 200), name: "b" });
    node.pass(200);
    const passed = leases.report().map(({ message }) => MESSAGE.lease.decode(message()));
    expect(passed).toMatchObject([{ name: "a", token: 64n, leftMs: 300 }]);
  });

  it("treats a lease for which it has no room as forgotten", () => {
    const { node, leases } = start();
    const lease = claim(64n, 500);
    node.pass(7000);
    for (let at = 0; at < CLAIMS_MAX; at++) leases.reserve(Object.assign(lease, { name: `${at}` }));
    expect(leases.knownForMs).toBe(7000);
    leases.reserve(claim(64n, 500));
    expect(leases.knownForMs).toBe(0);
  });

  it.each([
    { what: "all nodes are present", key: "nodelist.name", waitMs: 0 },
    { what: "a listed node has no id", key: "nodelist.node.2.ring0_addr", waitMs: 700 },
    { what: "unlisted nodes can join", key: "nodelist.open", waitMs: 700 },
  ])("waits $waitMs ms after the start of a member if $what", ({ key, waitMs }) => {
    const { node, leases } = start();
    node.map.setString(key, "x");
    leases.members = [1, 2];
    leases.merge([300, 5000].map((knownForMs) => ({ isIntact: false, knownForMs, leaseMs: 1000 })));
    node.pass(1);
    expect(leases.waitMs(claim(64n))).toBe(Math.max(0, waitMs - 1));
    expect(leases.knownForMs).toBe(waitMs === 0 ? 2 ** 32 - 1 : 301);
  });
});
