// @ts-check
/**
 * The only runs that are tried to kill a mutant, in order.
 *
 * @typedef {{ profile: string, seed: number, nodes: number, seconds: number }} Run
 * @type {readonly Run[]}
 */
export const RUNS = [
  { profile: "chaos", seed: 1, nodes: 5, seconds: 18 },
  { profile: "storm", seed: 2, nodes: 4, seconds: 30 },
  { profile: "lossy", seed: 3, nodes: 5, seconds: 10 },
  { profile: "wrap", seed: 4, nodes: 4, seconds: 18 },
  { profile: "heavy", seed: 5, nodes: 3, seconds: 6 },
  { profile: "storm", seed: 6, nodes: 6, seconds: 30 },
  // In these runs, rings merge while both recover messages, and joins fall at the end of a packet.
  { profile: "merges", seed: 2, nodes: 5, seconds: 15 },
  { profile: "storm", seed: 34, nodes: 5, seconds: 18 },
  { profile: "merges", seed: 43, nodes: 5, seconds: 15 },
  // This run is long enough for a rare case: a token is delayed until it arrives in another ring.
  { profile: "storm", seed: 901, nodes: 4, seconds: 300 },
];

/**
 * The runs for mutants of votequorum: each has another configuration of quorum.
 *
 * @type {readonly Run[]}
 */
export const VOTE_RUNS = [
  ...Array.from({ length: 24 }, (_, i) => ({
    profile: "quorum",
    seed: 1 + i,
    nodes: 2 + (i % 5),
    seconds: 5,
  })),
  // These runs have two_node, a third of the nodes holding half of the votes, and a plain tie.
  { profile: "quorum", seed: 45, nodes: 2, seconds: 5 },
  { profile: "quorum", seed: 124, nodes: 6, seconds: 11 },
  { profile: "quorum", seed: 81, nodes: 4, seconds: 5 },
];

/**
 * The runs for mutants of knet. In most the ring must survive link faults; every fourth has all faults.
 *
 * @type {readonly Run[]}
 */
export const KNET_RUNS = Array.from({ length: 16 }, (_, i) => ({
  profile: i % 4 === 3 ? "knet" : "links",
  seed: 1 + i,
  nodes: 3 + (i % 2),
  seconds: 15,
}));

/**
 * The runs for mutants of replicas. The hardest one is killed in about one run of fourteen.
 *
 * @type {readonly Run[]}
 */
export const REPLICA_RUNS = ["replicas", "disks"].flatMap((profile) =>
  Array.from({ length: 48 }, (_, i) => ({ profile, seed: 1 + i, nodes: 3 + (i % 3), seconds: 15 })),
);

/** The CPU time limit in seconds, ten times what correct code needs. Exceeding it counts as finding a hang. */
export const CPU_SECONDS_MAX = 200;
