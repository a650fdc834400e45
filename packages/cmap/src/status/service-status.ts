/** The request for the status of a node's defined services. Its response is a header, followed by a list in JSON. */

import {
  ask,
  CsError,
  type DetailedServiceStatus,
  responseHeader,
  type ServiceConnector,
  type ServiceProblem,
} from "@corosync/engine";
import { answer, encodeBareRequest, reserveResponse, SERVICE_STATES } from "@corosync/engine/internal";
import type { ServerConnection } from "@corosync/ipc";
import { escapeControls } from "@corosync/support";
import * as v from "valibot";
import { REQUEST_ID, RESPONSE_ID } from "../protocol/message-ids.ts";

/** The size of the largest message that a client accepts by default. */
const RESPONSE_BYTES_MAX = 1024 * 1024;

/** A status may come from another machine, and is printed on a terminal. */
export const text = v.pipe(
  v.string(),
  v.transform((one) => escapeControls(one)),
);
export const number = v.pipe(v.number(), v.finite());

/** The schema of a `ServiceStatus`. */
export const serviceSchema = v.object({
  name: text,
  // A state that only a newer node knows must not count as ready.
  state: v.fallback(v.picklist(SERVICE_STATES), "waiting"),
  version: number,
  declaredVersion: number,
  bytes: number,
  errors: number,
  reason: v.nullable(text),
  problem: v.nullable(text),
  isInformation: v.exactOptional(v.literal(true)),
});

const histogram = v.object({
  count: number,
  sumMs: number,
  buckets: v.array(v.object({ upToMs: number, count: number })),
});
const problemKind = v.custom<ServiceProblem["kind"]>((kind) => typeof kind === "string");

const consumerSchema = v.object({
  name: text,
  ...v.entriesFromList(["events", "bytes", "limitBytes", "missed"], number),
  ...v.entriesFromList(["nodeId", "oldestMs"], v.nullable(number)),
});

const detailedSchema = v.object({
  ...serviceSchema.entries,
  ...v.entriesFromList(["id", "limitBytes", "journalBytes", "pendingTimers", "unknownCalls"], number),
  // A node of release 0.3.0 reports neither its heap nor consumers.
  ...v.entriesFromList(["heapBytes", "heapLimitBytes"], v.optional(number, 0)),
  requireQuorum: v.boolean(),
  waitingFor: v.array(number),
  members: v.array(v.object({ nodeId: number, stored: v.nullable(number) })),
  applied: v.nullable(number),
  journalSyncs: histogram,
  operations: v.array(
    v.object({
      name: text,
      kind: v.picklist(["command", "query"]),
      calls: number,
      errors: number,
      latency: histogram,
    }),
  ),
  consumers: v.optional(v.array(consumerSchema), []),
  problems: v.array(v.object({ kind: problemKind, text })),
});
const listSchema = v.pipe(v.string(), v.parseJson(), v.array(detailedSchema));

export function answerServiceStatus(
  connection: ServerConnection,
  services: readonly DetailedServiceStatus[],
): void {
  const id = RESPONSE_ID.serviceStatus;
  const json = new TextEncoder().encode(JSON.stringify(services));
  const size = responseHeader.size + json.length;
  if (size > RESPONSE_BYTES_MAX) answer(connection, id, "CS_ERR_TOO_BIG");
  else reserveResponse(connection, id, null, size).write(responseHeader.size, json);
}

/**
 * Returns the status of the node's defined services, or null if the node does not know the request.
 * @param connector the connector of the cmap service
 * @throws CsError if the request fails; the signal's reason when it aborts
 */
export async function readServiceStatus(
  connector: ServiceConnector,
  signal?: AbortSignal,
): Promise<DetailedServiceStatus[] | null> {
  const operation = "cmap service_status";
  const connection = await connector.shared(signal);
  let response: Uint8Array;
  try {
    response = await ask(connection, encodeBareRequest(REQUEST_ID.serviceStatus), operation, signal);
  } catch (error) {
    // This is how every daemon refuses a request id that it does not have (spec ipc 8.1).
    if (error instanceof CsError && error.code === "CS_ERR_INVALID_PARAM") return null;
    throw error;
  }
  const list = v.safeParse(listSchema, new TextDecoder().decode(response.subarray(responseHeader.size)));
  if (!list.success) throw new CsError("CS_ERR_MESSAGE_ERROR", operation);
  return list.output;
}
