import type { ByteSpan } from "@corosync/codec";
import {
  ask,
  decodeResponse,
  encodeRequest,
  responseHeader,
  type ServiceConnector,
  type Subscription,
  type SubscriptionEvent,
  subscribe,
} from "@corosync/engine";
import { encodeBareRequest, signalOf } from "@corosync/engine/internal";
import type { MembershipReason, RingId } from "@corosync/virtual-synchrony";
import { decodeModelOne, decodeNodeList } from "../protocol/events.ts";
import {
  EVENT_ID,
  getQuorateResponse,
  getTypeResponse,
  MODEL,
  modelGetTypeRequest,
  QUORUM_TYPE,
  REQUEST_ID,
  TRACK,
  trackStartRequest,
} from "../protocol/messages.ts";

/** An event that reports whether this node is quorate. The event is sent after each change of membership or quorum. */
export interface QuorumChange {
  readonly type: "quorum";
  readonly quorate: boolean;
  readonly ringId: RingId;
  /**
   * The node ids of the members of the ring `ringId`, in ascending order. Empty if no quorum provider is configured.
   */
  readonly view: readonly number[];
}

/**
 * An event that reports the members of a new ring. The event is sent after a synchronization, before the quorum
 * provider has decided whether the ring is quorate.
 */
export interface MembersChange {
  readonly type: "members";
  readonly ringId: RingId;
  readonly members: readonly number[];
  /**
   * The ids of the nodes that joined. A node that left and rejoined since the previous event is listed in `left` as
   * well.
   */
  readonly joined: readonly number[];
  readonly left: readonly number[];
  /**
   * Why the membership changed, as far as this node knows. Null if the event only reports the current state. Always
   * null with a C Corosync daemon, which gives no reasons.
   */
  readonly reason: MembershipReason | null;
}

/** An event of the quorum service. */
export type QuorumEvent = QuorumChange | MembersChange;

/**
 * The client of the quorum service, available as `cluster.quorum`. It reports whether this node is quorate, and which
 * nodes are members.
 *
 * @example
 * ```ts
 * import { connect } from "@corosync/client";
 *
 * const cluster = await connect();
 * for await (const event of await cluster.quorum.track()) {
 *   if (event.type === "quorum") console.log("quorate:", event.quorate);
 * }
 * ```
 */
export class Quorum {
  readonly #connector: ServiceConnector;

  constructor(connector: ServiceConnector) {
    this.#connector = connector;
  }

  /**
   * Returns true if this node is quorate. If no quorum provider is configured, every node is quorate.
   *
   * @throws CsError if the request fails
   */
  async isQuorate(signal?: AbortSignal): Promise<boolean> {
    const operation = "quorum getquorate";
    const request = encodeBareRequest(REQUEST_ID.getQuorate);
    const response = await ask(await this.#connector.shared(signal), request, operation, signal);
    return decodeResponse(response, getQuorateResponse, operation).quorate !== 0;
  }

  /**
   * Returns true if a quorum provider, such as votequorum, is configured.
   *
   * @throws CsError if the request fails
   */
  async hasProvider(signal?: AbortSignal): Promise<boolean> {
    const operation = "quorum gettype";
    const request = encodeBareRequest(REQUEST_ID.getType);
    const response = await ask(await this.#connector.shared(signal), request, operation, signal);
    return decodeResponse(response, getTypeResponse, operation).quorumType !== QUORUM_TYPE.free;
  }

  /**
   * Subscribes to changes of quorum and membership. The subscription reports the current state immediately, and then
   * each change. After a reconnect, it reports the current state again.
   *
   * @throws CsError if the request fails, or the signal's reason if the signal aborts before tracking has begun
   */
  async track(
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<Subscription<SubscriptionEvent<QuorumEvent>>> {
    const signal = signalOf(options);
    return await subscribe<QuorumEvent>(this.#connector, {
      ...(signal && { signal }),
      start: async (connection, signal) => {
        const model = encodeRequest(REQUEST_ID.modelGetType, modelGetTypeRequest, { model: MODEL.v1 });
        await ask(connection, model, "quorum model_gettype", signal);
        const flags = { trackFlags: TRACK.changes | TRACK.reasons };
        const tracking = encodeRequest(REQUEST_ID.trackStart, trackStartRequest, flags);
        await ask(connection, tracking, "quorum trackstart", signal);
      },
      decode: decodeEvent,
    });
  }
}

/** @throws CodecError if the event is malformed */
function decodeEvent(event: ByteSpan): QuorumEvent | null {
  const bytes = event.copy();
  const { id } = responseHeader.decode(bytes);
  if (id === EVENT_ID.quorum) return { type: "quorum", ...decodeModelOne(bytes) };
  if (id === EVENT_ID.nodeList) return { type: "members", ...decodeNodeList(bytes) };
  return null;
}
