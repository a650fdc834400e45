/** The text of each reason. `nodes` names its `nodeIds`. */
const TEXTS = {
  notAuthenticated: () =>
    "the ring is not authenticated, so anyone on its network could send a file. Set totem.crypto_hash",
  keyNotEncrypted: () =>
    "the file contains totem.key, perhaps in a comment, and the ring is not encrypted. Use totem.keyfile, or set totem.crypto_cipher",
  overtaken: () => "another change came first",
  inProgress: () => "another change is in progress",
  membersChanged: () => "the members have changed",
  ringStalled: () => "the ring is not delivering messages",
  timedOut: () => "the request has timed out",
  newerFile: (nodes: string) => `${nodes} has a newer file`,
  unusable: (nodes: string) => `${nodes} cannot use the file`,
  listsNobody: () => "the file lists none of the running nodes",
  disputed: (nodes: string) => `the nodes disagree about whether the file lists ${nodes}`,
  lost: (nodes: string) => `the ring lost ${nodes}`,
  ringBroke: () => "the ring broke and formed again",
  gaveUp: (nodes: string) => `${nodes} restarted or gave up`,
  notQuorate: (nodes: string) => `${nodes} is not quorate with the new file`,
  keysDiffer: () => "the members have not all loaded the same key, cipher and hash",
  noAnswer: (nodes: string, { ms = 0 }: Fields) => `no answer came from ${nodes} in ${ms / 1000} s`,
  loadFailed: (nodes: string, { error }: Fields) => `${nodes} could not load the file: ${error}`,
  writeFailed: (nodes: string, { error }: Fields) => `${nodes} could not write the file: ${error}`,
  writeUnconfirmed: (nodes: string) => `${nodes} has not reported that it has written the file`,
  // Only a daemon of release 0.3.0 gives this reason, which is part of format 2.
  olderFormat: (nodes: string, { error }: Fields) =>
    `an older release runs on ${nodes}, and ${error}. Upgrade Corosync there, or shorten the file`,
};
type Fields = Omit<RolloutReason, "code">;

export const REASON_CODES = Object.keys(TEXTS) as RolloutReason["code"][];

/** Why a change of corosync.conf was not made, or not on every node. */
export interface RolloutReason {
  readonly code: keyof typeof TEXTS;
  /** The nodes that it is about, if any. */
  readonly nodeIds?: readonly number[];
  /** With `noAnswer`, how long the wait was. */
  readonly ms?: number;
  /** With `loadFailed` and `writeFailed`, the node's own error message. With `olderFormat`, the limit that is exceeded. */
  readonly error?: string;
}

/** Returns reasons as text, such as "the ring lost node 3". @param nameOf gives the name of a node, if it has one */
export function describeRolloutReasons(
  reasons: readonly RolloutReason[],
  nameOf?: (nodeId: number) => string | undefined,
): string {
  const names = (nodeIds: readonly number[] = []) =>
    nodeIds.map((id) => nameOf?.(id) ?? `node ${id}`).join(", ");
  return reasons.map((reason) => TEXTS[reason.code](names(reason.nodeIds), reason)).join("; ");
}
