import type { CmapClient } from "@corosync/cmap";
import { QUARANTINE_REPORT } from "@corosync/cmap/internal";
import { MEMBERSHIP_REASON, type MembershipReason } from "@corosync/quorum/internal";
import type { RingId } from "@corosync/service";
import type { QuarantineEvent } from "@corosync/virtual-synchrony";
import * as v from "valibot";

const PREFIX = "stats.membership.";
const TIME = v.pipe(v.string(), v.toDate());
const RECORD = v.object({
  time: TIME,
  ringId: v.object({ representative: v.number(), sequence: v.number() }),
  members: v.array(v.number()),
  reason: MEMBERSHIP_REASON,
  quarantines: v.exactOptional(
    v.array(v.object({ time: TIME, event: v.picklist(["began", "ended"]), ...QUARANTINE_REPORT.entries })),
  ),
});

/** A ring that the daemon's node was in, and why it was formed. */
export interface MembershipRecord {
  /** When it was formed, by the clock of the daemon's machine. */
  readonly time: Date;
  readonly ringId: RingId;
  readonly members: readonly number[];
  readonly reason: MembershipReason;
  /** The latest quarantines that began or ended before the next ring, the oldest first. Absent if there were none. */
  readonly quarantines?: readonly (QuarantineEvent & {
    /** When it happened. */
    readonly time: Date;
  })[];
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
