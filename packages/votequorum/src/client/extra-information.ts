import type { ByteSpan } from "@corosync/codec";
import { ask, CsError, encodeRequest, responseHeader } from "@corosync/engine";
import { writeRequestHeader } from "@corosync/engine/internal";
import type { ClientConnection } from "@corosync/ipc";
import {
  EXTRA_INFORMATION_MAX_BYTES,
  extraInformationEvent,
  extraInformationResponse,
  getExtraInformationRequest,
  setExtraInformationRequest,
} from "../protocol/extra-information.ts";
import { DEVICE_NODE_ID, EVENT_ID, REQUEST_ID } from "../protocol/message-ids.ts";
import { startTracking } from "./votequorum-event.ts";

/** An event that reports the extra information of a node's quorum device. */
export interface ExtraInformationChange {
  readonly type: "extraInformation";
  readonly nodeId: number;
  /** The bytes that the device has published. Empty if the information was withdrawn. */
  readonly information: Uint8Array;
}

/** @throws CsError as `Votequorum.extraInformation` */
export async function getExtraInformation(
  connection: ClientConnection,
  nodeId: number,
  signal: AbortSignal | undefined,
): Promise<Uint8Array> {
  const request = encodeRequest(REQUEST_ID.getExtraInformation, getExtraInformationRequest, { nodeId });
  const response = await askNewDaemon(connection, request, "votequorum get_qdevice_extra_info", signal);
  return extraInformationResponse.decode(response).information;
}

/** @throws CsError as `Votequorum.setExtraInformation` */
export async function setExtraInformation(
  connection: ClientConnection,
  information: Uint8Array,
  signal: AbortSignal | undefined,
): Promise<void> {
  const operation = "votequorum set_qdevice_extra_info";
  if (!(information instanceof Uint8Array))
    throw new TypeError(`The extra information must be a Uint8Array, but has the type ${typeof information}`);
  if (information.length > EXTRA_INFORMATION_MAX_BYTES)
    throw new CsError("CS_ERR_INVALID_PARAM", operation, {
      advice: `The information may have ${EXTRA_INFORMATION_MAX_BYTES} bytes, but has ${information.length}`,
    });
  const request = setExtraInformationRequest.encode({ information });
  writeRequestHeader(request, REQUEST_ID.setExtraInformation);
  await askNewDaemon(connection, request, operation, signal);
}

/** Subscribes to the events. The first request shows the daemon that this client knows them, even if it is refused. */
export async function startTrackingInformation(
  connection: ClientConnection,
  signal: AbortSignal,
): Promise<void> {
  await getExtraInformation(connection, DEVICE_NODE_ID, signal).catch((error: unknown) => {
    if (!(error instanceof CsError && error.code === "CS_ERR_ACCESS")) throw error;
  });
  await startTracking(connection, signal);
}

/** Returns null for the other events of votequorum. @throws CodecError when the event is malformed */
export function decodeInformationEvent(event: ByteSpan): ExtraInformationChange | null {
  if (responseHeader.decodeSpan(event).id !== EVENT_ID.extraInformation) return null;
  const { nodeId, information } = extraInformationEvent.decodeSpan(event);
  return { type: "extraInformation", nodeId, information };
}

/** Sends a valid request. A daemon that calls it invalid does not know the request. */
async function askNewDaemon(
  ...[connection, request, operation, signal]: Parameters<typeof ask>
): Promise<Uint8Array> {
  try {
    return await ask(connection, request, operation, signal);
  } catch (error) {
    const isUnknown = error instanceof CsError && error.code === "CS_ERR_INVALID_PARAM";
    throw isUnknown ? new CsError("CS_ERR_NOT_SUPPORTED", operation) : error;
  }
}
