import type { ServiceHost } from "@corosync/engine";
import type { ServiceOutline } from "../definition/definition.ts";
import type { LocalFiles } from "../journal/local-files.ts";
import type { LocalReplica } from "../journal/local-replica.ts";
import { type Announcement, compareEpochs, type Epoch } from "../protocol/messages.ts";
import { drawSeed } from "../protocol/seed.ts";
import type { Calls } from "../serving/calls.ts";
import type { Culprits } from "./culprits.ts";
import { low32Bits } from "./ring-view.ts";

/** The fields of an announcement whose change begins another round. */
export type Conditions = Pick<Announcement, "isQuorate" | "voters" | "isForced">;

export interface AnnouncementParts {
  readonly outline: Pick<
    ServiceOutline,
    "version" | "oldestVersion" | "operations" | "hasCallerLeft" | "waitsAfterLoss"
  >;
  readonly host: Pick<ServiceHost, "random" | "timeOfDayMs">;
  readonly replica: Pick<
    LocalReplica,
    "copy" | "checksums" | "record" | "nowMs" | "isFromDisk" | "isLoaded" | "incoming" | "hasFailedToCatchUp"
  >;
  readonly files: Pick<LocalFiles, "hasBegunAnew" | "unusedNodeIds">;
  readonly calls: Pick<Calls, "clients">;
  readonly culprits: Pick<Culprits, "list">;
}

/**
 * Describes this node's code, copy, files and clock for the start of a round.
 *
 * @param plannedEpochs the epochs of the last rounds that have decided to serve with this node since it was started
 */
export function announcementOf(
  parts: AnnouncementParts,
  plannedEpochs: readonly Epoch[],
): Omit<Announcement, keyof Conditions> {
  const { outline, host, replica, files, calls, culprits } = parts;
  const hasOwnRecord = replica.record !== null && !replica.record.isCopied;
  return {
    type: "announcement",
    release: { version: outline.version, operations: [...outline.operations] },
    ...(outline.oldestVersion !== undefined && { oldestVersion: outline.oldestVersion }),
    copy: replica.copy,
    checksums: replica.copy === null ? "" : replica.checksums.encode(),
    ...((!replica.isLoaded || replica.hasFailedToCatchUp) && {
      cannotCatchUp: true,
      transfer: replica.incoming?.position,
    }),
    timerRuns: replica.checksums.timerRunsAfter(replica.copy?.committed ?? 0),
    heldCommands: [...replica.checksums.heldCommands],
    record: replica.record,
    unrecordedEpochIds: plannedEpochs
      .filter((epoch) => replica.record === null || compareEpochs(replica.record.epoch, epoch) < 0)
      .map(({ id }) => id),
    unusedFileNodeIds: hasOwnRecord && !files.hasBegunAnew ? [] : [...files.unusedNodeIds],
    culprits: culprits.list,
    randomId: `${low32Bits(host.random()).toString(16)}-${low32Bits(host.random()).toString(16)}`,
    seed: drawSeed(host),
    nowMs: replica.nowMs,
    isFromDisk: replica.isFromDisk,
    timeOfDayMs: Math.max(0, Math.floor(host.timeOfDayMs())),
    hasCallers: outline.hasCallerLeft && [...calls.clients.values()].some((each) => each.hasSentCommands),
    waitsAfterLoss: outline.waitsAfterLoss,
  };
}
