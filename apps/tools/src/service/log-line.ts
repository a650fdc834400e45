/** Selects the entries that `corosync-service log` prints, and formats them. */
import {
  argumentOf,
  CONSUMER_OPERATION,
  deserialize,
  type LoggedEntry,
  operationOf,
} from "@corosync/service/internal";
import { escapeControls } from "@corosync/support";
import { isoTime } from "./administer.ts";
import { valueLine, writeValue } from "./values/write-value.ts";

/** A command that has not run, and has one of these replies, has got the stored reply of its idempotency key. */
const STORED_REPLY = /^not run: (result|thrown|unsendable)$/;

export interface LogFilter {
  readonly all: boolean;
  readonly failed: boolean;
  readonly command?: readonly string[];
  /** A caller, or the id of a node. */
  readonly caller?: string;
  /** In ms since 1970. */
  readonly since?: number;
  readonly before?: number;
}

type Outcome =
  | { readonly type: "ok"; readonly result?: unknown }
  | { readonly type: "repeated" }
  | { readonly type: "thrown" | "refused"; readonly message: string };

export function isSelected(entry: LoggedEntry, filter: LogFilter): boolean {
  const { text, caller, timers = [], timeMs } = entry;
  const name = text === undefined ? null : operationOf(text);
  const hasRunCode =
    (name !== null && name !== CONSUMER_OPERATION) || timers.length > 0 || entry.changesState !== false;
  return (
    (filter.command?.some((one) => one === name || timers.includes(one)) ?? (filter.all || hasRunCode)) &&
    (filter.caller === undefined || `${caller}.`.startsWith(`${filter.caller}.`)) &&
    timeMs >= (filter.since ?? timeMs) &&
    (filter.before === undefined || timeMs < filter.before) &&
    (!filter.failed || "message" in (outcomeOf(entry) ?? {}))
  );
}

export function jsonLineOf(entry: LoggedEntry): string {
  const { position, type, caller, text, key, timers, changesState } = entry;
  const outcome = outcomeOf(entry);
  const line = {
    position,
    time: isoTime(entry.timeMs),
    type,
    ...(caller !== undefined && { caller }),
    ...(text !== undefined && { command: operationOf(text), ...argumentIn(text) }),
    ...(key !== undefined && { key }),
    ...(outcome !== null && { outcome }),
    ...(timers !== undefined && { timers }),
    ...(changesState !== null && { changesState }),
  };
  return [...writeValue(line, "json")].join("");
}

export function textLineOf(entry: LoggedEntry): string {
  const { position, type, caller = "-", text, key, timers } = entry;
  const outcome = outcomeOf(entry);
  const notes = [
    ...(key === undefined ? [] : [`key ${valueLine(key)}`]),
    ...(timers === undefined ? [] : [`timers ran ${timers.join(", ")}`]),
    ...(text === undefined && entry.changesState ? ["state changed"] : []),
  ];
  const action = text === undefined ? `[${type}]` : callText(text);
  const ending = `${outcome === null ? "" : ` -> ${outcomeText(outcome)}`}${notes.length === 0 ? "" : `  (${notes.join("; ")})`}`;
  return `${escapeControls(`${position}  ${isoTime(entry.timeMs)}  ${caller}  ${action}${ending}`)}\n`;
}

function callText(text: string): string {
  const { argument } = argumentIn(text);
  return `${operationOf(text)}(${argument === undefined ? "" : valueLine(argument)})`;
}

function outcomeText(outcome: Outcome): string {
  if ("message" in outcome) return `${outcome.type} ${valueLine(outcome.message)}`;
  return "result" in outcome ? `ok ${valueLine(outcome.result)}` : outcome.type;
}

/** An argument that this release cannot read is shown as the journal's text. */
function argumentIn(text: string): { argument?: unknown } {
  const { value } = parsed(argumentOf(text)) ?? { value: argumentOf(text) };
  return value === undefined ? {} : { argument: value };
}

/** Parses the text of `summaryOf`. The journal omits a large result, and cuts off a long one. */
function outcomeOf({ outcome }: LoggedEntry): Outcome | null {
  if (outcome === undefined) return null;
  if (STORED_REPLY.test(outcome)) return { type: "repeated" };
  if (outcome.startsWith("not run: ")) return { type: "refused", message: outcome.slice("not run: ".length) };
  if (outcome.startsWith("thrown ")) return { type: "thrown", message: argumentOf(outcome) };
  const result = outcome.startsWith("result ") ? parsed(argumentOf(outcome)) : null;
  return result === null ? { type: "ok" } : { type: "ok", result: result.value };
}

function parsed(serialized: string): { value: unknown } | null {
  try {
    return { value: deserialize(serialized) };
  } catch {
    return null;
  }
}
