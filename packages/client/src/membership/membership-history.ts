import type { CmapClient } from "@corosync/cmap";
import { type MembershipRecord, parseMembershipRecord } from "@corosync/quorum/internal";

const PREFIX = "stats.membership.";

/**
 * Reads the records of the latest rings, the oldest first. Returns null if the daemon keeps none. A record that cannot be
 * parsed is left out, so that it does not hide the others.
 * @throws CsError; the signal's reason when it aborts
 */
export async function readMembershipHistory(
  statistics: CmapClient,
  signal?: AbortSignal,
): Promise<readonly MembershipRecord[] | null> {
  const records: MembershipRecord[] = [];
  for await (const [, { value }] of statistics.entries(PREFIX, signal === undefined ? {} : { signal })) {
    const record = parseMembershipRecord(String(value));
    if (record !== null) records.push(record);
  }
  // A daemon that answers has been in a ring; one without records does not keep a history.
  return records.length === 0 ? null : records;
}
