import { closeSync, fstatSync, openSync, readSync, type Stats, statSync } from "node:fs";
import { type Authkey, AuthkeyError, authkeyFromBytes } from "@corosync/crypto";
import { MAX_AUTHKEY_BYTES } from "@corosync/crypto/internal";
import { strerror } from "@corosync/support";
import { MAX_CONFIG_FILE_BYTES } from "@corosync/support/defaults";
import { readBoundedSync } from "@corosync/support/system";
import type { ReadonlyConfigMap } from "../config-map.ts";
import { inlineKey } from "../evaluation/totem/crypto-settings.ts";

const ROOT_UID = 0;
const PERMISSION_BITS = 0o7777;
const WORLD_READABLE = 0o004;
const GROUP_OR_WORLD_READABLE = 0o044;

/** The result of `readAuthkey`: the cluster's secret key, and any warning about the permissions of its file. */
export interface AuthkeyFile {
  readonly key: Authkey;
  /**
   * A warning to log if users other than root and this process's user can read the key file, and otherwise null. Unsafe
   * permissions are not an error, because C Corosync does not check them (spec config-and-tools 11).
   */
  readonly warning: string | null;
}

/**
 * Reads the cluster's secret key from a file such as `/etc/corosync/authkey`. The file must have at least 128 bytes,
 * and only its first 4096 bytes are used.
 * @throws AuthkeyError if the file cannot be read, or is too short
 */
export function readAuthkey(path: string): AuthkeyFile {
  const descriptor = attempt("open", path, () => openSync(path, "r"));
  try {
    const status = attempt("read", path, () => fstatSync(descriptor));
    const content = new Uint8Array(MAX_AUTHKEY_BYTES);
    const lengthBytes = attempt("read", path, () => readUpTo(descriptor, content));
    try {
      return {
        key: authkeyFromBytes(content.subarray(0, lengthBytes), path),
        warning: permissionWarning(`Authkey ${path}`, status, "0400"),
      };
    } finally {
      content.fill(0);
    }
  } finally {
    closeSync(descriptor);
  }
}

/** Returns the warning of `readAuthkey` for the configuration file that has set `totem.key`, or null. */
export function inlineKeyWarning(map: ReadonlyConfigMap): string | null {
  const path = map.position("totem.key")?.file;
  const key = inlineKey(map);
  if (path === undefined || key === null) return null;
  try {
    const status = statSync(path);
    // During a rollout the map may come from a text that is not on the disk yet, so the file must contain the key.
    if (!status.isFile() || !readBoundedSync(path, MAX_CONFIG_FILE_BYTES).includes(Buffer.from(key)))
      return null;
    return permissionWarning(`${path}, which holds totem.key,`, status, "0600");
  } catch {
    // The warning is only advice, and a file that cannot be read now gives none.
    return null;
  }
}

function attempt<T>(verb: "open" | "read", path: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    throw new AuthkeyError(`Cannot ${verb} the key file ${path}: ${strerror(error)}`, { cause: error });
  }
}

/** Reads from a file until `content` is full or the file ends, and returns the number of bytes read. */
export function readUpTo(descriptor: number, content: Uint8Array): number {
  let filled = 0;
  while (filled < content.length) {
    const count = readSync(descriptor, content, filled, content.length - filled, null);
    if (count === 0) break;
    filled += count;
  }
  return filled;
}

function permissionWarning(subject: string, { mode, uid }: Stats, safeMode: string): string | null {
  if (uid !== ROOT_UID && uid !== process.geteuid?.()) {
    return `${subject} belongs to user ${uid}, who can read and replace it; it should belong to root.`;
  }
  if ((mode & GROUP_OR_WORLD_READABLE) === 0) return null;
  const octal = (mode & PERMISSION_BITS).toString(8).padStart(4, "0");
  const readers = (mode & WORLD_READABLE) !== 0 ? "everyone" : "its group";
  return `${subject} has mode ${octal} and can be read by ${readers}; it should be ${safeMode}.`;
}
