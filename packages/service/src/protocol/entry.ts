import type { Caller } from "../definition/definition.ts";
import type { Member } from "./caller.ts";
import type { Culprit } from "./messages.ts";
import type { RequestOptions } from "./requests.ts";

/** The facts about a round that the state machine needs in order to run the service's code. */
export interface RoundView {
  readonly epochId: string;
  readonly members: readonly Member[];
  /** The names of the operations that all nodes have. Only these operations may run; see `ServiceOutline`. */
  readonly operations: readonly string[];
}

/**
 * A task that may change the state. All members of a round apply the same entries in the same order. `nowMs` is the
 * agreed time that the entry proposes. The entry's random values derive from `seed`, which only the entries of format 4
 * lack.
 */
export type Entry = { readonly nowMs: number; readonly seed?: string } & (
  | { readonly type: "start"; readonly view: RoundView; readonly culprits: readonly Culprit[] }
  | CommandEntry
  | { readonly type: "callerLeft"; readonly caller: Caller }
  | { readonly type: "tick" }
);

export interface CommandEntry extends Omit<RequestOptions, "local"> {
  readonly type: "command";
  readonly text: string;
  readonly caller: Caller;
  readonly needsReply: boolean;
}
