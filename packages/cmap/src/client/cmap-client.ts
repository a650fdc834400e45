import type { Struct } from "@corosync/codec";
import { abortable, ask, CsError, encodeRequest, type ServiceConnector } from "@corosync/engine";
import { type ErrorAdvice, responseError, withAdvice } from "@corosync/engine/internal";
import { MAX_VALUE_BYTES } from "@corosync/icmap/internal";
import type { ClientConnection } from "@corosync/ipc";
import { csErrorCode } from "@corosync/ipc/internal";
import { signalOf } from "@corosync/support";
import { MAP_BOUNDS } from "../protocol/map-bounds.ts";
import { KEY_MAX_BYTES } from "../protocol/mar-name.ts";
import { REQUEST_ID } from "../protocol/message-ids.ts";
import { adjustRequest, deleteRequest, encodeSetRequest, getRequest } from "../protocol/requests.ts";
import { decodeValue, getResponse } from "../protocol/responses.ts";
import { type CmapInput, type CmapType, type CmapValue, cmapValue, inputValue } from "./cmap-value.ts";
import { type CmapKey, iterateKeys } from "./key-iteration.ts";
import { type CmapMapName, keyText, MapAccess } from "./map-access.ts";
import { type CmapTracking, type CmapTrackOptions, trackKeys } from "./tracking.ts";

/** A buffer size that fits most values, so that one request is enough. The response then has 256 bytes. */
const USUAL_VALUE_BYTES = 216;
/** The answer to a get when the value is longer than the client had room for. */
const INVALID_PARAM = csErrorCode("CS_ERR_INVALID_PARAM");
/** The rules behind the errors that the daemon reports only by their codes. */
const SET_ADVICE: ErrorAdvice = {
  CS_ERR_NAME_TOO_LONG: `A key must have 3 to ${KEY_MAX_BYTES} characters from a-z A-Z 0-9 . _ / : -`,
  CS_ERR_NO_RESOURCES: `The map is at its limit of ${MAP_BOUNDS.keys} keys or ${MAP_BOUNDS.bytes} bytes. Delete keys that are not needed.`,
};

/** Options of `keys` and `entries`. */
export interface CmapListOptions {
  readonly signal?: AbortSignal;
}

/**
 * The client for the configuration map (cmap) of the node that this program is connected to, available as
 * `cluster.cmap`. The map holds the node's settings and runtime state as typed keys.
 *
 * Key names have 3 to 255 ASCII characters. A call that fails throws a `CsError` with Corosync's error code.
 *
 * @example
 * ```ts
 * import { connect } from "@corosync/client";
 *
 * const cluster = await connect();
 * await cluster.cmap.set("example.limit", "u32", 10);
 * await cluster.cmap.increment("example.limit");
 * console.log((await cluster.cmap.get("example.limit")).value); // 11
 * await cluster.close();
 * ```
 */
export class CmapClient {
  readonly #connector: ServiceConnector;
  readonly #map: CmapMapName;
  readonly #access: MapAccess;

  /** @param map the map to use: `icmap` (the default) for the configuration map, or `stats` for the statistics */
  constructor(connector: ServiceConnector, map: CmapMapName = "icmap") {
    this.#connector = connector;
    this.#map = map;
    this.#access = new MapAccess(connector, map);
  }

  /**
   * Returns the value of a key, with its type.
   *
   * @throws CsError CS_ERR_NOT_EXIST if the key does not exist
   */
  async get(key: string, signal?: AbortSignal): Promise<CmapValue> {
    const connection = await this.#access.connection(signal);
    const operation = "cmap get";
    for (let bufferLength = USUAL_VALUE_BYTES; ;) {
      const response = await abortable(
        connection.request(encodeKey(REQUEST_ID.get, getRequest, { key, bufferLength }, operation)),
        signal,
      );
      const isShort = bufferLength > 0 && responseError(response) === INVALID_PARAM;
      if (!isShort) return cmapValue(decodeValue(response, operation), operation);
      // A large buffer saves the request for the length, except for the longest string, which also has a NUL.
      bufferLength =
        bufferLength < MAX_VALUE_BYTES ? MAX_VALUE_BYTES : await this.#length(connection, key, signal);
    }
  }

  /** Returns the value of a key with its type, or undefined if the key does not exist. */
  async find(key: string, signal?: AbortSignal): Promise<CmapValue | undefined> {
    try {
      return await this.get(key, signal);
    } catch (error) {
      if (error instanceof CsError && error.code === "CS_ERR_NOT_EXIST") return undefined;
      throw error;
    }
  }

  /**
   * Creates a key or replaces its value, even if the old value has another type. Text is stored as UTF-8.
   *
   * @throws RangeError if `value` does not fit `type`
   * @throws TypeError if the text has a lone surrogate
   * @throws CsError CS_ERR_ACCESS for a key that only the daemon may change, CS_ERR_NAME_TOO_LONG for a key name that
   *   is not allowed, or CS_ERR_INVALID_PARAM for text with a NUL and for a value of more than 16 KiB
   */
  async set<T extends CmapType>(
    key: string,
    type: T,
    value: CmapInput<T>,
    signal?: AbortSignal,
  ): Promise<void> {
    const request = encodeSetRequest(keyText(key, "cmap set"), inputValue(type, value));
    await ask(await this.#access.connection(signal), request, "cmap set", signal).catch(
      withAdvice("cmap set", SET_ADVICE),
    );
  }

  /**
   * Deletes a key.
   *
   * @throws CsError CS_ERR_NOT_EXIST if the key does not exist, or CS_ERR_ACCESS if only the daemon may change the key
   */
  async delete(key: string, signal?: AbortSignal): Promise<void> {
    const request = encodeKey(REQUEST_ID.delete, deleteRequest, { key }, "cmap delete");
    await ask(await this.#access.connection(signal), request, "cmap delete", signal);
  }

  /**
   * Atomically adds `step` to the integer value of a key, so that concurrent changes are not lost. The value wraps
   * around on overflow.
   *
   * @throws CsError CS_ERR_NOT_EXIST if the key does not exist, CS_ERR_INVALID_PARAM if its value is not an integer, or
   *   CS_ERR_ACCESS if only the daemon may change the key
   */
  async adjust(key: string, step: number, signal?: AbortSignal): Promise<void> {
    const request = encodeKey(REQUEST_ID.adjust, adjustRequest, { key, step }, "cmap adjust");
    await ask(await this.#access.connection(signal), request, "cmap adjust", signal);
  }

  /** Atomically adds 1 to the integer value of a key. Throws the same errors as `adjust`. */
  increment(key: string, signal?: AbortSignal): Promise<void> {
    return this.adjust(key, 1, signal);
  }

  /** Atomically subtracts 1 from the integer value of a key. Throws the same errors as `adjust`. */
  decrement(key: string, signal?: AbortSignal): Promise<void> {
    return this.adjust(key, -1, signal);
  }

  /** Yields all keys that begin with `prefix`, sorted bytewise by name. By default, all keys of the map are yielded. */
  async *keys(prefix = "", options: CmapListOptions = {}): AsyncGenerator<CmapKey, void, undefined> {
    const connection = await this.#access.connection(signalOf(options));
    for await (const batch of iterateKeys(connection, prefix, options.signal)) yield* batch;
  }

  /** Yields a `[key, value]` pair for each key that begins with `prefix`, sorted bytewise by name. */
  async *entries(
    prefix = "",
    options: CmapListOptions = {},
  ): AsyncGenerator<readonly [key: string, value: CmapValue], void, undefined> {
    const connection = await this.#access.connection(signalOf(options));
    for await (const batch of iterateKeys(connection, prefix, options.signal)) {
      const values = await Promise.all(batch.map(({ key }) => this.find(key, options.signal)));
      // A key may be gone by the time it is asked for.
      for (const [index, value] of values.entries())
        if (value !== undefined) yield [batch[index]!.key, value];
    }
  }

  /**
   * Subscribes to changes of the given keys. With the option `prefix`, subscribes to changes of all keys that begin
   * with one of the given strings. Resolves when tracking has begun.
   *
   * Tracking resumes after a reconnect, but changes that were made while the client was disconnected are not reported.
   */
  async track(keys: string | readonly string[], options: CmapTrackOptions = {}): Promise<CmapTracking> {
    return await trackKeys(this.#connector, this.#map, typeof keys === "string" ? [keys] : keys, options);
  }

  async #length(connection: ClientConnection, key: string, signal: AbortSignal | undefined): Promise<number> {
    const request = encodeKey(REQUEST_ID.get, getRequest, { key, bufferLength: 0 }, "cmap get");
    return getResponse.decode(await ask(connection, request, "cmap get", signal)).length;
  }
}

function encodeKey<T extends { readonly key: string }>(
  id: number,
  layout: Struct<T>,
  fields: T,
  operation: string,
): Uint8Array {
  return encodeRequest(id, layout, { ...fields, key: keyText(fields.key, operation) });
}
