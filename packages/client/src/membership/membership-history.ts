import type { CmapClient } from "@corosync/cmap";
import { MEMBERSHIP_REASON, type MembershipReason } from "@corosync/quorum/internal";
import type { RingId } from "@corosync/service";
import * as v from "valibot";

const PREFIX = "stats.membership.";
const RECORD = v.object({
  time: v.pipe(v.string(), v.toDate()),
  ringId: v.object({ representative: v.number(), sequence: v.number() }),
  members: v.array(v.number()),
  reason: MEMBERSHIP_REASON,
});

/** A ring that the daemon's node was in, and why it was formed. */
export interface MembershipRecord {
  /** When it was formed, by the clock of the daemon's machine. */
  readonly time: Date;
  readonly ringId: RingId;
  readonly members: readonly number[];
  readonly reason: MembershipReason;
}

/** The latest rings, the oldest first; null when the daemon keeps none. @throws CsError */
export async function readMembershipHistory(
  statistics: CmapClient,
  signal?: AbortSignal,
): Promise<readonly MembershipRecord[] | null> {
  const records: MembershipRecord[] = [];
  for await (const [, { value }] of statistics.entries(PREFIX, signal === undefined ? {} : { signal })) {
    const record = readMembershipRecord(String(value));
    if (record !== null) records.push(record);
  }
  // A daemon that answers has been in a ring; one without records does not keep a history.
  return records.length === 0 ? null : records;
}

/** Parses the value of a key `stats.membership.*`. Returns null if it cannot be read, as from another version. */
function readMembershipRecord(text: string): MembershipRecord | null {
  const { success, output } = v.safeParse(v.pipe(v.string(), v.parseJson(), RECORD), text);
  return success ? output : null;
}
