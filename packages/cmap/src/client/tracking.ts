import { type ByteSpan, CodecError } from "@corosync/codec";
import {
  abortable,
  ask,
  encodeRequest,
  type ServiceConnector,
  type Subscription,
  type SubscriptionEvent,
  subscribe,
} from "@corosync/engine";
import { withAdvice } from "@corosync/engine/internal";
import type { ClientConnection } from "@corosync/ipc";
import { BOOLEAN, checkOptions, expecting, type OptionSchemas, SIGNAL } from "@corosync/support";
import { decodeNotification } from "../protocol/events.ts";
import { MAX_TRACKERS } from "../protocol/map-bounds.ts";
import { EVENT_ID, REQUEST_ID, TRACK } from "../protocol/message-ids.ts";
import { trackAddRequest } from "../protocol/requests.ts";
import { type CmapValue, cmapValue } from "./cmap-value.ts";
import { type CmapMapName, keyText, selectMap } from "./map-access.ts";

interface ChangeOf<T extends string> {
  readonly type: T;
  readonly key: string;
  /** The new value; null when the key is deleted. */
  readonly value: CmapValue | null;
  /** The previous value, or null if the key is new or is one of the daemon's own counters. */
  readonly previous: CmapValue | null;
}

/** A change of a tracked key. */
export type CmapChange = ChangeOf<"add"> | ChangeOf<"modify"> | ChangeOf<"delete">;

/** Options of `track`. */
export interface CmapTrackOptions {
  /**
   * If true, all keys that begin with one of the given strings are tracked, and "" matches every key. Defaults to
   * false.
   */
  readonly prefix?: boolean;
  /** The kinds of change to report. Defaults to `add`, `modify` and `delete`. */
  readonly events?: readonly CmapChange["type"][];
  readonly signal?: AbortSignal;
}

/**
 * A subscription that yields the changes of tracked keys in the order in which they happen. It also reports when the
 * connection to the daemon is lost and restored.
 */
export type CmapTracking = Subscription<SubscriptionEvent<CmapChange>>;

const OPTIONS: OptionSchemas<CmapTrackOptions> = {
  prefix: BOOLEAN,
  events: expecting(
    'a list of "add", "modify" and "delete"',
    (value) => Array.isArray(value) && value.every((name) => [...EVENT_NAMES.values()].includes(name)),
  ),
  signal: SIGNAL,
};

const EVENT_NAMES = new Map<number, CmapChange["type"]>([
  [TRACK.add, "add"],
  [TRACK.modify, "modify"],
  [TRACK.delete, "delete"],
]);

/** The approximate size of a change in bytes, without its values. */
const CHANGE_BYTES = 256;

/** Tracks keys of a map on one connection. @throws CsError CS_ERR_NOT_SUPPORTED if the map lacks such tracking */
export function trackKeys(
  connector: ServiceConnector,
  map: CmapMapName,
  keys: readonly string[],
  options: CmapTrackOptions,
): Promise<CmapTracking> {
  checkOptions(options, OPTIONS);
  const { prefix = false, events = ["add", "modify", "delete"], signal } = options;
  const type = events.reduce((bits, event) => bits | TRACK[event], prefix ? TRACK.prefix : 0);
  const requests = keys.map((key, index) =>
    encodeRequest(REQUEST_ID.trackAdd, trackAddRequest, {
      key: key === "" ? null : keyText(key, "cmap track_add"),
      type,
      cookie: BigInt(index),
    }),
  );
  return subscribe<CmapChange>(connector, {
    start: (connection, starting) => start(connection, map, requests, starting),
    decode: decodeChange,
    sizeOf: (event) =>
      "key" in event
        ? CHANGE_BYTES + (event.value?.bytes.length ?? 0) + (event.previous?.bytes.length ?? 0)
        : 0,
    ...(signal === undefined ? {} : { signal }),
  });
}

async function start(
  connection: ClientConnection,
  map: CmapMapName,
  requests: readonly Uint8Array[],
  signal: AbortSignal,
): Promise<void> {
  await selectMap(connection, map, signal);
  const operation = "cmap track_add";
  const advice = `The call tracks ${requests.length} keys, but the limit is ${MAX_TRACKERS}. Track a prefix of the keys instead.`;
  const added = Promise.all(requests.map((request) => ask(connection, request, operation)));
  await abortable(added, signal).catch(withAdvice(operation, { CS_ERR_NO_RESOURCES: advice }));
}

function decodeChange(event: ByteSpan): CmapChange | null {
  if (event.i32(0) !== EVENT_ID.notify) return null;
  const { key, event: number, newValue, oldValue } = decodeNotification(event.subarray());
  const type = EVENT_NAMES.get(number);
  if (type === undefined) throw new CodecError("cmap notify", "event", `unknown event ${number}`);
  const value = (found: typeof newValue) => (found === null ? null : cmapValue(found, "cmap notify"));
  return { type, key, value: value(newValue), previous: value(oldValue) };
}
