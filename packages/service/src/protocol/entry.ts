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
 * monotonic time that the entry proposes. The entry's random values derive from `seed`.
 */
export type Entry = { readonly nowMs: number; readonly seed: string } & (
  | {
      readonly type: "start";
      readonly view: RoundView;
      readonly culprits: readonly Culprit[];
      readonly heldCommands?: readonly string[];
    }
  | CommandEntry
  | { readonly type: "callerLeft"; readonly caller: Caller }
  /** `offsetMs` is set if the agreed time is stepped; see plan/agreed-time.ts. */
  | { readonly type: "tick"; readonly endsHold?: true | undefined; readonly offsetMs?: number }
);

/** Here `firstSentMs` is a monotonic time. */
export interface CommandEntry extends Omit<RequestOptions, "local"> {
  readonly type: "command";
  readonly text: string;
  readonly caller: Caller;
  readonly needsReply: boolean;
}

/** An entry in a journal. Loading it needs `type`, `nowMs`, `caller` and `changes`. Most other fields are for people. */
export interface StoredEntry {
  readonly type: Entry["type"];
  readonly nowMs: number;
  readonly caller?: Caller | undefined;
  /** The name of the command, a space, and the serialized argument. */
  readonly text?: string | undefined;
  readonly key?: string | undefined;
  readonly outcome?: string | undefined;
  /** The commands that due timers have run in this entry, before any command of a caller. */
  readonly timers?: readonly string[] | undefined;
  /** The running checksum after this entry. */
  readonly checksum: number;
  /** The steps of the entry's record, or those steps as compressed JSON; see machine/changes. */
  readonly changes?: readonly unknown[] | string;
}

/** Returns a `StoredEntry` as JSON. @param changes the JSON of its changes, which this thread need not parse */
export function formatEntry(
  entry: Entry,
  {
    outcome,
    changes,
    timerHashes,
  }: {
    readonly outcome?: string;
    readonly changes?: string;
    readonly timerHashes?: readonly (readonly [string, number])[];
  },
  checksum: number,
): string {
  const { type, nowMs, caller, text, key } = entry as Entry & Partial<Omit<CommandEntry, "type">>;
  const timers = timerHashes?.map(([command]) => command);
  const json = JSON.stringify({
    type,
    nowMs,
    caller,
    text,
    key,
    outcome,
    timers,
    checksum,
  } satisfies StoredEntry);
  return changes === undefined ? json : `${json.slice(0, -1)},"changes":${changes}}`;
}
