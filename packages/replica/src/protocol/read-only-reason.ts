/**
 * The message for each reason why a store is read-only. The argument names the nodes concerned, such as "nodes 2, 3".
 */
const SENTENCES = {
  joining: () => "this member has not joined the store's process group yet",
  stopped: () => "this member has stopped",
  disconnected: () => "the cluster engine of this node is unreachable",
  diskFull: () => "the disk of this member has refused a write; free some disk space",
  stalled: () => "the ring is not delivering messages to this node",
  election: () => "an election is in progress",
  catchingUp: () => "this member is catching up",
  majorityCatchingUp: () => "too many of the voters are still catching up",
  noMajority: (nodes) => `there is no majority; waiting for ${nodes}`,
  noVoters: () =>
    "there is no majority; waiting for a peer that has the store, or for the peers to agree on their list",
  notFounded: (nodes) => `this node has no copy of the store; waiting for ${nodes}, which may have a copy`,
  notCreated: (nodes) =>
    `a new store needs all its voters, because an absent voter may have the data; waiting for a program on ${nodes} to open the store with a "storage" directory. To start with fewer nodes, list them in the option "nodes"`,
  noProgram: (nodes) => `there is no majority; waiting for a program on ${nodes} to open the store`,
  otherOptions: (nodes) =>
    `there is no majority; waiting for a program on ${nodes} to open the store with the same "nodes" and "storage" options`,
  differentClusters: (nodes) =>
    `${nodes} have the stores of different clusters; start the absent voters, or stop the programs that have the wrong store`,
  unsupportedRelease: (nodes) =>
    `a build before release 0.3.0 has the store open on ${nodes}; stop the programs there, or upgrade them to release 0.3.0`,
  logsConflict: () => "the logs of the voters conflict; see recover()",
  copiesGone: (nodes) =>
    `the store's copies on ${nodes} are gone, and may have had later writes; see recover()`,
  noState: () => "no running program has a copy of the store",
  memberSilent: () => "a member that may have a copy of the store is not responding",
  stateElsewhere: (nodes) => `the store exists, but no reachable member has a copy; waiting for ${nodes}`,
  stateLost: () => "all programs that had a copy of the store ended before another program could copy it",
} satisfies Record<string, (nodes: string) => string>;

/** The machine-readable reason why a store is read-only, so that writes have to wait. */
export interface ReadOnlyCause {
  readonly code: keyof typeof SENTENCES;
  /**
   * The ids of the nodes that the store is waiting for, or that cause the problem, in ascending order. Empty if the
   * reason does not concern particular nodes.
   */
  readonly nodes: readonly number[];
}

/**
 * The reason why a store is read-only, so that writes have to wait. `code` and `nodes` are meant for programs, and
 * `message` is a description for people.
 */
export interface ReadOnlyReason extends ReadOnlyCause {
  readonly message: string;
}

export function because(code: ReadOnlyCause["code"], nodes: Iterable<number> = []): ReadOnlyCause {
  return { code, nodes: [...new Set(nodes)].sort((a, b) => a - b) };
}

/**
 * Returns the reason with a human-readable message added. The message shows each node by its entry in `names`, or by
 * its id if it has no name.
 */
export function describe(reason: ReadOnlyCause, names?: ReadonlyMap<number, string>): ReadOnlyReason {
  const list = reason.nodes.map((nodeId) => names?.get(nodeId) ?? nodeId);
  const nodes = `${list.length === 1 ? "node" : "nodes"} ${list.join(", ")}`;
  return { ...reason, message: SENTENCES[reason.code](nodes) };
}
