import type { LogLevel } from "@corosync/support";
import type { QuarantineEvent } from "@corosync/virtual-synchrony";
import type { Join } from "../../wire/join.ts";
import type { Report } from "../../wire/merge-detect.ts";
import type { StabilityProbe } from "../../wire/stability-probe.ts";
import type { Separation } from "./quarantine.ts";

/**
 * The timers that the ring runs on behalf of the membership policy. `hello` paces the announcements of which nodes are
 * kept out (spec totem 6.7). `stability` detects a stalled ring and paces the stability probes (spec totem 6.8).
 */
export type PolicyTimer = "hello" | "stability";

/** Something that the policy asks the ring to do. The ring carries out a list of actions in order. */
export type Action =
  /**
   * Drop the ring packets of the nodes in `separations`, and stop counting their joins towards consensus. The map
   * replaces the previous set of ignored nodes.
   */
  | { readonly type: "ignore"; readonly separations: ReadonlyMap<number, Separation> }
  /** Enter GATHER, because a candidate has to be excluded. This action is always the last in its list. */
  | { readonly type: "enterGather" }
  /** Multicast a hello, which is a merge detect message that carries this report on the paths to other nodes. */
  | { readonly type: "sendHello"; readonly report: Report }
  /** Send a join to one node outside the ring, without entering GATHER. */
  | { readonly type: "sendJoin"; readonly to: number; readonly join: Join }
  /**
   * Send a stability probe, or the answer to a probe. If `to` is "all", the packet is multicast to every node of the
   * node list in the same way as an ordinary message.
   */
  | {
      readonly type: "sendProbe";
      readonly to: readonly number[] | "all";
      readonly probe: StabilityProbe;
      /** The minimum length of the packet, in bytes. A shorter packet is padded to this length. */
      readonly paddedBytes: number;
    }
  /** Call the policy's `timerExpired` at the time `atMs`. This replaces any earlier request for the same timer. */
  | { readonly type: "setTimer"; readonly timer: PolicyTimer; readonly atMs: number }
  | { readonly type: "log"; readonly level: LogLevel; readonly text: string }
  /** Notify the application that a quarantine has begun or ended. */
  | { readonly type: "reportQuarantine"; readonly event: QuarantineEvent };
