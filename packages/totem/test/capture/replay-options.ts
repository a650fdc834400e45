import type { TotemSettings } from "../../src/index.ts";
import type { LeftOut } from "./comparison.ts";

/** How the part of a node in a capture is replayed. */
export interface ReplayOptions {
  readonly node: number;
  /** The part of the capture that is replayed, in its milliseconds; all of it if undefined. */
  readonly fromMs?: number;
  readonly toMs?: number;
  /** The node's idle ring at the start of the replay; undefined if the node starts during the replay. */
  readonly ring?: {
    readonly sequence: number;
    readonly members: readonly number[];
    readonly messages: number;
  };
  /** When the token last arrived before the replay. The idle ring's timers run from then. */
  readonly lastVisitMs?: number;
  /** When the node lost the token before the replay, and the nodes whose joins it has heard since. */
  readonly gatherSinceMs?: number;
  readonly heard?: readonly number[];
  /** Nodes that are cut off; the capture shows their packets all the same. */
  readonly cut?: readonly number[];
  /** The time from which the process, about to leave, no longer reads its socket. */
  readonly dropFromMs?: number;
  /** token.seq of the last visits before the replay, which follow the idle period at `ring.messages`. */
  readonly recent?: readonly number[];
  /** Messages from before the replay that the node has not received. */
  readonly missing?: readonly number[];
  readonly settings?: TotemSettings;
  readonly leftOut?: LeftOut;
}
