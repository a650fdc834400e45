import { ByteSpan } from "@corosync/codec";
import { type CsErrorName, responseHeader } from "@corosync/engine";
import type { RequestOutcome } from "@corosync/ipc";
import { CS_OK } from "@corosync/ipc/internal";
import { CPG_NAME_MAX_BYTES } from "../protocol/cpg-name.ts";
import { deliverHeader, partialDeliverHeader } from "../protocol/events.ts";
import {
  EVENT_ID,
  MAX_ATOMIC_MESSAGE_BYTES,
  MAX_MESSAGE_BYTES,
  PARTIAL_TYPE,
  RING_FN,
} from "../protocol/message-ids.ts";
import { mcastRequest, partialMcastRequest } from "../protocol/requests.ts";
import { mcastHeader, partialMcastHeader } from "../protocol/ring-messages.ts";
import type { Group, GroupConnection } from "./group.ts";
import type { GroupMembership } from "./membership.ts";

// This is the hot path, so fields are read and written in place: no object, string or view is made for a message.
// The layouts are those of spec services-cpg-sam 4.2, 4.3, 5.1 and 5.3.

/** Below this many bytes a loop copies faster than a view can be made for `set`. */
const LOOP_COPY_BYTES = 48;

/** Messages from local clients to the ring, and from the ring to local clients. */
export class Multicast {
  /** A reusable span that passes each payload to the host. */
  readonly #payload = new ByteSpan(new Uint8Array(0));

  constructor(readonly membership: GroupMembership) {}

  /** Handles an mcast request. It has no response, so an invalid message is logged and dropped, as in C. */
  request(connection: GroupConnection, request: ByteSpan): RequestOutcome {
    const { host } = this.membership;
    const dataBytes = request.length - mcastRequest.size;
    if (dataBytes < 0 || request.u32(mcastRequest.at.messageLength) > dataBytes) {
      host.logRarely(
        "warning",
        "mcast request",
        `A client's multicast request of ${request.length} bytes is malformed`,
      );
      return "done";
    }
    if (!connection.maySend) {
      host.logRarely(
        "warning",
        "mcast state",
        `A multicast from pid ${connection.pid} was dropped, because the process is not in a group`,
      );
      return "done";
    }
    const length = request.u32(mcastRequest.at.messageLength);
    if (length > MAX_ATOMIC_MESSAGE_BYTES || mcastHeader.size + length > host.maxMessageBytes) {
      host.logRarely(
        "warning",
        "mcast length",
        `A client's multicast of ${length} bytes is too long and was dropped`,
      );
      return "done";
    }
    connection.mcast.setU32(mcastHeader.at.messageLength, length);
    this.#payload.pointAt(request.bytes, request.view, request.offset + mcastRequest.size, length);
    return host.multicast(RING_FN.mcast, connection.mcast, this.#payload) ? "done" : "later";
  }

  /**
   * Multicasts one fragment of a long message.
   * @returns the error for the response, null for success, or "later" if the queue is full and the request must be retried
   */
  partialRequest(connection: GroupConnection, request: ByteSpan): CsErrorName | null | "later" {
    const { host } = this.membership;
    if (request.length < partialMcastRequest.size) return "CS_ERR_INVALID_PARAM";
    const length = request.u32(partialMcastRequest.at.fragmentLength);
    if (length > request.length - partialMcastRequest.size) return "CS_ERR_INVALID_PARAM";
    const messageLength = request.u32(partialMcastRequest.at.messageLength);
    if (length > messageLength) return "CS_ERR_INVALID_PARAM";
    const type = request.u32(partialMcastRequest.at.type);
    const error = this.#partialError(connection, messageLength, length, type);
    if (error !== null) return error;
    // A change of the group between two fragments ends the message (spec services-cpg-sam 4.8).
    if (type === PARTIAL_TYPE.first) connection.transitionsAtFirstFragment = connection.transitions;
    if (connection.transitions !== connection.transitionsAtFirstFragment) return "CS_ERR_INTERRUPT";
    const header = connection.partialMcast;
    header.setU32(partialMcastHeader.at.messageLength, messageLength);
    header.setU32(partialMcastHeader.at.fragmentLength, length);
    header.setU32(partialMcastHeader.at.type, type);
    this.#payload.pointAt(request.bytes, request.view, request.offset + partialMcastRequest.size, length);
    return host.multicast(RING_FN.partialMcast, header, this.#payload) ? null : "later";
  }

  /** Returns why the connection may not send such a fragment, or null if it may. */
  #partialError(
    connection: GroupConnection,
    messageLength: number,
    length: number,
    type: number,
  ): CsErrorName | null {
    if (!isPartialType(type)) return "CS_ERR_INVALID_PARAM";
    if (!connection.maySend) return "CS_ERR_NOT_EXIST";
    if (messageLength > MAX_MESSAGE_BYTES) return "CS_ERR_TOO_BIG";
    if (
      length > MAX_ATOMIC_MESSAGE_BYTES ||
      partialMcastHeader.size + length > this.membership.host.maxMessageBytes
    )
      return "CS_ERR_TOO_BIG";
    return null;
  }

  /** Handles a delivered MCAST by sending a deliver event to every local connection of the group. */
  delivered(nodeId: number, message: ByteSpan): void {
    if (message.length < mcastHeader.size) {
      this.#malformed(nodeId, message);
      return;
    }
    const group = this.#groupOf(nodeId, message);
    if (group === null || group.receivers.length === 0) return;
    const length = message.u32(mcastHeader.at.messageLength);
    if (length > message.length - mcastHeader.size) {
      this.#malformed(nodeId, message);
      return;
    }
    if (!group.processesOfNode.has(nodeId)) {
      this.#unknownSender(nodeId);
      return;
    }
    const pid = message.u32(mcastHeader.at.pid);
    const receivers = group.receivers;
    for (let i = 0; i < receivers.length; i++) {
      const event = receivers[i]!.server.event(deliverHeader.size + length);
      const { bytes, view, offset } = event;
      startEvent(event, group, EVENT_ID.deliver);
      writePaddedU32(view, offset + deliverHeader.at.messageLength, length);
      writePaddedU32(view, offset + deliverHeader.at.nodeId, nodeId);
      writePaddedU32(view, offset + deliverHeader.at.pid, pid);
      copy(message.bytes, message.offset + mcastHeader.size, bytes, offset + deliverHeader.size, length);
    }
  }

  /** Passes a delivered PARTIAL_MCAST to the local clients, which reassemble the fragments themselves. */
  partialDelivered(nodeId: number, message: ByteSpan): void {
    if (message.length < partialMcastHeader.size) {
      this.#malformed(nodeId, message);
      return;
    }
    const group = this.#groupOf(nodeId, message);
    if (group === null || group.receivers.length === 0) return;
    const length = message.u32(partialMcastHeader.at.fragmentLength);
    const messageLength = message.u32(partialMcastHeader.at.messageLength);
    const pid = message.u32(partialMcastHeader.at.pid);
    const type = message.u32(partialMcastHeader.at.type);
    if (length > message.length - partialMcastHeader.size || length > messageLength || !isPartialType(type)) {
      this.#malformed(nodeId, message);
      return;
    }
    if (!group.processesOfNode.has(nodeId)) {
      this.#unknownSender(nodeId);
      return;
    }
    for (const { server } of group.receivers) {
      const event = server.event(partialDeliverHeader.size + length);
      startEvent(event, group, EVENT_ID.partialDeliver);
      const { bytes, view, offset } = event;
      writePaddedU32(view, offset + partialDeliverHeader.at.messageLength, messageLength);
      writePaddedU32(view, offset + partialDeliverHeader.at.fragmentLength, length);
      writePaddedU32(view, offset + partialDeliverHeader.at.nodeId, nodeId);
      writePaddedU32(view, offset + partialDeliverHeader.at.pid, pid);
      writePaddedU32(view, offset + partialDeliverHeader.at.type, type);
      copy(
        message.bytes,
        message.offset + partialMcastHeader.size,
        bytes,
        offset + partialDeliverHeader.size,
        length,
      );
    }
  }

  /** Returns the group of an MCAST or a PARTIAL_MCAST, whose names are at the same offset, or null if it is unknown. */
  #groupOf(nodeId: number, message: ByteSpan): Group | null {
    const group = this.membership.groups.find(message, mcastHeader.at.name);
    if (group === null && message.u32(mcastHeader.at.name) > CPG_NAME_MAX_BYTES)
      this.#malformed(nodeId, message);
    return group;
  }

  #malformed(nodeId: number, message: ByteSpan): void {
    const text = `A group message of ${message.length} bytes from node ${nodeId} is malformed`;
    this.membership.host.logRarely("warning", `message ${nodeId}`, text);
  }

  #unknownSender(nodeId: number): void {
    this.membership.host.logRarely(
      "warning",
      `unknown sender ${nodeId}`,
      `Unknown node ${nodeId} -> we will not deliver message`,
    );
  }
}

function isPartialType(type: number): boolean {
  return type >= PARTIAL_TYPE.first && type <= PARTIAL_TYPE.last;
}

/** Writes the header and the group's name, which are at the same offsets in both kinds of deliver event. */
function startEvent(event: ByteSpan, group: Group, id: number): void {
  const { bytes, view, offset } = event;
  view.setInt32(offset + responseHeader.at.id, id, true);
  view.setInt32(offset + responseHeader.at.size, event.length, true);
  view.setInt32(offset + responseHeader.at.error, CS_OK, true);
  bytes.set(group.encodedName, offset + deliverHeader.at.name);
}

/** C aligns these fields to 8 bytes. The padding is cleared, because the event's memory may have been used before. */
function writePaddedU32(view: DataView, at: number, value: number): void {
  view.setUint32(at, value, true);
  view.setUint32(at + Uint32Array.BYTES_PER_ELEMENT, 0, true);
}

function copy(from: Uint8Array, fromAt: number, to: Uint8Array, toAt: number, length: number): void {
  if (length < LOOP_COPY_BYTES) {
    for (let i = 0; i < length; i++) to[toAt + i] = from[fromAt + i]!;
  } else {
    to.set(from.subarray(fromAt, fromAt + length), toAt);
  }
}
