import type { LocalFiles } from "../journal/local-files.ts";
import type { Announcement } from "../protocol/messages.ts";
import type { ServiceParts } from "../protocol/round.ts";
import { drawSeed } from "../protocol/seed.ts";
import type { Culprits } from "./culprits.ts";
import { low32Bits } from "./ring-view.ts";

/** The fields of an announcement whose change begins another round. */
export type Conditions = Pick<Announcement, "isQuorate" | "voters" | "isForced">;

/** Describes this node's code, copy, files and clock for the start of a round. */
export function announcementOf(
  { outline, host, replica, calls }: ServiceParts,
  files: LocalFiles,
  culprits: Culprits,
): Omit<Announcement, keyof Conditions> {
  const hasOwnRecord = replica.record !== null && !replica.record.isCopied;
  return {
    type: "announcement",
    release: { version: outline.version, operations: [...outline.operations] },
    copy: replica.copy,
    record: replica.record,
    unusedFileNodeIds: hasOwnRecord && !files.hasBegunAnew ? [] : [...files.unusedNodeIds],
    culprits: culprits.list,
    randomId: `${low32Bits(host.random()).toString(16)}-${low32Bits(host.random()).toString(16)}`,
    seed: drawSeed(host),
    nowMs: replica.nowMs,
    timeOfDayMs: Math.max(0, Math.floor(host.timeOfDayMs())),
    hasCallers: outline.hasCallerLeft && [...calls.clients.values()].some((each) => each.hasSentCommands),
    waitsAfterLoss: outline.waitsAfterLoss,
  };
}
