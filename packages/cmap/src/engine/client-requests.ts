import type { ByteSpan, Struct } from "@corosync/codec";
import { tryDecode } from "@corosync/codec/internal";
import {
  type CsErrorName,
  type RequestHandler,
  requestHeader,
  responseHeader,
  type ServiceHost,
} from "@corosync/engine";
import { answer, answerWith, FORCE_PREFIX, reserveResponse } from "@corosync/engine/internal";
import type { RequestOutcome, ServerConnection } from "@corosync/ipc";
import { MAP_NUMBER, RESPONSE_ID, typeNumber, valueType } from "../protocol/message-ids.ts";
import {
  adjustRequest,
  deleteRequest,
  getRequest,
  handleRequest,
  iterInitRequest,
  setCurrentMapRequest,
  setRequest,
  trackAddRequest,
} from "../protocol/requests.ts";
import { getResponse, handleResponse, iterNextResponse, trackDeleteResponse } from "../protocol/responses.ts";
import { answerServiceStatus } from "../status/service-status.ts";
import type { ClientMap } from "./client-map.ts";
import type { MapConnection } from "./map-connection.ts";

/** Longest buffer that a get may ask for, in bytes: far more than any value has. */
const MAX_BUFFER_BYTES = 65_536;

type PendingAction = (key: string) => Promise<boolean> | null;
type Handle<T> = (connection: MapConnection, fields: T, request: ByteSpan) => void;

/** Handles the requests of clients (spec quorum 4.7). None waits for the ring, even during a synchronization. */
export class ClientRequests {
  readonly #connections: ReadonlyMap<number, MapConnection>;
  readonly #maps: readonly ClientMap[];
  readonly #host: ServiceHost;
  readonly #pendingAction: PendingAction;

  /** @param maps the maps, indexed by map number */
  constructor(
    connections: ReadonlyMap<number, MapConnection>,
    maps: readonly ClientMap[],
    host: ServiceHost,
    pendingAction: PendingAction = () => null,
  ) {
    this.#connections = connections;
    this.#maps = maps;
    this.#host = host;
    this.#pendingAction = pendingAction;
  }

  /** Handlers by request id. */
  handlers(): readonly RequestHandler[] {
    const bare = responseHeader.size;
    const { set, delete: remove, get, adjust, iterInit, iterNext, iterFinalize } = RESPONSE_ID;
    return [
      this.#handler(set, bare, setRequest, (connection, fields, request) =>
        this.#set(connection, fields, request),
      ),
      this.#handler(remove, bare, deleteRequest, (connection, { key }) =>
        answer(connection.server, remove, connection.map.delete(key)),
      ),
      this.#handler(get, getResponse.size, getRequest, (connection, fields) => this.#get(connection, fields)),
      this.#handler(adjust, bare, adjustRequest, (connection, { key, step }) =>
        answer(connection.server, adjust, connection.map.adjust(key, step)),
      ),
      this.#handler(iterInit, handleResponse.size, iterInitRequest, (connection, { prefix }) =>
        answerHandle(connection, iterInit, connection.openIteration(prefix ?? "")),
      ),
      this.#handler(iterNext, iterNextResponse.size, handleRequest, (connection, { handle }) =>
        this.#iterNext(connection, handle),
      ),
      this.#handler(iterFinalize, bare, handleRequest, (connection, { handle }) => {
        const found = connection.iterations.delete(handle);
        answer(connection.server, iterFinalize, found ? null : "CS_ERR_BAD_HANDLE");
      }),
      ...this.#trackHandlers(),
      this.#handler(RESPONSE_ID.setCurrentMap, bare, setCurrentMapRequest, (connection, { map }) =>
        answer(connection.server, RESPONSE_ID.setCurrentMap, this.#setCurrentMap(connection, map)),
      ),
      this.#handler(RESPONSE_ID.serviceStatus, bare, requestHeader, ({ server }) =>
        answerServiceStatus(server, this.#host.serviceStatus()),
      ),
    ];
  }

  #trackHandlers(): readonly RequestHandler[] {
    const { trackAdd, trackDelete } = RESPONSE_ID;
    return [
      this.#handler(trackAdd, handleResponse.size, trackAddRequest, (connection, { key, type, cookie }) =>
        answerHandle(connection, trackAdd, connection.track(key, type, cookie)),
      ),
      this.#handler(trackDelete, trackDeleteResponse.size, handleRequest, (connection, { handle }) => {
        const cookie = connection.untrack(handle);
        if (cookie === null)
          answer(connection.server, trackDelete, "CS_ERR_BAD_HANDLE", trackDeleteResponse.size);
        else answerWith(connection.server, trackDelete, trackDeleteResponse, { cookie });
      }),
    ];
  }

  /** @param size the size of the response when it only reports an error */
  #handler<T>(id: number, size: number, layout: Struct<T>, handle: Handle<T>): RequestHandler {
    // Consecutive requests usually come from one connection, so caching it saves a lookup.
    let last: MapConnection | null = null;
    return {
      flowControl: false,
      handle: (server: ServerConnection, request: ByteSpan): RequestOutcome => {
        if (last?.server !== server) last = this.#connections.get(server.id) ?? null;
        if (last === null) return "done";
        if (last.awaitsResponse) return "later";
        const fields = tryDecode(layout, request);
        if (fields === null) answer(server, id, "CS_ERR_INVALID_PARAM", size);
        else handle(last, fields, request);
        return "done";
      },
    };
  }

  #set(
    connection: MapConnection,
    { key, length, type }: { key: string; length: number; type: number },
    request: ByteSpan,
  ): void {
    // Forcing a service gives up acknowledged commands.
    if (key.startsWith(FORCE_PREFIX) && !this.#host.isAdministrator(connection.server.credentials)) {
      answer(connection.server, RESPONSE_ID.set, "CS_ERR_ACCESS");
      return;
    }
    const word = valueType(type);
    const fits = length <= request.length - setRequest.size;
    const error: CsErrorName | null =
      fits && word !== undefined
        ? connection.map.set(key, {
            type: word,
            bytes: request.subarray(setRequest.size, setRequest.size + length),
          })
        : "CS_ERR_INVALID_PARAM";
    const action = error === null ? this.#pendingAction(key) : null;
    if (action === null) answer(connection.server, RESPONSE_ID.set, error);
    else void this.#answerAfter(connection, action);
  }

  async #answerAfter(connection: MapConnection, action: Promise<boolean>): Promise<void> {
    connection.awaitsResponse = true;
    const succeeded = await action;
    connection.awaitsResponse = false;
    if (this.#connections.has(connection.server.id))
      answer(connection.server, RESPONSE_ID.set, succeeded ? null : "CS_ERR_FAILED_OPERATION");
  }

  #get(connection: MapConnection, { key, bufferLength }: { key: string; bufferLength: number }): void {
    const value = connection.map.get(key);
    const length = value?.bytes.length ?? 0;
    const short = bufferLength !== 0 && bufferLength < length;
    if (value === undefined || short || bufferLength > MAX_BUFFER_BYTES) {
      const error =
        value === undefined ? "CS_ERR_NOT_EXIST" : short ? "CS_ERR_INVALID_PARAM" : "CS_ERR_NO_MEMORY";
      answer(connection.server, RESPONSE_ID.get, error, getResponse.size);
      return;
    }
    const response = reserveResponse(
      connection.server,
      RESPONSE_ID.get,
      null,
      getResponse.size + bufferLength,
    );
    response.setU32(24, length);
    response.view.setUint8(response.offset + 32, typeNumber(value.type));
    if (bufferLength > 0) response.write(getResponse.size, value.bytes);
  }

  #iterNext(connection: MapConnection, handle: bigint): void {
    const iteration = connection.iterations.get(handle);
    const { iterNext: id } = RESPONSE_ID;
    if (iteration === undefined) {
      answer(connection.server, id, "CS_ERR_BAD_HANDLE", iterNextResponse.size);
      return;
    }
    // The iteration can continue from a deleted key, which in C leaves a dangling pointer (spec quorum 4.2).
    const key = connection.map.nextKey(iteration.prefix, iteration.last);
    const shape = key === undefined ? undefined : connection.map.shape(key);
    if (key === undefined || shape === undefined) {
      answer(connection.server, id, "CS_ERR_NO_SECTIONS", iterNextResponse.size);
      return;
    }
    iteration.last = key;
    const { type, length } = shape;
    answerWith(connection.server, id, iterNextResponse, { key, length, type: typeNumber(type) });
  }

  #setCurrentMap(connection: MapConnection, number: number): CsErrorName | null {
    if (connection.usesMap) return "CS_ERR_BUSY";
    const map = this.#maps[number];
    if (map === undefined) return "CS_ERR_NOT_EXIST";
    connection.map = map;
    return null;
  }
}

/** The map that a connection starts with. */
export const FIRST_MAP = MAP_NUMBER.icmap;

function answerHandle({ server }: MapConnection, id: number, handle: bigint | CsErrorName): void {
  if (typeof handle === "bigint") answerWith(server, id, handleResponse, { handle });
  else answer(server, id, handle, handleResponse.size);
}
