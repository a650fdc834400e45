/** Turns what a service's functions return, throw and emit into the effects that the ring's thread receives. */
import type { TypedEvent } from "@corosync/engine/internal";
import { RESERVED_EVENT_TYPES } from "../definition/definition.ts";
import { describeThrown, MAX_BYTES, type Reply, type ThrownError, withStack } from "../protocol/requests.ts";
import type { Effects } from "../protocol/tasks.ts";
import { digestOf } from "../values/digest.ts";
import { hashOfPrimitive, hashOfText, mix } from "../values/hash.ts";
import { deserialize, serialize } from "../values/state-slices.ts";

/** JavaScript throws these for mistakes in the code. A service refuses a call with an error of any other class. */
const BUGS: readonly unknown[] = [TypeError, ReferenceError, SyntaxError, RangeError];
/** The limit on an error's serialized `data`. */
const DATA_CHARACTERS_MAX = 64 * 1024;
/** A result with more keys and values than this cannot be sent, so the rest of it need not be hashed. */
const RESULT_ITEMS_MAX = MAX_BYTES / 2;
/** The limits on the result or the error message that the journal shows. */
const SHOWN_ITEMS_MAX = 16;
const SHOWN_CHARACTERS_MAX = 200;
const UNSENDABLE_HASH = hashOfText("unsendable");

export interface Thrown {
  readonly error: ThrownError;
  readonly isBug: boolean;
}

export type Outcome = { readonly result: unknown } | Thrown | Reply;

/**
 * Serializes a result or event, and throws a RangeError if the text is clearly too long, so that a huge text never
 * reaches the ring's thread. That thread checks the exact limit, which is in bytes.
 */
function serializeBounded(value: unknown, name: "result" | "event"): string {
  const text = serialize(value, name);
  if (text.length > MAX_BYTES) throw new RangeError("The value is larger than 1 MiB when serialized.");
  return text;
}

/** Describes what one of the service's functions has thrown. */
export function failureOf(thrown: unknown): Thrown {
  const error = describeThrown(thrown);
  if (!(thrown instanceof Error)) return { error, isBug: false };
  const isBug = BUGS.includes(thrown.constructor);
  try {
    if (!("data" in thrown) || thrown.data === undefined) return { error, isBug };
    const data = serialize(thrown.data, "data");
    if (data.length > DATA_CHARACTERS_MAX) throw new RangeError("It is larger than 64 KiB when serialized.");
    return { error: { ...error, data }, isBug };
  } catch (cause) {
    const message = `${error.message} (The error's data cannot be sent. ${describeThrown(cause).message})`;
    return { error: { ...error, message }, isBug: true };
  }
}

export function unsupported(version: number): Reply {
  const cause = `Not all nodes have this operation: the service is running at version ${version}.`;
  return { kind: "unsupported", text: `${cause} Upgrade all nodes before the programs that call it.` };
}

/** @param shorten returns the part of an error's stack that the reply has */
export function replyOf(outcome: Outcome, shorten = (stack?: string) => stack): Reply {
  if ("kind" in outcome) return outcome;
  if ("error" in outcome)
    return {
      kind: "thrown",
      text: serialize({ ...outcome.error, stack: shorten(outcome.error.stack) }),
    };
  try {
    return { kind: "result", text: serializeBounded(outcome.result, "result") };
  } catch (error) {
    return {
      kind: "unsendable",
      text: `The call has run, but its result cannot be sent. ${describeThrown(error).message}`,
    };
  }
}

/**
 * Returns the hash of a command's outcome, and a short description for the journal. Every member needs these, whether or
 * not it answers the caller. The hash omits an error's message, which may differ between versions of Node.
 */
export function summaryOf(outcome: Outcome): { readonly hash: number; readonly text: string } {
  const summary = (hash: number, text: string) => ({ hash, text: text.slice(0, SHOWN_CHARACTERS_MAX) });
  if ("kind" in outcome) return summary(hashOfText(outcome.kind), `not run: ${outcome.kind}`);
  if ("error" in outcome) {
    const { message, code, data } = outcome.error;
    const hash = mix(hashOfPrimitive(code), data === undefined ? 0 : digestOf(deserialize(data)).hash);
    return summary(mix(hashOfText("thrown"), hash), `thrown ${message}`);
  }
  const { result } = outcome;
  try {
    const { hash, items } = digestOf(result, RESULT_ITEMS_MAX);
    return summary(
      hash,
      result === undefined || items > SHOWN_ITEMS_MAX ? "result" : `result ${serialize(result)}`,
    );
  } catch {
    return summary(UNSENDABLE_HASH, "unsendable");
  }
}

/**
 * Serializes an event, adds it to `effects`, and returns its hash. An event that cannot be sent is noted in
 * `effects.lostEvent`.
 *
 * @throws TypeError if the event has one of the library's types
 */
export function emit(effects: Effects, event: TypedEvent): number {
  if ((RESERVED_EVENT_TYPES as readonly string[]).includes(event?.type))
    throw new TypeError(`The event type "${event.type}" is reserved for the library. Choose another type.`);
  try {
    if (typeof event?.type !== "string")
      throw new TypeError("An event must be an object whose type is a string.");
    effects.events ??= [];
    effects.events.push(serializeBounded(event, "event"));
    return digestOf(event).hash;
  } catch (error) {
    effects.lostEvent = describeThrown(error).message;
    return UNSENDABLE_HASH;
  }
}

export function noteMistake(effects: Effects, subject: string, error: ThrownError): void {
  effects.mistakes ??= [];
  effects.mistakes.push(`${subject} failed: ${withStack(error)}`);
}

/**
 * Returns the result of one of the service's functions unchanged.
 *
 * @throws TypeError if the result is a promise
 */
export function requireSynchronous<T>(result: T): T {
  if (!(result instanceof Promise)) return result;
  result.catch(() => undefined);
  throw new TypeError("The functions of a service must be synchronous, but one returned a promise");
}
