/**
 * The events that a service keeps for its named consumers. The log is a part of the replicated state, so an event is as
 * durable as the command that has emitted it.
 *
 * The events are numbered. A restore takes numbers back, so an event's id also has the id of the round in which the event
 * was emitted. Subscribers name events only by their ids, and an id that the log does not have is ignored.
 *
 * Example: a subscriber has received event 120 when a backup with 100 events is restored. Its acknowledgement of event
 * 120 does not cover the new events 101 to 120, because their ids differ.
 */
import type { ConsumerStatus } from "@corosync/engine";
import type { Caller } from "../../definition/definition.ts";
import { nodeOfCaller } from "../../protocol/caller.ts";
import { BACKLOG_BYTES_MAX, type Gap, parseEvent, type Reading } from "../../protocol/consumer-requests.ts";
import { eventBytesOf } from "../../protocol/requests.ts";

/** The limit of a reading with several events. Even with three bytes for each character, such a reading fits into a reply. */
const READING_BYTES_MAX = 256 * 1024;

interface Consumer {
  /** The number of the last event that the consumer has acknowledged or missed. */
  position: number;
  /** The size of the events after `position`. */
  bytes: number;
  /** The subscriber that has the consumer's events. */
  holder: Caller | null;
  gap: Gap | null;
}

export interface EventLog {
  /** The results of `formatEvent`, by their consecutive numbers. */
  readonly events: Map<number, string>;
  /** The number of the last event. It outlasts the consumers, so that no id is used twice within a round. */
  last: number;
  readonly consumers: Map<string, Consumer>;
}

/** A step of an entry's record; see changes/entry-record.ts. */
export type LogChange =
  | [verb: "event", kept: string]
  | [verb: "holder", consumer: string, holder: Caller | null]
  | [verb: "acknowledged", consumer: string, number: number]
  | [verb: "removed", consumer: string];

/** Applies a change, and returns the log. The change `holder` creates a consumer that does not exist. */
export function changeLog(existing: EventLog | undefined, change: LogChange): EventLog {
  const log: EventLog = existing ?? { events: new Map(), last: 0, consumers: new Map() };
  if (change[0] === "event") append(log, change[1]);
  else if (change[0] === "removed") log.consumers.delete(change[1]);
  else {
    const consumer = log.consumers.getOrInsert(change[1], {
      position: log.last,
      bytes: 0,
      holder: null,
      gap: null,
    });
    if (change[0] === "holder") consumer.holder = change[2];
    else {
      while (consumer.position < change[2]) pass(log, consumer);
      consumer.gap = null;
    }
  }
  let needed = log.last + 1;
  for (const { position } of log.consumers.values()) needed = Math.min(needed, position + 1);
  for (let first = log.last + 1 - log.events.size; first < needed; first++) log.events.delete(first);
  return log;
}

function append(log: EventLog, kept: string): void {
  log.events.set(++log.last, kept);
  for (const consumer of log.consumers.values()) {
    consumer.bytes += eventBytesOf(kept);
    while (consumer.bytes > BACKLOG_BYTES_MAX) {
      const { timeMs } = parseEvent(pass(log, consumer));
      const { count = 0, fromMs = timeMs } = consumer.gap ?? {};
      consumer.gap = { count: count + 1, fromMs, toMs: timeMs };
    }
  }
}

/** Moves a consumer past its next event, and returns that event. */
function pass({ events }: EventLog, consumer: Consumer): string {
  const kept = events.get(++consumer.position)!;
  consumer.bytes -= eventBytesOf(kept);
  return kept;
}

export function nextEventId({ last }: EventLog, epochId: string): string {
  return `${epochId}.${last + 1}`;
}

/** Returns the number of an event if the consumer still needs that event, and otherwise null. */
export function pendingNumberOf(log: EventLog | undefined, name: string, id: string): number | null {
  const number = Number(id.slice(id.lastIndexOf(".") + 1));
  const isPending = number > (log?.consumers.get(name)?.position ?? Number.POSITIVE_INFINITY);
  return isPending && log!.events.get(number)?.startsWith(`${id} `) ? number : null;
}

/** Returns the events after `afterId`. If the consumer does not need that event, returns the first events that it needs. */
export function readEvents(
  log: EventLog | undefined,
  name: string,
  caller: Caller,
  afterId: string | null,
): Reading {
  const consumer = log?.consumers.get(name);
  if (log === undefined || consumer === undefined) return { holder: "missing", events: [] };
  if (consumer.holder !== caller)
    return { holder: consumer.holder === null ? "nobody" : "other", events: [] };
  const after = afterId === null ? null : pendingNumberOf(log, name, afterId);
  const events: string[] = [];
  let number = (after ?? consumer.position) + 1;
  for (let bytes = 0; number <= log.last; number++) {
    const kept = log.events.get(number)!;
    bytes += eventBytesOf(kept);
    if (bytes > READING_BYTES_MAX && events.length > 0) break;
    events.push(kept);
  }
  const gap = after === null ? (consumer.gap ?? undefined) : undefined;
  return { holder: "caller", gap, ...(number <= log.last && { hasMore: true }), events };
}

/** Returns the name and the subscriber of each consumer that has one. */
export function holdersOf(log: EventLog | undefined): [consumer: string, holder: Caller][] {
  return [...(log?.consumers ?? [])].flatMap(([name, { holder }]) =>
    holder === null ? [] : [[name, holder]],
  );
}

export function statusOf(log: EventLog | undefined): ConsumerStatus[] {
  if (log === undefined) return [];
  return [...log.consumers].map(([name, { position, bytes, holder, gap }]) => ({
    name,
    nodeId: holder === null ? null : nodeOfCaller(holder),
    events: log.last - position,
    bytes,
    limitBytes: BACKLOG_BYTES_MAX,
    oldestMs: position === log.last ? null : parseEvent(log.events.get(position + 1)!).timeMs,
    missed: gap?.count ?? 0,
  }));
}

/** Returns a copy for a capture. The copy shares `events` with the log. */
export function storedLogOf(log: EventLog): EventLog {
  return { ...log, consumers: new Map(log.consumers.entries().map(([name, each]) => [name, { ...each }])) };
}
