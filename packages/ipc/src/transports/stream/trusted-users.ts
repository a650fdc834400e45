/**
 * Decides which users may be at the other end of an abstract socket. No file permission protects an abstract name: any
 * local user can connect to it, and any user can listen on it while it is free, as during a restart of the daemon.
 */
import { readFileSync } from "node:fs";
import { ROOT_UID } from "../../protocol/connection.ts";
import { CsError } from "../../protocol/cs-error.ts";

const MAX_UID = 0xffff_fffe;

/** A client has refused a server, because the server runs as another user. Its code is CS_ERR_ACCESS. */
export class UntrustedServerError extends CsError {
  constructor(operation: string, address: string, uid: number) {
    const advice =
      `The server on ${address} runs as uid ${uid}, which is neither root nor this program's user, so it may be an impostor. ` +
      `If that user is meant to run the server, set the environment variable COROSYNC_SERVER_UID=${uid}.`;
    super("CS_ERR_ACCESS", operation, { advice });
  }
}

/** How a user namespace shows the users of the host. */
export interface UserNamespace {
  /** The uid that stands for every user who is not mapped into the namespace, or null if all users are mapped. */
  readonly overflowUid: number | null;
  /** The uid of the parent namespace's root, or null if that user is not mapped. */
  readonly outerRootUid: number | null;
}

const NO_NAMESPACE: UserNamespace = { overflowUid: null, outerRootUid: ROOT_UID };

/** @param uidMap the text of /proc/self/uid_map, with an inner uid, an outer uid and a count in each line */
export function parseUserNamespace(uidMap: string, overflowUid: number): UserNamespace {
  const ranges = [...uidMap.matchAll(/(\d+) +(\d+) +(\d+)/g)].map((match) => match.slice(1).map(Number));
  if (ranges.some(([, , count]) => count! > MAX_UID)) return NO_NAMESPACE;
  return { overflowUid, outerRootUid: ranges.find(([, outer]) => outer === ROOT_UID)?.[0] ?? null };
}

/** Returns the user namespace of this process. */
export function userNamespace(): UserNamespace {
  try {
    const overflowUid = Number(readFileSync("/proc/sys/kernel/overflowuid", "utf8"));
    return parseUserNamespace(readFileSync("/proc/self/uid_map", "utf8"), overflowUid);
  } catch {
    // The kernel has no user namespaces, or /proc is hidden.
    return NO_NAMESPACE;
  }
}

/** Whether a user is root or this process's own user. */
export function isRootOrSelf(uid: number, { overflowUid, outerRootUid }: UserNamespace): boolean {
  return uid !== overflowUid && [ROOT_UID, outerRootUid, process.geteuid?.()].includes(uid);
}

/**
 * Whether a client may talk to a server that runs as `uid`. In a namespace that does not map root, as in a rootless
 * container, the real daemon looks like every other user of the host. Its credentials cannot be read, so it is accepted.
 */
export function isTrustedServer(
  uid: number,
  serverUid: number | undefined,
  namespace: UserNamespace,
): boolean {
  const isUnreadable = uid === namespace.overflowUid && namespace.outerRootUid === null;
  return uid === serverUid || isUnreadable || isRootOrSelf(uid, namespace);
}

/**
 * Returns the user that `COROSYNC_SERVER_UID` names, or undefined if the variable is unset or empty.
 * @throws CsError CS_ERR_INVALID_PARAM if the value is not a number
 */
export function defaultServerUid(operation: string): number | undefined {
  const text = process.env["COROSYNC_SERVER_UID"]?.trim();
  if (!text) return undefined;
  if (/^\d+$/.test(text)) return Number(text);
  throw new CsError("CS_ERR_INVALID_PARAM", operation, {
    advice: `COROSYNC_SERVER_UID must be a numeric user id, as "id -u NAME" prints it, but is "${text}".`,
  });
}
