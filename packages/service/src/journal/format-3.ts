/**
 * Converts a service's files from format 3, which had no journal. A node of format 3 wrote its state only at a clean
 * stop, to the file `.snapshot`: a header, and then the pieces of a state transfer.
 *
 * The snapshot is converted to a journal at startup. The record keeps its format, and the snapshot its name, until the
 * node stores its first round. Until then the older release can still use the files.
 */

import type { ServiceStorage } from "@corosync/engine";
import * as v from "valibot";
import { type EpochRecord, type Head, headSchema } from "../protocol/messages.ts";
import { linesOf } from "../protocol/transfer-lines.ts";

const FORMAT = 3;

/** The fields of a snapshot's header that format 4 does not have. Only some builds wrote `origin`. */
const headerSchema = v.looseObject({
  nowMs: v.number(),
  copy: v.looseObject({
    origin: v.optional(v.string()),
    interruption: v.nullable(v.object({ at: v.number(), nodeId: v.number() })),
  }),
});

/**
 * Returns true if the record was written in format 3. Every copy of the record's epoch then has all commands that were
 * acknowledged in that epoch, unless the copy was interrupted.
 */
export function hasFormat3(record: EpochRecord | null): boolean {
  return record?.format === FORMAT;
}

/** Adds the fields of format 4 to a record of format 3. A record of another format is returned unchanged. */
export function upgradeRecord(record: { format: number; origin?: unknown }): object {
  return record.format === FORMAT ? { ...record, applied: 0, clusterId: record.origin } : record;
}

/**
 * Reads the snapshot of format 3, and returns the contents of an equivalent journal.
 *
 * @throws Error if the snapshot is damaged or cannot be read
 */
export async function readSnapshot(storage: ServiceStorage): Promise<{ lines: string[]; head: Head }> {
  const texts: string[] = [];
  for await (const text of storage.readSnapshot()) texts.push(text);
  const { copy, nowMs } = v.parse(headerSchema, JSON.parse(texts.shift() ?? ""));
  const head = v.parse(headSchema, { copy: { ...copy, clusterId: copy.origin, timeMs: nowMs }, nowMs });
  if (copy.interruption !== null) {
    // The copy differs from all others from the interrupted entry on, so only the entries before that one count.
    const { epoch, history, members } = head.copy;
    const { at, nodeId } = copy.interruption;
    const own = { epochId: `${epoch.id}/${nodeId}`, commands: 0, nodeIds: members };
    head.copy.applied = at - 1;
    head.copy.divergedOn = nodeId;
    head.copy.history = [...history.filter(({ epochId }) => epochId !== epoch.id), own];
  }
  return { lines: linesOf(texts), head };
}
