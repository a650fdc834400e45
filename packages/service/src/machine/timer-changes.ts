import { BOOLEAN, checkOptions } from "@corosync/support";
import type {
  Caller,
  PendingTimer,
  TimerOptions,
  TimerParameters,
  Timers,
} from "../definition/definition.ts";
import { argumentOf, operationOf } from "../protocol/requests.ts";
import { digestOf } from "../values/digest.ts";
import { hashOfPrimitive, hashOfText, mix, mixInAnyOrder } from "../values/hash.ts";
import { deserialize, serialize } from "../values/state-slices.ts";
import type { EntryRecord } from "./changes/entry-record.ts";
import type { Snapshot } from "./snapshot.ts";
import { remainingMs, type Timer } from "./timer-queue.ts";

/** The order of a map's timers may differ between nodes, so the list is sorted. */
export function pendingTimersOf({ timers, nowMs }: Pick<Snapshot, "nowMs" | "timers">): PendingTimer[] {
  return [...timers.byKey.values()]
    .sort((a, b) => (a.key < b.key ? -1 : 1))
    .map((timer) => ({
      key: timer.key,
      remainingMs: Math.max(0, remainingMs(timers, timer, nowMs)),
      command: operationOf(timer.text),
      argument: deserialize(argumentOf(timer.text)),
      caller: timer.caller,
      pauseDuringOutage: timer.pauses === true,
    }));
}

/** Collects the timers that one function sets and cancels, so that a function that throws changes no timer. */
export class TimerChanges {
  /** The object that the function gets. */
  readonly timers: Timers = {
    set: (
      key: string,
      delayMs: number,
      command: string,
      ...[argument, options]: TimerParameters<unknown, string>
    ) => this.#set(key, delayMs, command, argument, options),
    cancel: (key) => this.#cancel(key),
  };
  /** The new timer for each changed key, or null if the key's timer is cancelled. */
  #changes: Map<string, (Timer & { readonly hash: number }) | null> | null = null;

  /** @param canRun returns true if all nodes have a command */
  constructor(
    readonly snapshot: Pick<Snapshot, "nowMs" | "timers">,
    readonly caller: Caller,
    readonly canRun: (command: string) => boolean,
  ) {}

  apply(record: EntryRecord): void {
    let sum = 0;
    for (const [key, timer] of this.#changes ?? []) {
      if (timer?.pauses) record.keep("timer", key, timer.atMs, timer.text, timer.caller, true);
      else if (timer !== null) record.keep("timer", key, timer.atMs, timer.text, timer.caller);
      else if (this.snapshot.timers.byKey.has(key)) record.keep("cancel", key);
      else continue;
      sum = mixInAnyOrder(sum, mix(hashOfText(key), timer?.hash ?? 0));
    }
    record.count(sum);
  }

  #set(key: string, delayMs: number, command: string, argument: unknown, options?: TimerOptions): void {
    if (typeof key !== "string") throw new TypeError("The key of a timer must be a string");
    checkOptions(options, { pauseDuringOutage: BOOLEAN });
    const pauses = options?.pauseDuringOutage === true;
    const nowMs = pauses ? (this.snapshot.timers.servingMs ?? 0) : this.snapshot.nowMs;
    // The delay is at least 1 ms, so that a timer that sets itself again is not due in the same entry.
    const atMs = nowMs + Math.max(1, Math.ceil(delayMs));
    if (!Number.isSafeInteger(atMs))
      throw new RangeError(`The delay of a timer must be finite, but is ${delayMs}`);
    if (!this.canRun(command))
      throw new RangeError(`A timer cannot run "${command}", which is not a command on all nodes`);
    const text = `${command} ${serialize(argument)}`;
    const hash = mix(mix(hashOfText(command), hashOfPrimitive(atMs)), digestOf(argument).hash);
    this.#changes ??= new Map();
    this.#changes.set(key, { key, atMs, text, caller: this.caller, hash, ...(pauses && { pauses }) });
  }

  #cancel(key: string): boolean {
    const changed = this.#changes?.get(key);
    this.#changes ??= new Map();
    this.#changes.set(key, null);
    return changed === undefined ? this.snapshot.timers.byKey.has(key) : changed !== null;
  }
}
