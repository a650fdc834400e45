import type { CauseKind, JoinedKind, LeftKind, MembershipReason } from "@corosync/virtual-synchrony";
import * as v from "valibot";

export const IDS = v.array(v.number());

/** Any kind is accepted, because a newer daemon may know more of them. */
export const anyKind = <Kind extends string>() => v.custom<Kind>((value) => typeof value === "string");

function reasonFields<Kind extends string>() {
  return { kind: anyKind<Kind>(), by: IDS, ms: v.number(), text: v.string() };
}

/** The valibot schema of a reason. Clients receive reasons as JSON, since they are rare and meant for people. */
export const MEMBERSHIP_REASON: v.GenericSchema<MembershipReason> = v.object({
  cause: v.object({ ...reasonFields<CauseKind>(), evidence: v.optional(v.array(anyKind<"silent">())) }),
  left: v.array(v.object({ ...reasonFields<LeftKind>(), nodeIds: IDS })),
  joined: v.array(v.object({ ...reasonFields<JoinedKind>(), nodeIds: IDS })),
});
