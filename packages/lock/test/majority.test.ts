import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { LEASE_MS, LockCluster, LockNode, type Variant } from "./lock-cluster.ts";
import {
  cluster,
  exchange,
  expectGrantAfter,
  form,
  hanging,
  Program,
  pass,
  programs,
  STEP_MS,
  startWith,
  tryAcquire,
} from "./programs.ts";

const FORCE_COMMAND = "corosync-cmapctl -s runtime.force_service.lock str yes";
const TIME_OF_DAY_MS = Date.UTC(2027, 0);

function start(size: number, variant: Variant = {}, configure = (_: LockNode) => {}): void {
  const nodes = new LockCluster(size, { quorum: "always", ...variant });
  for (const node of nodes.nodes.values()) configure(node);
  startWith(nodes);
}

const reasonOn = async (nodeId: number) => (await new Program(nodeId, []).locks.status("a")).reason;

/** Returns the ids of the nodes whose rings grant locks, among those that run the service. */
async function granting(): Promise<number[]> {
  await exchange();
  const ids: number[] = [];
  for (const nodeId of cluster.nodes.keys())
    if (!cluster.variant.withoutService?.includes(nodeId) && (await reasonOn(nodeId)) === undefined)
      ids.push(nodeId);
  return ids;
}

async function holderOn(nodeId: number): Promise<Program> {
  const holder = new Program(nodeId);
  await exchange();
  expect(holder.held).toEqual(["a"]);
  return holder;
}

describe.each(["always", "noProvider"] as const)("where every ring is quorate (%s)", (quorum) => {
  it.each([
    { size: 1, rings: [[1]], expected: [1] },
    { size: 2, rings: [[1], [2]], expected: [1] },
    { size: 3, rings: [[1], [2, 3]], expected: [2, 3] },
    { size: 3, rings: [[1], [2], [3]], expected: [] },
    {
      size: 4,
      rings: [
        [2, 3],
        [1, 4],
      ],
      expected: [1, 4],
    },
  ])("nodes $expected grant locks after a split into $rings", async ({ size, rings, expected }) => {
    start(size, { quorum });
    await form(...rings);
    expect(await granting()).toEqual(expected);
  });

  it("the holder on node 2 loses its lock before node 1 grants it, and is told why", async () => {
    start(2, { quorum });
    const holder = await holderOn(2);
    const next = new Program(1);
    await form([1], [2]);
    expect(holder.lock!.signal.reason.message).toContain("not a majority of the votes without node 1");
    await pass(LEASE_MS);
    expect(next.lock!.token).toBeGreaterThan(holder.lock!.token);
  });
});

describe("a ring without a majority", () => {
  it("says why and what to do in the log, the status and a timeout", async () => {
    start(2);
    await form([1], [2]);
    const reason = `No locks are granted, because this ring is not a majority of the votes without node 1. Start or reconnect node 1. If that is impossible, power off node 1, and then run: ${FORCE_COMMAND}`;
    const program = new Program(2, []);
    program.acquire("a", { waitMs: STEP_MS });
    await pass(STEP_MS);
    expect(program.errors).toMatchObject([{ message: `lock a: CS_ERR_TIMEOUT. ${reason}` }]);
    expect(await reasonOn(2)).toBe(reason);
    expect(await tryAcquire(2, "a")).toBeNull();
    await form([1, 2]);
    expect(cluster.node(2).log).toEqual([`warning ${reason}`, "notice This ring is granting locks."]);

    await holderOn(1);
    program.acquire("a", { waitMs: STEP_MS });
    await pass(STEP_MS);
    expect(program.errors[1]).toMatchObject({ message: "lock a: CS_ERR_TIMEOUT" });
  });

  it("is found by counting votes, not nodes", async () => {
    start(3, {}, (node) => node.reload({ 1: 1, 2: 1, 3: 3 }));
    await form([1, 2], [3]);
    expect(await granting()).toEqual([3]);
  });

  it.each([
    { what: "has a quorum device", keys: {}, expected: [1, 2] },
    { what: "has a device that votequorum has refused", keys: { qdevice_can_operate: 0 }, expected: [1] },
    { what: "has a device but no provider", quorum: "noProvider" as const, keys: {}, expected: [1] },
  ])(
    "leaves nodes $expected granting if it $what",
    async ({ quorum = "always" as const, keys, expected }) => {
      start(2, { quorum }, ({ map }) => {
        map.setString("quorum.device.model", "net");
        for (const [key, value] of Object.entries(keys))
          map.setNumber(`runtime.votequorum.${key}`, "u8", value);
      });
      await form([1], [2]);
      expect(await granting()).toEqual(expected);
    },
  );
});

describe("without a nodelist", () => {
  const expecting = (votes: number) => (node: LockNode) => {
    node.reload({});
    node.map.setNumber("quorum.expected_votes", "u32", votes);
  };

  it.each([
    { size: 3, votes: 3, rings: [[1], [2, 3]], expected: [2, 3] },
    { size: 2, votes: 2, rings: [[1], [2]], expected: [] },
    { size: 3, votes: 1, rings: [[1], [2, 3]], expected: [2, 3] },
  ])(
    "nodes $expected of $rings grant locks with expected_votes $votes",
    async ({ size, votes, rings, expected }) => {
      start(size, {}, expecting(votes));
      await form(...rings);
      expect(await granting()).toEqual(expected);
    },
  );

  it("and without a provider, no ring grants locks until it is forced", async () => {
    start(2, { quorum: "noProvider" }, (node) => node.reload({}));
    expect(await reasonOn(1)).toContain("Configure a nodelist or quorum.expected_votes");
    cluster.node(1).force();
    expect(await granting()).toEqual([1, 2]);
  });
});

it("says in the map why no locks are granted, until they are granted or the service stops", async () => {
  const published = () => [1, 2].map((nodeId) => cluster.node(nodeId).map.string("runtime.lock.reason"));
  start(2);
  await form([1], [2]);
  await exchange();
  expect(published()).toEqual([undefined, expect.stringContaining("without node 1")]);
  await form([1, 2]);
  await exchange();
  expect(published()).toEqual([undefined, undefined]);
  await form([1], [2]);
  cluster.node(2).engine.stop?.();
  expect(published()).toEqual([undefined, undefined]);
});

describe("a forced ring", () => {
  it("grants a higher token after one lease, until the absent node returns with lower ones", async () => {
    start(2, {}, (node) => Object.assign(node, { startedAtMs: TIME_OF_DAY_MS }));
    // Node 1 goes through rings that node 2 does not see.
    await form([2], [1], [1], [1]);
    const before = await holderOn(1);
    hanging.add(cluster.node(1));
    const during = new Program(2);
    await exchange();
    cluster.node(2).force();
    await expectGrantAfter(during, LEASE_MS);
    expect(during.lock!.token).toBeGreaterThan(before.lock!.token);
    expect(cluster.node(2).map.has("runtime.force_service.lock")).toBe(false);

    hanging.clear();
    void during.lock!.release();
    await form([1, 2]);
    const after = new Program(1);
    await pass(LEASE_MS);
    expect(after.lock!.token).toBeGreaterThan(during.lock!.token);
    await form([1], [2]);
    expect(await granting()).toEqual([1]);
  });

  it("includes all members, stays forced in one part if it splits, and ends when any node joins", async () => {
    start(7);
    await form([1, 2], [3, 4], [5, 6, 7]);
    cluster.node(7).force();
    expect(await granting()).toEqual([5, 6, 7]);
    await form([5, 6, 7]);
    expect(await granting()).toEqual([5, 6, 7]);
    await form([5, 6], [7]);
    expect(await granting()).toEqual([5, 6]);
    await form([4, 5, 6]);
    expect(await granting()).toEqual([]);
  });

  it.each([
    { what: "grants locks", ring: [1, 2, 3] },
    { what: "has no quorum", ring: [3] },
  ])("is refused while the ring $what, and the request is not kept", async ({ ring }) => {
    startWith(new LockCluster(3));
    await form(ring);
    cluster.node(3).force();
    await exchange();
    expect(cluster.node(3).log.at(-1)).toContain("request to continue is ignored");
    await form([2, 3]);
    await form([3]);
    cluster.node(3).reportQuorum(true);
    expect(await granting()).not.toContain(3);
  });
});

describe("a reload", () => {
  it.each([{ 3: 1 }, { 1: 1, 2: 1, 3: 5 }])(
    "to the votes %j gives node 3 no majority of its own",
    async (votes) => {
      for (const isBeforeSplit of [true, false]) {
        start(3);
        if (isBeforeSplit) cluster.node(3).reload(votes);
        await exchange();
        await form([1, 2], [3]);
        cluster.node(3).reload(votes);
        expect(await granting()).not.toContain(3);
        expect(await reasonOn(3)).toContain("not a majority of the former nodelist without nodes 1, 2");
      }
    },
  );

  it("on all members keeps the locks, and replaces the former nodelist", async () => {
    start(2);
    const holder = await holderOn(2);
    for (const node of cluster.nodes.values()) node.reload({ 1: 1, 2: 2 });
    await exchange();
    await form([1], [2]);
    expect([await granting(), holder.held]).toEqual([[2], ["a"]]);
  });

  it("that adds absent nodes stops the grants, until it is undone", async () => {
    start(1);
    cluster.node(1).reload({ 1: 1, 2: 1, 3: 1 });
    expect(await granting()).toEqual([]);
    cluster.node(1).reload({ 1: 1 });
    expect(await granting()).toEqual([1]);
  });

  it("that removes the quorum device makes a majority necessary", async () => {
    start(2, {}, ({ map }) => map.setString("quorum.device.model", "net"));
    await form([1], [2]);
    cluster.node(2).map.delete("quorum.device.model");
    expect(await granting()).toEqual([1]);
  });

  it("that removes a node which has shut down needs no force, and keeps that node's lease", async () => {
    start(2);
    const holder = await holderOn(1);
    hanging.add(cluster.node(1));
    cluster.node(2).heardLeaving.add(1);
    await form([2]);
    expect(await reasonOn(2)).toContain("not a majority of the votes without node 1");
    cluster.node(2).reload({ 2: 1 });
    const next = new Program(2);
    await expectGrantAfter(next, LEASE_MS);
    expect(next.lock!.token).toBeGreaterThan(holder.lock!.token);
  });

  it("that removes a node needs a force if that node has returned since its shutdown", async () => {
    start(2);
    cluster.node(2).heardLeaving.add(1);
    await form([1], [2]);
    await form([1, 2]);
    cluster.node(2).heardLeaving.clear();
    await form([1], [2]);
    cluster.node(2).reload({ 2: 1 });
    expect(await granting()).toEqual([1]);
    expect(await reasonOn(2)).toContain("Start or reconnect those that are still listed");
  });

  it("that takes the votes from a node which has shut down gives no majority while that node is listed", async () => {
    start(2);
    cluster.node(2).heardLeaving.add(1);
    await form([1], [2]);
    cluster.node(2).reload({ 1: 0, 2: 1 });
    expect(await granting()).toEqual([1]);
  });

  it("that removes a dead node needs one force, and none afterwards", async () => {
    start(2);
    await form([2]);
    cluster.remove(1);
    cluster.node(2).reload({ 2: 1, 3: 1 });
    expect(await granting()).toEqual([]);
    cluster.node(2).force();
    await exchange();
    cluster.add(new LockNode(3, 0, undefined, cluster.variant)).reload({ 2: 1, 3: 1 });
    await form([2, 3]);
    await form([2], [3]);
    expect(await granting()).toEqual([2]);
  });

  it.each([true, false])(
    "that a node has missed does not prevent grants when it returns (quorate at once: %s)",
    async (isQuorate) => {
      start(5);
      await form([1, 2, 3, 4], [5]);
      for (const node of cluster.nodes.values()) node.reload({ 4: 1, 5: 1 });
      await exchange();
      await form([1], [2], [3], [4]);
      const holder = await holderOn(4);
      cluster.form([4, 5]);
      cluster.node(5).reportQuorum(isQuorate);
      await exchange();
      cluster.node(5).reportQuorum(true);
      expect([await granting(), holder.held]).toEqual([[4, 5], isQuorate ? ["a"] : []]);
    },
  );
});

describe("a member without the lock service", () => {
  const startMixed = () => start(3, { withoutService: [2] });

  it("supplies the deciding vote, and the holder keeps its lock", async () => {
    startMixed();
    const holder = await holderOn(3);
    await form([1], [2, 3]);
    await pass(LEASE_MS);
    expect([await granting(), holder.held]).toEqual([[3], ["a"]]);
  });

  it("cannot pass on a lease when it changes sides, so the new ring waits for one lease", async () => {
    startMixed();
    await form([1, 2], [3]);
    const holder = new Program(1);
    await expectGrantAfter(holder, LEASE_MS);
    hanging.add(cluster.node(1));
    await form([2, 3]);
    const next = new Program(3);
    await expectGrantAfter(next, LEASE_MS);
    expect(next.lock!.token).toBeGreaterThan(holder.lock!.token);
  });

  it("causes no wait when it joins a ring that grants locks", async () => {
    start(5, { withoutService: [2, 3, 4] });
    await form([1, 2, 3], [4], [5]);
    await pass(LEASE_MS);
    await form([1, 2, 3, 4]);
    expect(await tryAcquire(1, "a")).toBe(true);
  });

  it("must have received a renewal before the renewal counts", async () => {
    startMixed();
    await form([1, 2], [3]);
    const holder = new Program(1);
    await expectGrantAfter(holder, LEASE_MS);
    cluster.node(1).confirmsSafe = false;
    await pass(LEASE_MS);
    expect(holder.held).toEqual([]);
  });

  it("does not bring back a pending token that is lower than one granted on the other side", async () => {
    startMixed();
    await form([1, 2], [3]);
    const late = new Program(1);
    await exchange();
    // Node 1 is cut off, and has yet to notice.
    cluster.node(1).confirmsSafe = false;
    await form([2, 3]);
    await expectGrantAfter(new Program(3), LEASE_MS);
    cluster.node(1).confirmsSafe = true;
    await form([1, 2], [3]);
    await pass(LEASE_MS);
    expect([late.granted, late.errors]).toMatchObject([[], [{ code: "CS_ERR_INTERRUPT" }]]);
  });

  it("keeps the lease of its holder if it has just unloaded the service", async () => {
    const withoutService: number[] = [];
    start(3, { withoutService });
    const holder = await holderOn(2);
    hanging.add(holder);
    withoutService.push(2);
    await form([1, 2, 3]);
    await expectGrantAfter(new Program(1), LEASE_MS);
  });

  it("is not confused with a member whose format cannot be read", async () => {
    startMixed();
    cluster.form([1, 2, 3]);
    for (const nodeId of [1, 3]) cluster.node(nodeId).engine.messageUnreadable!(2, "");
    expect(await granting()).toEqual([]);
    expect(await reasonOn(1)).toContain("incompatible format on node 2");
    await form([1, 3]);
    expect(await granting()).toEqual([1, 3]);
  });
});

it("never lets two programs hold a lock, or a token decrease, whatever rings form", {
  tags: "slow",
}, async () => {
  const ids = [1, 2, 3, 4];
  const step = fc.record({
    sides: fc.array(fc.nat(1), { minLength: ids.length, maxLength: ids.length }),
    /** This node does not notice the change, and hangs. */
    stuck: fc.option(fc.constantFrom(...ids), { freq: 2 }),
    ms: fc.constantFrom(0, LEASE_MS / 5, LEASE_MS),
  });
  const property = fc.asyncProperty(
    fc.subarray(ids, { maxLength: 2 }),
    fc.array(step, { minLength: 3, maxLength: 6 }),
    async (withoutService, steps) => {
      start(ids.length, { withoutService });
      const withService = ids.filter((nodeId) => !withoutService.includes(nodeId));
      const tokens: bigint[] = [];
      for (const { sides, stuck, ms } of [...steps, { sides: [0, 0, 0, 0], stuck: null, ms: 2 * LEASE_MS }]) {
        hanging.clear();
        if (stuck !== null) hanging.add(cluster.node(stuck));
        const rings = [0, 1].map((side) =>
          ids.filter((nodeId) => sides[nodeId - 1] === side && nodeId !== stuck),
        );
        await form(...rings.filter((ring) => ring.length > 0));
        for (const nodeId of withService.filter((nodeId) => nodeId !== stuck))
          new Program(nodeId, []).locks.acquire("a").then(
            (lock) => {
              tokens.push(lock.token);
              programs[0]!.granted.push(lock);
            },
            () => {},
          );
        await pass(ms);
      }
      expect(programs[0]!.held).toEqual(["a"]);
      expect(tokens).toEqual(tokens.toSorted((a, b) => Number(a - b)));
    },
  );
  await fc.assert(property, { numRuns: 25 });
});
