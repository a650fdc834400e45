import type { LogLevel } from "@corosync/support";
import type { QuarantineEvent } from "@corosync/virtual-synchrony";
import type { Join } from "../../wire/join.ts";
import type { Report } from "../../wire/merge-detect.ts";
import type { StabilityProbe } from "../../wire/stability-probe.ts";
import type { Separation } from "./quarantine.ts";

/** The timers that the ring runs on behalf of the policy. */
export type PolicyTimer = "hello" | "stability";

/** Something that the policy asks the ring to do. The ring carries out a list of actions in order. */
export type Action =
  /** Drop the packets of exactly these nodes from now on, and stop counting their joins as agreement. */
  | { readonly type: "ignore"; readonly separations: ReadonlyMap<number, Separation> }
  /** Enter GATHER, because a candidate has to be excluded. This action is always the last in its list. */
  | { readonly type: "enterGather" }
  /** Multicast a merge detect with this report. */
  | { readonly type: "sendHello"; readonly report: Report }
  /** Send a join to one node outside the ring, without entering GATHER. */
  | { readonly type: "sendJoin"; readonly to: number; readonly join: Join }
  /** Send a stability probe or an answer. "all" means every listed node, by the path that messages take. */
  | {
      readonly type: "sendProbe";
      readonly to: readonly number[] | "all";
      readonly probe: StabilityProbe;
      /** The least length of the packet. */
      readonly paddedBytes: number;
    }
  /** Call `timerExpired` at this time. The time replaces any earlier request for the same timer. */
  | { readonly type: "setTimer"; readonly timer: PolicyTimer; readonly atMs: number }
  | { readonly type: "log"; readonly level: LogLevel; readonly text: string }
  /** Notify the application that a quarantine has begun or ended. */
  | { readonly type: "reportQuarantine"; readonly event: QuarantineEvent };
