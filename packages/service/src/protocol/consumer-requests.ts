/**
 * The calls with which programs read and acknowledge a consumer's events. They are ordinary commands and queries of an
 * operation that the library provides. See docs/protocol/defined-services.md.
 */
import * as v from "valibot";

/** No service can have a command or query with this name, because the client has a method of that name. */
export const CONSUMER_OPERATION = "subscribe";
/** The text of the `subscribe` request with which a connection asks for signals instead of events. */
export const WANTS_SIGNALS = "consumer";
/** `news` means that a `read` may have a different answer now. */
export type Signal = "news" | "unavailable";

export const CONSUMER_NAME = {
  pattern: /^[\w.:-]{1,64}$/,
  rule: "1 to 64 characters from A-Z a-z 0-9 _ . : -",
};
export const CONSUMERS_MAX = 64;
/** The most that a service keeps for a consumer. An event counts with its serialized length and a fixed overhead. */
export const BACKLOG_BYTES_MAX = 64 * 1024 * 1024;

const consumer = v.pipe(v.string(), v.regex(CONSUMER_NAME.pattern));

export const consumerCommandSchema = v.variant("type", [
  // Creates the consumer if it is missing, and gives its events to the caller if nobody has them. The result is the caller id.
  v.object({ type: v.literal("join"), consumer }),
  // Acknowledges the event with this id, and all earlier ones.
  v.object({ type: v.literal("acknowledge"), consumer, id: v.string() }),
  // Removes the consumer unless it has a subscriber. The result is true if the consumer is gone.
  v.object({ type: v.literal("remove"), consumer }),
]);

export const consumerQuerySchema = v.variant("type", [
  // The result is a `Reading`. `afterId` is the id of the last event that the subscriber has.
  v.object({ type: v.literal("read"), consumer, caller: v.string(), afterId: v.nullable(v.string()) }),
  // The result is the status of each consumer.
  v.object({ type: v.literal("list") }),
]);

export type ConsumerCommand = v.InferOutput<typeof consumerCommandSchema>;
export type ConsumerQuery = v.InferOutput<typeof consumerQuerySchema>;

/** The events that the service has dropped since a consumer's last acknowledgement, and the times of the first and the last. */
export interface Gap {
  readonly count: number;
  readonly fromMs: number;
  readonly toMs: number;
}

export interface Reading {
  /** Who has the consumer's events. `missing` means that the consumer does not exist. */
  readonly holder: "caller" | "other" | "nobody" | "missing";
  readonly gap?: Gap | undefined;
  /** Set if the log has further events, of which no signal may tell. */
  readonly hasMore?: true;
  /** The results of `formatEvent`. */
  readonly events: readonly string[];
}

export interface KeptEvent {
  readonly id: string;
  /** The agreed time at which the event was emitted. */
  readonly timeMs: number;
  /** The serialized event, or an empty text if the event cannot be sent. */
  readonly text: string;
}

export function formatEvent({ id, timeMs, text }: KeptEvent): string {
  return `${id} ${timeMs} ${text}`;
}

export function parseEvent(kept: string): KeptEvent {
  const [id = "", time = ""] = kept.split(" ", 2);
  return { id, timeMs: Number(time), text: kept.slice(id.length + time.length + 2) };
}

/** No serialized value has this character. Serializing the events a second time could double their length. */
const SEPARATOR = "\0";

export function formatReading({ events, ...head }: Reading): string {
  return [JSON.stringify(head), ...events].join(SEPARATOR);
}

export function parseReading(text: string): Reading {
  const [head, ...events] = text.split(SEPARATOR);
  return { ...JSON.parse(head!), events };
}
