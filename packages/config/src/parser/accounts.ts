import { numberValue } from "@corosync/icmap/internal";
import { type FilePosition, LineError } from "../config-error.ts";
import type { ConfigMap } from "../config-map.ts";
import { displayText } from "./byte-text.ts";

/** Translates the user and group names in `uidgid` sections to numeric ids. */
export interface AccountLookup {
  /** Returns the id of a user, or null if the name is unknown. */
  userId(name: string): number | null;
  /** Returns the id of a group, or null if the name is unknown. */
  groupId(name: string): number | null;
}

/** The id 2^32 - 1 is reserved: it means "no user" in system calls. */
const MAX_ID = 0xffff_fffe;
const NUMBER = /^[ \t\n\v\f\r]*[+-]?[0-9]{1,18}$/;

/**
 * Stores a line of a `uidgid` section. Its value is a number, or the name of a user or group (spec config 2.7).
 * @throws LineError for another key than `uid` and `gid`, and for an unknown name
 */
export function storeAccount(
  map: ConfigMap,
  accounts: AccountLookup,
  path: string,
  value: string,
  position: FilePosition,
): void {
  if (path !== "uidgid.uid" && path !== "uidgid.gid") {
    throw new LineError("unexpected-key", "A uidgid section takes only the keys uid and gid", {
      key: path,
      allowed: ["uid", "gid"],
    });
  }
  const kind = path === "uidgid.uid" ? "uid" : "gid";
  map.set(`uidgid.config.${kind}.${accountNumber(kind, value, accounts)}`, numberValue("u8", 1), position);
}

function accountNumber(kind: "uid" | "gid", value: string, accounts: AccountLookup): number {
  if (NUMBER.test(value)) {
    const number = Number(value);
    // `abs` turns -0 into 0.
    if (number >= 0 && number <= MAX_ID) return Math.abs(number);
  }
  const found = kind === "uid" ? accounts.userId(displayText(value)) : accounts.groupId(displayText(value));
  if (found !== null) return found;
  throw new LineError(
    "unknown-account",
    kind === "uid"
      ? `This host has no user '${value}'. Create it, or use a numeric id`
      : `This host has no group '${value}'. Create it, or use a numeric id`,
    { key: `uidgid.${kind}`, value },
  );
}
