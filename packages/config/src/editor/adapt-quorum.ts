import { defaultDeviceVotes } from "@corosync/support/defaults";
import type { ReadonlyConfigMap } from "../config-map.ts";
import type { ParsedText } from "../parser/parse-config.ts";
import { withKey } from "./set-value.ts";

/**
 * Adapts `two_node`, `expected_votes` and the votes of an `lms` quorum device to a nodelist that has been changed.
 * @param nodeVotes the votes of each node that the file has now
 * @param addedVotes the votes that the nodelist has gained; negative if it has lost some
 */
export function adaptQuorum(file: ParsedText, nodeVotes: readonly number[], addedVotes: number): ParsedText {
  const { keys } = file;
  if (keys.string("quorum.provider") !== "corosync_votequorum") return file;
  let edited = file;
  let gained = addedVotes;
  const deviceVotes = keys.number("quorum.device.votes");
  if (deviceVotes !== undefined && keys.string("quorum.device.net.algorithm") === "lms") {
    const votes = lmsDeviceVotes(deviceVotes, nodeVotes, addedVotes);
    edited = withKey(edited, "quorum.device.votes", votes);
    gained += votes - deviceVotes;
  }
  const expected = keys.number("quorum.expected_votes");
  if (expected) edited = withKey(edited, "quorum.expected_votes", Math.max(1, expected + gained));
  // An administrator who has turned it off may have no fencing, without which two_node is unsafe.
  if (keys.number("quorum.two_node") === 0) return edited;
  return withKey(edited, "quorum.two_node", needsTwoNode(keys, nodeVotes) ? 1 : null);
}

/**
 * An `lms` device needs the default votes, one less than all nodes have, so that it makes one node quorate, and all nodes
 * are quorate without it. A lower number that the administrator has chosen is not raised.
 */
function lmsDeviceVotes(before: number, nodeVotes: readonly number[], addedVotes: number): number {
  const allVotes = nodeVotes.reduce((sum, votes) => sum + votes, 0);
  const most = Math.max(0, defaultDeviceVotes(allVotes));
  const hadDefault = before === most - addedVotes;
  return hadDefault ? most : Math.min(before, most);
}

/** Two equal nodes need `two_node` to survive a failure, unless the file breaks the tie in another way. */
function needsTwoNode(keys: ReadonlyConfigMap, nodeVotes: readonly number[]): boolean {
  const breaksTies = keys.number("quorum.auto_tie_breaker") || keys.get("quorum.device.model");
  return nodeVotes.length === 2 && nodeVotes[0] === nodeVotes[1] && !breaksTies;
}
