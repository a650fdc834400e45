import type { Names, PeerStatus, PeersState } from "./peer-messages.ts";
import type { Problem } from "./problems.ts";

const list = (names: Names) => names.join(", ");

/**
 * Describes what is wrong with an instance's lists, and returns the problems by id.
 * @param statuses of the members of the ring
 * @param node `hasOpened` is false until the store has caught up, and so knows the latest list
 */
export function listProblems(
  { self, voters, members, requested, isOpen }: PeersState,
  option: Names,
  statuses: readonly PeerStatus[],
  { isQuorate, hasOpened }: { readonly isQuorate: boolean; readonly hasOpened: boolean },
): ReadonlyMap<string, Problem> {
  const problems = new Map<string, Problem>();
  const add = (id: string, text: string, { isQuiet = false } = {}) =>
    problems.set(id, { text: `peers: ${text}`, isQuiet });
  const current = voters.length > 0 ? voters : option;
  const wanted = requested ?? current;
  const isNewCluster = voters.length === 0 && statuses.every(({ term }) => term === null);
  const change = 'To change the voters, run "corosync-peers set" or call setPeers.';
  const other = statuses.find((status) => list(status.option) !== list(option));
  if (hasOpened && !wanted.includes(self))
    add(
      "vote",
      `this instance is not among the voters (${list(wanted)}), so it runs without a vote. ${change}`,
    );
  else if (hasOpened && list(option) !== list(wanted))
    add(
      "option",
      `the option lists (${list(option)}), but the voters are (${list(wanted)}). Update the option. ${change}`,
    );
  else if (other !== undefined && isNewCluster) {
    const lists = `this instance lists (${list(option)}), but ${other.name} lists (${list(other.option)})`;
    add("lists", `${lists}. Give the instances of a new cluster the same list.`);
  }
  const absent = wanted.filter((name) => !members.includes(name));
  const presentVoters = statuses.filter(({ name }) => voters.includes(name));
  const emptyCount = presentVoters.filter(({ term }) => term === null).length;
  const copyCount = presentVoters.length - emptyCount;
  const lacksCopies = !isOpen && copyCount > 0 && copyCount <= voters.length / 2;
  if ((!isQuorate || lacksCopies) && absent.length > 0)
    add("absent", `waiting for ${list(absent)}.`, { isQuiet: true });
  // Only empty voters justify a recovery. One that is merely absent may have acknowledged writes, which would be lost.
  if (isQuorate && lacksCopies && emptyCount >= voters.length / 2)
    add(
      "lost",
      'most voters have lost their state directories. To continue without their data, run "corosync-peers recover".',
      { isQuiet: true },
    );
  return problems;
}
