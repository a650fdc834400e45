import { type Formats, unreadableFormat } from "@corosync/codec/internal";
import { CsError } from "@corosync/service";

export const STORE_FORMATS: Formats = { oldest: 2, newest: 2 };

const DUMP_AND_RESTORE =
  'with the release that wrote the store, save each map with "corosync-map NAME dump > FILE". Then stop all members, rename their directories, start this release, and run "corosync-map NAME restore < FILE". Allow no writes from the dump until the restore is complete';

/** @throws CsError CS_ERR_VERSION unless a store of this format can be read */
export function checkFormat(format: number, formats = STORE_FORMATS): void {
  const unreadable = unreadableStore(format, formats);
  if (unreadable) throw new CsError("CS_ERR_VERSION", "replica", { advice: `The store ${unreadable}.` });
}

/** Returns null if a store of this format can be read, and otherwise the end of a sentence about it. */
export function unreadableStore(format: number, formats = STORE_FORMATS): string | null {
  return unreadableFormat(format, formats, DUMP_AND_RESTORE);
}
