import type { CmapClient } from "@corosync/cmap";
import { type MembershipRecord, parseMembershipRecord } from "@corosync/quorum/internal";

const PREFIX = "stats.membership.";

/** The latest rings, the oldest first; null when the daemon keeps none. @throws CsError */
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
