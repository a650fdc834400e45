import { describe, expect, it } from "vitest";
import type { Fault } from "../src/index.ts";
import {
  checkUnstableCase,
  FAULT_MS,
  type Instability,
  runScenario,
  type Scenario,
  unstableCase,
  unstableFaults,
} from "../src/internal.ts";
import { PLAIN_QUORUM } from "../src/node/quorum-settings.ts";

const SECONDS = 60;
const PERMANENT = { atMs: FAULT_MS, forMs: 1e9 };
const LOSSY: Instability = { kind: "loss", incoming: 0.7, outgoing: 0 };
const FLAPPING: Instability = {
  kind: "loss",
  incoming: 1,
  outgoing: 1,
  period: { downMs: 10_000, upMs: 5000 },
};

/** Totem never excludes this node, but it is quarantined within 40 s. */
const STALLING: Instability = { kind: "pause", period: { downMs: 7500, upMs: 500 } };
const stunned = (downMs: number, upMs: number): Instability => ({ kind: "pause", period: { downMs, upMs } });

const ofNode3 = (instability: Instability, seconds = SECONDS) =>
  unstableFaults(3, [1, 2], instability, seconds);
const cutBetween = (one: number, others: readonly number[]): Fault[] => [
  { kind: "cut", from: [one], to: others, ...PERMANENT },
  { kind: "cut", from: others, to: [one], ...PERMANENT },
];

/** Runs three nodes on knet, unless the scenario differs, and returns what the first sender's node has seen. */
async function run(faults: readonly Fault[], { profile, senders = [1], ...rest }: Partial<Scenario> = {}) {
  const { outages, rings, mergeMs, stallMs, lostQuorum, log } = await runScenario({
    seconds: SECONDS,
    sendIntervalMs: 300,
    profile: { links: 1, delayMs: 1, ...profile },
    senders,
    faults,
    ...rest,
  });
  return {
    longestMs: Math.max(0, ...outages.map(({ ms }) => ms)),
    lostQuorum: [...lostQuorum],
    log: log.filter(({ nodeId }) => nodeId === senders[0]).map(({ text }) => text),
    rings: rings.filter(({ nodeId }) => nodeId === senders[0]).map(({ members }) => members),
    mergeMs,
    stallMs,
  };
}

describe("an unstable minority does not stop the majority (spec totem 6.8)", () => {
  it("seed 103, in which a node that pauses repeatedly once got a healthy one excluded", async () => {
    expect((await checkUnstableCase(unstableCase(103))).deliveries).toBeGreaterThan(0);
  });

  it.each([0, 1, 2, 3, 4, 5, 6, 7])(
    "a lossy node does not change who is excluded for a partial cut, in timing %i",
    async (noise) => {
      const lossy = unstableFaults(3, [1, 2, 4, 5, 6, 7], { ...LOSSY, incoming: 0.2, outgoing: 0.2 }, 6);
      const { rings } = await run([...lossy, ...cutBetween(2, [1, 5, 6])], {
        nodeCount: 7,
        noise,
        seconds: 6,
        senders: [4],
        profile: { links: 0, failureTimeoutMs: 2000 },
      });
      expect([...new Set(rings)]).toEqual(["1 3 4 5 6 7"]);
    },
  );

  describe.each([
    { transport: "knet", links: 1 },
    { transport: "udpu", links: 0 },
  ])("over $transport", ({ links }) => {
    it.each([LOSSY, { ...LOSSY, incoming: 0, outgoing: 0.7 }])(
      "a node loses $incoming of what it receives and $outgoing of what it sends",
      async (instability) => {
        const { longestMs, mergeMs, lostQuorum } = await run(ofNode3(instability), { profile: { links } });
        expect(longestMs).toBeLessThan(20_000);
        expect(mergeMs).toBeLessThan(10_000);
        expect(lostQuorum.filter((id) => id !== 3)).toEqual([]);
      },
    );

    it("a node's path drops long packets", async () => {
      const { longestMs, rings, log } = await run(ofNode3({ kind: "mtu", passesBytes: 500 }), {
        profile: { links },
        senders: [1, 3],
        messageBytes: 3000,
      });
      expect(rings.slice(rings.indexOf("1 2"))).toEqual(["1 2"]);
      expect(log.filter((line) => /Node 3 is (quarantined|back, but is losing)/.test(line))).toHaveLength(1);
      expect(longestMs).toBeLessThan(25_000);
      const requests = log.filter((line) => line.startsWith("Retransmit List"));
      expect(requests[0]).toMatch(/\(node \d lacks messages\)/);
      expect(requests.length).toBeLessThan(SECONDS);
    });
  });

  it.each([
    [2, 3],
    [2, 4],
    [3, 4],
  ])("node 1 of four does not reach nodes %i and %i", async (...others) => {
    const { rings } = await run(cutBetween(1, others), { nodeCount: 4, senders: [2], seconds: 20 });
    expect(rings.at(-1)).toBe("2 3 4");
  });
});

describe("a node is not quarantined", () => {
  it.each([0.2, 0.3])("for a loss of %f that does no harm", async (incoming) => {
    expect((await run(ofNode3({ ...LOSSY, incoming }))).rings).toEqual([]);
  });

  it("for its loss while another node stalls the ring", async () => {
    const lossy = unstableFaults(4, [1, 2, 3, 5], { ...LOSSY, incoming: 0.25 }, SECONDS);
    const freezing = unstableFaults(5, [], stunned(10_000, 500), SECONDS);
    const { rings, lostQuorum } = await run([...lossy, ...freezing], { nodeCount: 5 });
    expect(lostQuorum).toEqual([5]);
    expect(rings.at(-1)).toBe("1 2 3 4");
  });

  it.each([
    [2000, 3000],
    [3000, 1000],
    [5000, 3000],
  ])("for stuns of %i ms with %i ms between them", async (downMs, upMs) => {
    expect((await run(ofNode3(stunned(downMs, upMs), 90), { seconds: 90 })).lostQuorum).toEqual([]);
  });

  it.each(["loss", "pause", "kill"] as const)("for failing repeatedly by a %s", async (kind) => {
    const { rings } = await run(ofNode3({ ...FLAPPING, kind }));
    expect(rings.filter((members) => members === "1 2 3")).toHaveLength(SECONDS / 15);
  });

  it("after any number of clean restarts", async () => {
    const { rings } = await run(ofNode3({ kind: "leave", period: { downMs: 1000, upMs: 3000 } }));
    expect(rings.filter((members) => members === "1 2 3")).toHaveLength(SECONDS / 4);
  });

  it("after the reboot that follows its quarantine", async () => {
    const reboot: Fault = { kind: "crash", node: 3, forgets: false, atMs: FAULT_MS + 40_000, forMs: 10_000 };
    expect((await run([...ofNode3(STALLING, 40), reboot])).rings.slice(-2)).toEqual(["1 2", "1 2 3"]);
  });

  it.each([0, 1, 2, 3, 4])(
    "for its reboot when another node fails just afterwards, in timing %i",
    async (noise) => {
      const faults: Fault[] = [
        { kind: "crash", node: 2, forgets: false, atMs: FAULT_MS, forMs: 9000 },
        { kind: "cut", from: [1, 2, 4, 5], to: [3], atMs: FAULT_MS + 10_500, forMs: 4500 },
      ];
      const profile = { delayMs: 3, failureTimeoutMs: 2000 };
      const { rings } = await run(faults, { nodeCount: 5, noise, seconds: 15, profile });
      expect(rings.at(-1)).toBe("1 2 4 5");
    },
  );

  it("for its distance, however many membership changes that slows down", async () => {
    const far: Fault = { kind: "link", link: 0, nodes: [5], delayMs: 260, ...PERMANENT };
    const restarts = unstableFaults(
      2,
      [],
      { kind: "leave", period: { downMs: 10_000, upMs: 15_000 } },
      SECONDS,
      FAULT_MS + 9000,
    );
    const { rings } = await run([far, ...restarts], { nodeCount: 5 });
    expect(new Set(rings)).toEqual(new Set(["1 3 4 5", "1 2 3 4 5"]));
  });

  it("for longer because of a light loss", async () => {
    const faults = [...ofNode3(STALLING, 40), ...ofNode3({ ...LOSSY, incoming: 0.15 })];
    expect((await run(faults)).rings.slice(-2)).toEqual(["1 2", "1 2 3"]);
  });

  it("when all links are equally bad", async () => {
    const { rings } = await run([{ kind: "network", loss: 0.4, ...PERMANENT }], { profile: { links: 0 } });
    expect(rings.filter((members) => members !== "1 2 3")).toEqual([]);
  });

  it("when the others need its votes", async () => {
    const quorum = { ...PLAIN_QUORUM, votes: new Map([[3, 2]]) };
    expect((await run(ofNode3(STALLING), { profile: { links: 0 } })).lostQuorum).toEqual([3]);
    expect((await run(ofNode3(STALLING), { profile: { links: 0 }, quorum })).lostQuorum).toEqual([]);
  });
});

describe.each([3, 4])("a quarantined node that is needed among %i", (nodeCount) => {
  /** From 44 s on, node 3 is stunned for 3 s in every 4, which keeps it out but would not exclude it. */
  const runWith = (second: Fault) =>
    run(
      [
        ...ofNode3(STALLING, 44),
        ...unstableFaults(3, [], stunned(3000, 1000), 66, FAULT_MS + 44_500),
        second,
      ],
      {
        nodeCount,
        seconds: 66,
        profile: { links: 0, tokenTimeoutMs: 3650 },
      },
    );

  it.each(["leave", "kill"] as const)(
    "is in the next ring after a %s, although it is briefly down",
    async (kind) => {
      const { lostQuorum, rings } = await runWith({ kind, node: 2, atMs: FAULT_MS + 50_500, forMs: 1e9 });
      expect(lostQuorum).toEqual([3]);
      expect(rings.slice(-2)).toEqual(nodeCount === 3 ? ["1 2", "1 3"] : ["1 2 4", "1 3 4"]);
    },
  );

  it("stays when the other node returns", async () => {
    const { rings } = await runWith({ kind: "leave", node: 2, atMs: FAULT_MS + 50_500, forMs: 6000 });
    expect(rings.slice(-2)).toEqual(nodeCount === 3 ? ["1 3", "1 2 3"] : ["1 3 4", "1 2 3 4"]);
  });
});

describe.each([11_000, 30_000])("a node whose cable was out for %i ms (spec totem 6.8)", (forMs) => {
  /** How long after its return it is admitted, or null if not within 15 s. */
  async function admittedMs(loss: number): Promise<number | null> {
    const { rings } = await runScenario({
      seconds: forMs / 1000 + 15,
      sendIntervalMs: 300,
      profile: { links: 1, delayMs: 1 },
      faults: [
        { kind: "partition", sides: [[3]], atMs: FAULT_MS, forMs },
        { kind: "cut", from: [1, 2], to: [3], loss, ...PERMANENT },
      ],
    });
    const merge = rings.find(({ members }) => members === "1 2 3");
    return merge === undefined ? null : merge.atMs - forMs;
  }

  it("is back within the three ping intervals that C needs to bring its link up", async () => {
    expect(await admittedMs(0)).toBeLessThan(3000);
  });

  it("stays out while it loses 45 %", async () => {
    expect(await admittedMs(0.45)).toBeNull();
  });
});

describe("a node on probation (spec totem 6.8)", () => {
  const unplugged: Fault = { kind: "partition", sides: [[3]], atMs: FAULT_MS, forMs: 11_000 };

  it.each([150, 300])("is admitted over a line with a delay of %i ms", async (delayMs) => {
    const far: Fault = { kind: "link", link: 0, nodes: [3], delayMs, atMs: 0, forMs: 1e9 };
    for (const noise of [0, 1])
      expect((await run([unplugged, far], { seconds: 25, noise })).rings.at(-1)).toBe("1 2 3");
  });

  it.each(["leave", "kill"] as const)("is in the next ring if it is needed after a %s", async (kind) => {
    const second: Fault = { kind, node: 2, atMs: FAULT_MS + 20_000, forMs: 1e9 };
    const lossy: Fault = { kind: "cut", from: [1, 2], to: [3], loss: 0.3, ...PERMANENT };
    const { rings, lostQuorum } = await run([unplugged, lossy, second], {
      seconds: 25,
      profile: { trustPortUnreachable: 1 },
    });
    expect(rings).toEqual(["1 2", "1 3"]);
    expect(lostQuorum).toEqual([3]);
  });
});

describe("two nodes", () => {
  const runPair = (incoming: number, links: number) =>
    run(unstableFaults(2, [1], { ...LOSSY, incoming }, SECONDS), {
      nodeCount: 2,
      profile: { links },
      quorum: { ...PLAIN_QUORUM, switches: new Set(["two_node"]) },
    });

  it.each([0, 1])("split when their ring stalls, with %i links", async (links) => {
    const { stallMs, rings } = await runPair(0.85, links);
    expect(rings).toContain("1");
    expect(stallMs).toBeLessThan(20_000);
  });
});

describe("in a mixed ring", () => {
  it.each([0, 1, 2])("a lossy node costs no healthy host with C on node 1, in timing %i", async (noise) => {
    const { longestMs, lostQuorum } = await run(ofNode3(LOSSY), { cTimingIds: [1], noise });
    expect(longestMs).toBeLessThan(45_000);
    expect(lostQuorum).toEqual([3]);
  });

  // The lossy node may hear only node 2, and list node 1 as failed. C adopts that list, so healthy hosts can be lost
  // (docs/administrators/failures.md, "Limits"). Only the recovery is promised.
  it.each([[[2]], [[1, 2]]])(
    "all nodes merge soon after the repair of a lossy one, with C on %j",
    async (cTimingIds) => {
      for (const noise of [0, 1, 2])
        expect((await run(ofNode3(LOSSY), { cTimingIds, noise })).mergeMs).toBeLessThan(10_000);
    },
  );

  it.each([4, 5])("a node of %i that drops long packets costs no healthy host", async (nodeCount) => {
    const fault: Fault = { kind: "link", link: 0, nodes: [4], passesBytes: 1000, ...PERMANENT };
    const { lostQuorum } = await run([fault], {
      nodeCount,
      cTimingIds: [1],
      profile: { links: 0, delayMs: 5 },
      seconds: 40,
      messageBytes: 3000,
    });
    expect(lostQuorum.filter((id) => id !== 4)).toEqual([]);
  });

  it("a node that drops long packets takes no C node with it on knet", async () => {
    const faults = unstableFaults(5, [1, 2, 3, 4], { kind: "mtu", passesBytes: 500 }, SECONDS);
    const { lostQuorum } = await run(faults, {
      nodeCount: 5,
      cTimingIds: [2],
      profile: { links: 1 },
      messageBytes: 3000,
    });
    expect(lostQuorum).toEqual([5]);
  });

  it("a stalling node with C's timing is quarantined by ours", async () => {
    const { log, rings } = await run(ofNode3(STALLING), { cTimingIds: [3] });
    expect(log).toContainEqual(expect.stringContaining("Node 3 is quarantined"));
    expect(rings.at(-1)).toBe("1 2");
  });

  it("a cut between a C node and one of ours excludes only one of them", async () => {
    const { rings } = await run(cutBetween(1, [4]), {
      nodeCount: 4,
      profile: { cTiming: 2 },
      senders: [2],
      seconds: 16,
    });
    expect([...new Set(rings)]).toEqual(["1 2 3"]);
  });

  it("a node of ours that does not reach one C node leaves the other in peace for three failovers", async () => {
    const { rings, mergeMs } = await run(cutBetween(3, [1]), { profile: { cTiming: 2 }, senders: [2] });
    // The exclusion, and the one attempt to rejoin that fits into the run.
    expect(rings).toEqual(["1 2", "1 2"]);
    expect(mergeMs).toBeLessThan(5000);
  });
});
