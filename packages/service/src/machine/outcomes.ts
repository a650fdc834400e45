/** Turns what a service's functions return, throw and emit into the effects that the ring's thread receives. */
import type { TypedEvent } from "@corosync/engine/internal";
import { RESERVED_EVENT_TYPES } from "../definition/definition.ts";
import { describeThrown, MAX_BYTES, type Reply, type ThrownError, withStack } from "../protocol/requests.ts";
import type { Effects } from "../protocol/tasks.ts";
import { serialize } from "../values/state-slices.ts";

/** JavaScript throws these for mistakes in the code. A service refuses a call with an error of any other class. */
const BUGS: readonly unknown[] = [TypeError, ReferenceError, SyntaxError, RangeError];
/** The limit on an error's serialized `data`. */
const DATA_CHARACTERS_MAX = 64 * 1024;

export interface Thrown {
  readonly error: ThrownError;
  readonly isBug: boolean;
}

export type Outcome = { readonly result: unknown } | Thrown | Reply;

/**
 * Serializes a result or event, and throws a RangeError if the text is clearly too long, so that a huge text never
 * reaches the ring's thread. That thread checks the exact limit, which is in bytes.
 */
function serializeBounded(value: unknown): string {
  const text = serialize(value);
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
    const data = serialize(thrown.data);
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

export function replyOf(outcome: Outcome, hasStack = true): Reply {
  if ("kind" in outcome) return outcome;
  if ("error" in outcome)
    return {
      kind: "thrown",
      text: serialize(hasStack ? outcome.error : { ...outcome.error, stack: undefined }),
    };
  try {
    return { kind: "result", text: serializeBounded(outcome.result) };
  } catch (error) {
    return {
      kind: "unsendable",
      text: `The call has run, but its result cannot be sent. ${describeThrown(error).message}`,
    };
  }
}

/**
 * Serializes an event, and adds it to `effects`. An event that cannot be sent is noted in `effects.lostEvent`.
 *
 * @throws TypeError if the event has one of the library's types
 */
export function emit(effects: Effects, event: TypedEvent): void {
  if ((RESERVED_EVENT_TYPES as readonly string[]).includes(event?.type))
    throw new TypeError(`The event type "${event.type}" is reserved for the library. Choose another type.`);
  try {
    if (typeof event?.type !== "string")
      throw new TypeError("An event must be an object whose type is a string.");
    effects.events ??= [];
    effects.events.push(serializeBounded(event));
  } catch (error) {
    effects.lostEvent = describeThrown(error).message;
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
