import type { PeerCredentials } from "@corosync/ipc";

const ROOT_UID = 0;
const ROOT_GID = 0;

/**
 * A function that returns true if a client may connect. `credentials` is null if the transport cannot identify the
 * client.
 */
export type AccessPolicy = (credentials: PeerCredentials | null) => boolean;

/** A set of user ids or group ids. */
export type IdSet = Pick<ReadonlySet<number>, "has">;

/** The users and groups that may connect. */
export interface AccessRules {
  /** The user that the daemon runs as. This user's programs may connect. */
  readonly daemonUid: number;
  /** Users and groups that the configuration lets in (`uidgid`). Only a client's primary group counts. */
  readonly uids?: IdSet;
  readonly gids?: IdSet;
  /** How clients are treated when their transport cannot identify them. */
  readonly unidentified: "accept" | "refuse";
}

/**
 * Admits the clients that may connect (spec ipc 3.4): root, group 0, the daemon's own user, and the listed users and
 * groups. The sets are read at each connect, so they may change.
 */
export function accessPolicy(rules: AccessRules): AccessPolicy {
  return (credentials) => {
    if (credentials === null) return rules.unidentified === "accept";
    const { uid, gid } = credentials;
    if (uid === ROOT_UID || gid === ROOT_GID || uid === rules.daemonUid) return true;
    return rules.uids?.has(uid) === true || rules.gids?.has(gid) === true;
  };
}
