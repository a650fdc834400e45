import { NOT_ACCEPTED, type RolloutEnvironment, refusalToTransfer } from "./environment.ts";
import type { FileCheck, NodeVote, Proposal } from "./messages.ts";
import { describeRolloutReasons, type RolloutReason } from "./reasons.ts";

const UNCHECKED: Omit<FileCheck, "diskDigest"> = {
  error: null,
  warnings: [],
  restartKeys: [],
  version: "0",
  nodeIds: null,
  dependents: [],
};

/**
 * Finds this node's vote on a file: checks it, and stages it unless the proposal is a dry run.
 * @param isWanted whether the vote is still needed; nothing is staged after the change has ended
 */
export function prepareVote(
  environment: RolloutEnvironment,
  { text, isDryRun, replaces, keys }: Proposal,
  isWanted: () => boolean,
  done: (check: FileCheck) => void,
): void {
  const { store } = environment;
  const { version, digest } = store.running.stamp;
  // Checking a file opens the log files that it names, so a file that may not be accepted is not even looked at.
  const refusal = refusalToTransfer(environment, text);
  if (refusal !== null || !environment.acceptsFiles()) {
    const error = refusal === null ? NOT_ACCEPTED : describeRolloutReasons([refusal]);
    done({ ...UNCHECKED, diskDigest: digest, error });
    return;
  }
  const checked = (check: FileCheck) => {
    const isNewer = BigInt(check.version) > BigInt(version);
    const error = check.error ?? (isNewer ? null : `config_version must be higher than ${version}`);
    if (error !== null || isDryRun) done({ ...check, error });
    else if (!replaces.includes(check.diskDigest))
      done({ ...check, error: `${store.path} has been changed since the change was planned` });
    else if (isWanted())
      store.stage(text, check.diskDigest, (failure) => done({ ...check, error: failure }), keys);
  };
  store.check(text, checked, keys !== undefined);
}

/** Counts the votes of all participants. Returns the members that the file removes, and why it is refused or null. */
export function countVotes(
  votes: readonly NodeVote[],
  members: readonly number[],
): { readonly removed: readonly number[]; readonly refusal: RolloutReason | null } {
  const against = votes.filter(({ error }) => error !== null).map(({ nodeId }) => nodeId);
  const lists = votes.flatMap(({ nodeIds }) => (nodeIds === null ? [] : [nodeIds]));
  const removed = members.filter((id) => !lists.every((list) => list.includes(id)));
  const disputed = votes.find(({ nodeId, nodeIds }) => (nodeIds === null) !== removed.includes(nodeId));
  let refusal: RolloutReason | null = null;
  if (against.length > 0) refusal = { code: "unusable", nodeIds: against };
  else if (lists.length === 0) refusal = { code: "listsNobody" };
  else if (disputed !== undefined) refusal = { code: "disputed", nodeIds: [disputed.nodeId] };
  return { removed, refusal };
}
