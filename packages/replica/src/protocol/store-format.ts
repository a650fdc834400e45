import { type Formats, unreadableFormat } from "@corosync/codec/internal";
import { CsError } from "@corosync/engine";

export const STORE_FORMATS: Formats = { oldest: 2, newest: 2 };

const DUMP_AND_RESTORE =
  'with the release that wrote the store, save each map with "corosync-map NAME dump > FILE". Then stop all members, rename their directories, start this release, and run "corosync-map NAME restore < FILE". Allow no writes from the dump until the restore is complete';

/**
 * Checks that this release can read a store with the given format version.
 * @throws CsError CS_ERR_VERSION if the format is not supported
 */
export function checkFormat(format: number, formats = STORE_FORMATS): void {
  const unreadable = unreadableStore(format, formats);
  if (unreadable) throw new CsError("CS_ERR_VERSION", "replica", { advice: `The store ${unreadable}.` });
}

/**
 * Returns null if this release can read a store with the given format version. Otherwise returns an explanation without
 * a subject, such as "has format 9, which is from a newer release. …".
 */
export function unreadableStore(format: number, formats = STORE_FORMATS): string | null {
  return unreadableFormat(format, formats, DUMP_AND_RESTORE);
}
