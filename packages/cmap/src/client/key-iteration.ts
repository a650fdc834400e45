import { abortable, ask, CsError, decodeResponse, encodeRequest } from "@corosync/engine";
import type { ClientConnection } from "@corosync/ipc";
import { abortableOpening } from "@corosync/support";
import { REQUEST_ID, valueType } from "../protocol/message-ids.ts";
import { handleRequest, iterInitRequest } from "../protocol/requests.ts";
import { handleResponse, iterNextResponse } from "../protocol/responses.ts";
import type { CmapType } from "./cmap-value.ts";
import { keyText } from "./map-access.ts";

/** The number of keys requested at once. It starts small, as most prefixes have few keys, and then doubles. */
const FIRST_BATCH = 16;
const LARGEST_BATCH = 64;

/** The name of a key with the type and length of its value, as `CmapClient.keys` yields them. */
export interface CmapKey {
  readonly key: string;
  readonly type: CmapType;
  /** The length of the value in bytes. For a string in the statistics map, the length is always reported as 0. */
  readonly length: number;
}

/** Yields the keys with a prefix in batches, in byte order. Keys added ahead of the iteration are included. */
export async function* iterateKeys(
  connection: ClientConnection,
  prefix: string,
  signal: AbortSignal | undefined,
): AsyncGenerator<readonly CmapKey[], void, undefined> {
  const opening = encodeRequest(REQUEST_ID.iterInit, iterInitRequest, {
    prefix: prefix === "" ? null : keyText(prefix, "cmap iter_init"),
  });
  const opened = ask(connection, opening, "cmap iter_init");
  const close = ({ handle }: { handle: bigint }) =>
    connection.request(encodeRequest(REQUEST_ID.iterFinalize, handleRequest, { handle }));
  const iteration = await abortableOpening(
    opened.then((response) => handleResponse.decode(response)),
    signal,
    close,
  );
  const next = encodeRequest(REQUEST_ID.iterNext, handleRequest, iteration);
  try {
    for (let more = true, count = FIRST_BATCH; more; count = Math.min(2 * count, LARGEST_BATCH)) {
      const asked = Array.from({ length: count }, () => connection.request(next));
      const responses = await abortable(Promise.all(asked), signal);
      const keys: CmapKey[] = [];
      for (const response of responses) {
        const key = decodeKey(response);
        more = key !== null;
        // The remaining responses also report the end, and creating an error for each would be slow.
        if (key === null) break;
        keys.push(key);
      }
      if (keys.length > 0) yield keys;
    }
  } finally {
    // A connection that broke has closed the iteration already.
    await abortable(close(iteration), signal).catch(() => undefined);
  }
}

/** Returns null at the end of the iteration. */
function decodeKey(response: Uint8Array): CmapKey | null {
  try {
    const { key, length, type } = decodeResponse(response, iterNextResponse, "cmap iter_next");
    const word = valueType(type);
    if (word === undefined) throw new CsError("CS_ERR_MESSAGE_ERROR", "cmap iter_next");
    return { key, type: word, length };
  } catch (error) {
    if (error instanceof CsError && error.code === "CS_ERR_NO_SECTIONS") return null;
    throw error;
  }
}
