/** Turns what a service's functions return, throw and emit into the effects that the ring's thread receives. */
import type { TypedEvent } from "../client/listeners.ts";
import { describeThrown, describeWithStack, MAX_BYTES, type Reply } from "./protocol.ts";
import { serialize } from "./state-slices.ts";
import type { Effects } from "./tasks.ts";

export type Outcome = { readonly result: unknown } | { readonly thrown: unknown } | Reply;

/**
 * Serializes a result or event, and throws a RangeError if the text is clearly too long, so that a huge text never
 * reaches the ring's thread. That thread checks the exact limit, which is in bytes.
 */
function serializeBounded(value: unknown): string {
  const text = serialize(value);
  if (text.length > MAX_BYTES) throw new RangeError("The value is larger than 1 MiB when serialized.");
  return text;
}

export function thrownReply(thrown: unknown): Reply {
  return { kind: "thrown", text: serialize(describeThrown(thrown)) };
}

export function replyOf(outcome: Outcome): Reply {
  if ("kind" in outcome) return outcome;
  if ("thrown" in outcome) return thrownReply(outcome.thrown);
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
 * Serializes an event, and adds it to `effects`. An invalid event is noted in `effects.lostEvent` instead of causing an
 * exception, because the command has usually changed the state by then.
 */
export function emit(effects: Effects, event: TypedEvent): void {
  try {
    if (typeof event?.type !== "string")
      throw new TypeError("An event must be an object whose type is a string.");
    effects.events ??= [];
    effects.events.push(serializeBounded(event));
  } catch (error) {
    effects.lostEvent = describeThrown(error).message;
  }
}

export function noteMistake(effects: Effects, subject: string, thrown: unknown): void {
  effects.mistakes ??= [];
  effects.mistakes.push(`${subject} failed: ${describeWithStack(thrown)}`);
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
