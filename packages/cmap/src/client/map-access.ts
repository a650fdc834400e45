import { ask, CsError, encodeRequest, type ServiceConnector, SharedConnection } from "@corosync/engine";
import type { ClientConnection } from "@corosync/ipc";
import { checkArgument, overLimit, STRING } from "@corosync/support";
import { KEY_MAX_BYTES } from "../protocol/mar-name.ts";
import { MAP_NUMBER, REQUEST_ID } from "../protocol/message-ids.ts";
import { setCurrentMapRequest } from "../protocol/requests.ts";

/** The name of a map that a client can select: `icmap` for the configuration map, or `stats` for the statistics. */
export type CmapMapName = keyof typeof MAP_NUMBER;

/** Selects the map that a new connection uses. Every connection starts with icmap. */
export async function selectMap(
  connection: ClientConnection,
  map: CmapMapName,
  signal?: AbortSignal,
): Promise<void> {
  if (map === "icmap") return;
  const request = encodeRequest(REQUEST_ID.setCurrentMap, setCurrentMapRequest, { map: MAP_NUMBER[map] });
  await ask(connection, request, "cmap set_current_map", signal);
}

/**
 * Provides the connection for requests to one map. A connection uses one map at a time, so only icmap can use the
 * connector's shared connection.
 */
export class MapAccess {
  readonly #connector: ServiceConnector;
  readonly #own: SharedConnection | null;

  constructor(connector: ServiceConnector, map: CmapMapName) {
    this.#connector = connector;
    const resume = (connection: ClientConnection, signal: AbortSignal) => selectMap(connection, map, signal);
    this.#own = map === "icmap" ? null : new SharedConnection(connector, { resume });
  }

  /** @throws CsError when the service cannot be reached; the signal's reason when it aborts */
  connection(signal: AbortSignal | undefined): Promise<ClientConnection> {
    if (signal?.aborted) return Promise.reject(signal.reason);
    return this.#own === null ? this.#connector.shared(signal) : this.#own.get(signal);
  }
}

const PRINTABLE = /^[ -~]*$/;

/**
 * Converts a key to the form that is sent to the executive, with one character for each byte. Valid keys use a subset
 * of ASCII. Other keys are still sent, as UTF-8, and are not found.
 * @throws CsError CS_ERR_NAME_TOO_LONG, without a request as in libcmap; CS_ERR_INVALID_PARAM for a NUL
 */
export function keyText(key: string, operation: string): string {
  checkArgument("the key", key, STRING);
  const bytes = PRINTABLE.test(key) ? null : new TextEncoder().encode(key);
  const { length } = bytes ?? key;
  if (length > KEY_MAX_BYTES)
    throw new CsError("CS_ERR_NAME_TOO_LONG", operation, {
      advice: `${overLimit("The key", length, KEY_MAX_BYTES)}.`,
    });
  if (key.includes("\0"))
    throw new CsError("CS_ERR_INVALID_PARAM", operation, { advice: "A key must not contain a NUL." });
  return bytes === null ? key : String.fromCharCode(...bytes);
}
