import { escapeControls } from "@corosync/support";
import type {
  MembershipObservation,
  MembershipReason,
  QuarantineEvent,
  RecordedNodelist,
  RingId,
} from "@corosync/virtual-synchrony";
import * as v from "valibot";
import { anyKind, IDS, MEMBERSHIP_REASON } from "../protocol/membership-reason.ts";

/**
 * An entry of the membership history: a ring that the daemon's node was a member of, and the reason why that ring
 * formed.
 */
export interface MembershipRecord {
  /** The time at which the ring formed, by the clock of the daemon's machine. */
  readonly time: Date;
  readonly ringId: RingId;
  readonly members: readonly number[];
  readonly reason: MembershipReason;
  /**
   * The nodelist, which says which host each node id stood for. It applies to this record and to the following records,
   * up to the next record that has this field. Embedded nodes do not record a nodelist.
   */
  readonly nodelist?: RecordedNodelist;
  /**
   * The latest quarantines of unstable nodes that began or ended before the next ring formed, oldest first. Absent if
   * there were none.
   */
  readonly quarantines?: readonly (QuarantineEvent & {
    /** The time at which the quarantine began or ended. */
    readonly time: Date;
  })[];
  /**
   * The conditions that the node observed on its host and its links, such as a pause or packet loss. Most are recorded
   * when the ring loses members. Absent if the node observed nothing.
   */
  readonly observations?: readonly (MembershipObservation & {
    /** The time at which the node recorded the observation. */
    readonly time: Date;
  })[];
}

const time = v.pipe(v.string(), v.isoTimestamp(), v.toDate());
const number = v.number();

const QUARANTINE = v.object({
  time,
  event: v.picklist(["began", "ended"]),
  kind: anyKind<QuarantineEvent["kind"]>(),
  harm: anyKind<QuarantineEvent["harm"]>(),
  nodeIds: IDS,
  ms: number,
});

/** The id is printed as a part of a command. */
const BOOT = v.object({ id: v.pipe(v.string(), v.regex(/^[0-9a-f]{32}$/)), hasEnded: v.boolean() });

const OBSERVATION = v.variant("kind", [
  v.object({ time, kind: v.literal("paused"), ms: number }),
  v.object({
    time,
    kind: v.picklist(["noCarrier", "interfaceDown", "addressMissing"]),
    link: number,
    address: v.string(),
    device: v.nullable(v.string()),
  }),
  v.object({ time, kind: v.literal("delayed"), nodeIds: IDS, link: number, ms: number }),
  v.object({ time, kind: v.literal("carrierLost"), link: number, device: v.string(), ms: number }),
  v.object({ time, kind: v.literal("lossy"), nodeIds: IDS, link: number, percent: number }),
  v.object({ time, kind: v.literal("portClosed"), nodeIds: IDS, ms: v.exactOptional(number) }),
  v.object({ time, kind: v.literal("undecryptable"), nodeIds: IDS }),
  v.object({ time, kind: v.literal("quorumExpired"), nodeIds: IDS, ms: number }),
  v.object({ time, kind: v.literal("quorumLost"), withoutDeviceVote: v.exactOptional(v.literal(true)) }),
  v.object({ time, kind: v.picklist(["quorumRegained", "diskStalled"]) }),
  v.object({
    time,
    kind: v.literal("previousExit"),
    code: v.nullable(number),
    killedBy: v.exactOptional(number),
    boot: v.exactOptional(BOOT),
  }),
]);

/** A kind that only a newer daemon knows is left out, so that it does not cost the whole record. */
const OBSERVATIONS = v.pipe(
  v.array(v.fallback(v.nullable(OBSERVATION), null)),
  v.transform((all) => all.filter((one) => one !== null)),
);

const NODELIST = v.object({
  clusterName: v.string(),
  nodes: v.array(v.object({ nodeId: number, name: v.string(), address: v.string() })),
});

const RECORD = v.pipe(
  v.string(),
  // A record may come from another machine, and is printed on a terminal.
  v.parseJson({
    reviver: (_, value) => (typeof value === "string" ? escapeControls(value) : value),
  }),
  v.object({
    time,
    ringId: v.object({ representative: number, sequence: number }),
    members: IDS,
    reason: MEMBERSHIP_REASON,
    nodelist: v.exactOptional(NODELIST),
    quarantines: v.exactOptional(v.array(QUARANTINE)),
    observations: v.exactOptional(OBSERVATIONS),
  }),
);

/** Parses a line of the membership history. Returns null if it is damaged, or from an incompatible version. */
export function parseMembershipRecord(line: string): MembershipRecord | null {
  const { success, output } = v.safeParse(RECORD, line);
  return success ? output : null;
}

/** Gives each record of a history the nodelist that applies to it, if that is known. */
export function withNodelists(records: readonly MembershipRecord[]): MembershipRecord[] {
  let nodelist: RecordedNodelist | undefined;
  return records.map((record) => {
    nodelist = record.nodelist ?? nodelist;
    return nodelist === undefined ? record : { ...record, nodelist };
  });
}
