/** Runs the commands and queries of protocol/consumer-requests.ts, and keeps the events that a service emits. */
import * as v from "valibot";
import type { Caller } from "../../definition/definition.ts";
import { utf8LengthOf } from "../../node-library.ts";
import {
  CONSUMERS_MAX,
  type ConsumerCommand,
  consumerCommandSchema,
  consumerQuerySchema,
  formatEvent,
  formatReading,
} from "../../protocol/consumer-requests.ts";
import { invalid } from "../../protocol/invalid-argument.ts";
import { argumentOf, MAX_BYTES, type Reply } from "../../protocol/requests.ts";
import { deserialize } from "../../values/state-slices.ts";
import type { EntryRecord } from "../changes/entry-record.ts";
import { type Outcome, replyOf } from "../outcomes.ts";
import type { Snapshot } from "../snapshot.ts";
import { holdersOf, nextEventId, pendingNumberOf, readEvents, statusOf } from "./event-log.ts";

/** The rest of a reply is reserved for the event's id and time, and for the head of the reading. */
const EVENT_BYTES_MAX = MAX_BYTES - 512;

const MALFORMED: Reply = invalid([{ message: "The request of the consumer is malformed." }]).reply;
const TOO_MANY: Reply = invalid([
  {
    message: `The service already has ${CONSUMERS_MAX} consumers, which is the limit. Remove one with corosync-service consumers.`,
  },
]).reply;

export function runConsumerCommand(
  snapshot: Snapshot,
  record: EntryRecord,
  text: string,
  caller: Caller,
): Outcome {
  const command = parse(consumerCommandSchema, text);
  // Loading the entry registers its caller, but the author's `callerLeft` must not run for a mere subscriber.
  if (!snapshot.callers.has(caller)) record.keep("left", caller);
  return command === null ? MALFORMED : run(snapshot, record, command, caller);
}

function run({ eventLog }: Snapshot, record: EntryRecord, command: ConsumerCommand, caller: Caller): Outcome {
  const { consumer: name } = command;
  const consumer = eventLog?.consumers.get(name);
  switch (command.type) {
    case "join":
      if (consumer === undefined && eventLog?.consumers.size === CONSUMERS_MAX) return TOO_MANY;
      if (!consumer?.holder) record.keep("holder", name, caller);
      return { result: caller };
    case "acknowledge": {
      const number = pendingNumberOf(eventLog, name, command.id);
      if (number !== null) record.keep("acknowledged", name, number);
      return { result: undefined };
    }
    case "remove":
      if (consumer?.holder === null) record.keep("removed", name);
      return { result: !consumer?.holder };
  }
}

export function runConsumerQuery({ eventLog }: Snapshot, text: string): Reply {
  const query = parse(consumerQuerySchema, text);
  if (query === null) return MALFORMED;
  if (query.type === "list") return replyOf({ result: statusOf(eventLog) });
  return {
    kind: "result",
    text: formatReading(readEvents(eventLog, query.consumer, query.caller, query.afterId)),
  };
}

/** Lets other subscribers take over the consumers of those that have gone. */
export function releaseConsumers(
  { eventLog }: Snapshot,
  record: EntryRecord,
  isGone: (holder: Caller) => boolean,
): void {
  for (const [name, holder] of holdersOf(eventLog)) if (isGone(holder)) record.keep("holder", name, null);
}

export function hasConsumers({ eventLog }: Snapshot): boolean {
  return eventLog !== undefined && eventLog.consumers.size > 0;
}

/**
 * Adds an event to the log of a service that has consumers.
 *
 * @param serialized the event, or undefined if it cannot be serialized
 */
export function keepEvent(
  { eventLog }: Snapshot,
  record: EntryRecord,
  { epochId, timeMs }: { readonly epochId: string; readonly timeMs: number },
  serialized = "",
): void {
  const text = utf8LengthOf(serialized) > EVENT_BYTES_MAX ? "" : serialized;
  record.keep("event", formatEvent({ id: nextEventId(eventLog!, epochId), timeMs, text }));
}

function parse<Schema extends v.GenericSchema>(schema: Schema, text: string): v.InferOutput<Schema> | null {
  try {
    return v.parse(schema, deserialize(argumentOf(text)));
  } catch {
    return null;
  }
}
