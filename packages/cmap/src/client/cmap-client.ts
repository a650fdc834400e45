import type { Struct } from "@corosync/codec";
import type { ClientConnection } from "@corosync/ipc";
import { csErrorCode } from "@corosync/ipc/internal";
import { abortable, ask, CsError, encodeRequest, type ServiceConnector } from "@corosync/service";
import { responseError } from "@corosync/service/internal";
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

/** Options of `keys` and `entries`. */
export interface CmapListOptions {
  readonly signal?: AbortSignal;
}

/**
 * The configuration map of the node that this program is connected to. Keys have 3 to 255 ASCII characters. A call that
 * fails throws a `CsError` with Corosync's error code.
 */
export class CmapClient {
  readonly #connector: ServiceConnector;
  readonly #map: CmapMapName;
  readonly #access: MapAccess;

  /** @param map the map to use, by default icmap */
  constructor(connector: ServiceConnector, map: CmapMapName = "icmap") {
    this.#connector = connector;
    this.#map = map;
    this.#access = new MapAccess(connector, map);
  }

  /**
   * Returns the value of a key.
   * @throws CsError CS_ERR_NOT_EXIST
   */
  async get(key: string, signal?: AbortSignal): Promise<CmapValue> {
    const connection = await this.#access.connection(signal);
    const operation = "cmap get";
    for (let bufferLength = USUAL_VALUE_BYTES; ; ) {
      const response = await abortable(
        connection.request(encodeKey(REQUEST_ID.get, getRequest, { key, bufferLength }, operation)),
        signal,
      );
      const isShort = bufferLength > 0 && responseError(response) === INVALID_PARAM;
      if (!isShort) return cmapValue(decodeValue(response, operation), operation);
      bufferLength = await this.#length(connection, key, signal);
    }
  }

  /** Like `get`, but returns undefined when the key does not exist. */
  async find(key: string, signal?: AbortSignal): Promise<CmapValue | undefined> {
    try {
      return await this.get(key, signal);
    } catch (error) {
      if (error instanceof CsError && error.code === "CS_ERR_NOT_EXIST") return undefined;
      throw error;
    }
  }

  /**
   * Stores a value, even if the key holds one of another type. Text is stored as UTF-8.
   * @throws RangeError if the value does not fit the type; CsError CS_ERR_ACCESS for a key that only the daemon may
   *   change, CS_ERR_NAME_TOO_LONG for a name that is not allowed
   */
  async set<T extends CmapType>(
    key: string,
    type: T,
    value: CmapInput<T>,
    signal?: AbortSignal,
  ): Promise<void> {
    const request = encodeSetRequest(keyText(key, "cmap set"), inputValue(type, value));
    await ask(await this.#access.connection(signal), request, "cmap set", signal);
  }

  /** Removes a key. @throws CsError CS_ERR_NOT_EXIST, CS_ERR_ACCESS */
  async delete(key: string, signal?: AbortSignal): Promise<void> {
    const request = encodeKey(REQUEST_ID.delete, deleteRequest, { key }, "cmap delete");
    await ask(await this.#access.connection(signal), request, "cmap delete", signal);
  }

  /**
   * Adds `step` to an integer atomically, so that concurrent changes are not lost. The integer wraps around.
   * @throws CsError CS_ERR_NOT_EXIST, CS_ERR_INVALID_PARAM if the value is not an integer, CS_ERR_ACCESS
   */
  async adjust(key: string, step: number, signal?: AbortSignal): Promise<void> {
    const request = encodeKey(REQUEST_ID.adjust, adjustRequest, { key, step }, "cmap adjust");
    await ask(await this.#access.connection(signal), request, "cmap adjust", signal);
  }

  /** Adds 1 to an integer. */
  increment(key: string, signal?: AbortSignal): Promise<void> {
    return this.adjust(key, 1, signal);
  }

  /** Subtracts 1 from an integer. */
  decrement(key: string, signal?: AbortSignal): Promise<void> {
    return this.adjust(key, -1, signal);
  }

  /** Yields all keys that begin with `prefix`, in the order of their bytes. */
  async *keys(prefix = "", options: CmapListOptions = {}): AsyncGenerator<CmapKey, void, undefined> {
    const connection = await this.#access.connection(options.signal);
    for await (const batch of iterateKeys(connection, prefix, options.signal)) yield* batch;
  }

  /** Yields all keys that begin with `prefix` with their values, in the order of the keys' bytes. */
  async *entries(
    prefix = "",
    options: CmapListOptions = {},
  ): AsyncGenerator<readonly [key: string, value: CmapValue], void, undefined> {
    const connection = await this.#access.connection(options.signal);
    for await (const batch of iterateKeys(connection, prefix, options.signal)) {
      const values = await Promise.all(batch.map(({ key }) => this.find(key, options.signal)));
      // A key may be gone by the time it is asked for.
      for (const [index, value] of values.entries())
        if (value !== undefined) yield [batch[index]!.key, value];
    }
  }

  /**
   * Reports changes of the given keys or, with the option `prefix`, of all keys that begin with them. Resolves when
   * tracking has begun. Tracking resumes after a reconnect, but changes made in between are not reported.
   */
  track(keys: string | readonly string[], options: CmapTrackOptions = {}): Promise<CmapTracking> {
    return trackKeys(this.#connector, this.#map, typeof keys === "string" ? [keys] : keys, options);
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
