import { statSync } from "node:fs";
import type { AccessPolicy } from "@corosync/executive";
import { accessPolicy, type IdSet } from "@corosync/executive/internal";
import type { Icmap } from "@corosync/icmap";

/** Permissions of the group and of others. */
const OF_OTHERS = 0o077;

/**
 * Decides which clients may connect to the daemon.
 * @param socketDirectory the folder of the sockets, or null for the abstract names of libqb
 */
export function clientAccess(map: Icmap, socketDirectory: string | null): AccessPolicy {
  const daemonUid = process.getuid?.() ?? 0;
  // A client that can enter the daemon's private folder is trusted. Any other client must prove its identity.
  const isPrivate = socketDirectory !== null && isPrivateFolder(socketDirectory, daemonUid);
  return accessPolicy({
    daemonUid,
    uids: admittedIds(map, "uid"),
    gids: admittedIds(map, "gid"),
    unidentified: isPrivate ? "accept" : "refuse",
  });
}

/**
 * Returns the users or groups that may connect: those from the configuration, and those added to the map at run time,
 * which survive a reload (spec config 7.2).
 */
export function admittedIds(map: Icmap, kind: "uid" | "gid"): IdSet {
  const prefixes = [`uidgid.config.${kind}.`, `uidgid.${kind}.`];
  return { has: (id) => prefixes.some((prefix) => map.number(prefix + id, "u8") === 1) };
}

/**
 * Whether only the given user and root can access a folder: the user owns it, and neither the group nor others have any
 * permissions. Returns false if the folder cannot be examined.
 */
export function isPrivateFolder(path: string, uid: number): boolean {
  try {
    const folder = statSync(path);
    return folder.isDirectory() && folder.uid === uid && (folder.mode & OF_OTHERS) === 0;
  } catch {
    return false;
  }
}
