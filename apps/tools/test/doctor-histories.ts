/** Makes membership histories of the cluster of alpha, beta and gamma. */
import type { CauseKind, LeftKind, MembershipObservation, MembershipRecord } from "@corosync/client";
import { evidence } from "./doctor-evidence.ts";

export const DAY_MS = 86_400_000;
export const NIGHT_MS = new Date(Date.now() - DAY_MS).setHours(5, 0, 0, 0);
export const NO_CARRIER = { kind: "noCarrier", link: 0, address: "192.0.2.3", device: "eth0" } as const;

export type Histories = Readonly<Record<number, readonly MembershipRecord[]>>;

export interface Change extends Partial<Record<LeftKind | "joined", number[]>> {
  readonly seen?: MembershipObservation;
  readonly cause?: CauseKind;
  /** The duration in all reasons. */
  readonly ms?: number;
}

const at = (second: number) => new Date(NIGHT_MS + 1000 * second);

/** A ring whose sequence is also its time, in seconds after 05:00 yesterday. */
export function ring(sequence: number, members: number[], change: Change): MembershipRecord {
  const {
    seen,
    joined,
    cause = members.length === 1 && joined ? "started" : "tokenLost",
    ms = 8100,
    ...left
  } = change;
  const time = at(sequence);
  const facts = { by: [], ms, text: "" };
  const reason = {
    cause: { ...facts, kind: cause },
    left: Object.entries(left).map(([kind, nodeIds]) => ({ ...facts, kind: kind as LeftKind, nodeIds })),
    joined: joined ? [{ ...facts, kind: "merged" as const, nodeIds: joined }] : [],
  };
  const ringId = { representative: members[0]!, sequence };
  return { time, ringId, members, reason, ...(seen && { observations: [{ time, ...seen }] }) };
}

export const whole = (sequence: number) => ring(sequence, [1, 2, 3], { joined: [3] });

export const start = (sequence: number, nodeId: number, code: number | null = null) =>
  ring(sequence, [nodeId], { joined: [nodeId], seen: { kind: "previousExit", code } });

/** Adds to a record what its node noted at a later second. */
export function noting(
  record: MembershipRecord,
  second: number,
  seen: MembershipObservation,
): MembershipRecord {
  return { ...record, observations: [...(record.observations ?? []), { time: at(second), ...seen }] };
}

/** Returns records as a clock that is wrong by this much would have dated them. */
export function shifted(records: readonly MembershipRecord[], ms: number): MembershipRecord[] {
  const shift = <T extends { readonly time: Date }>(one: T) => ({
    ...one,
    time: new Date(one.time.getTime() + ms),
  });
  return records.map((one) => ({
    ...shift(one),
    ...(one.observations && { observations: one.observations.map(shift) }),
  }));
}

/** The history of a node that has lost gamma once. */
export const SURVIVOR = [whole(4), ring(8, [1, 2], { silent: [3] }), whole(20)];

export function evidenceOf(histories: Histories) {
  return {
    ...evidence({ nodes: { 1: { name: "alpha" }, 2: { name: "beta" }, 3: { name: "gamma" } } }),
    histories: Object.entries(histories).map(([id, records]) => ({ nodeId: Number(id), records })),
  };
}
