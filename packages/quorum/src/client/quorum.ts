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
} from "@corosync/service";
import { encodeBareRequest } from "@corosync/service/internal";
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

/** Reports whether this node is quorate. It is sent after each change of membership or quorum. */
export interface QuorumChange {
  readonly type: "quorum";
  readonly quorate: boolean;
  readonly ringId: RingId;
  /** Members of that ring, ascending; empty without a provider. */
  readonly view: readonly number[];
}

/** The members after a synchronization, before the provider has decided. */
export interface MembersChange {
  readonly type: "members";
  readonly ringId: RingId;
  readonly members: readonly number[];
  /** The nodes that joined. A node that left and came back in the meantime is in `left` as well. */
  readonly joined: readonly number[];
  readonly left: readonly number[];
  /**
   * Why the membership changed, as far as this node knows. It is null if the event only reports the current state, and
   * always with a C daemon, which gives no reasons.
   */
  readonly reason: MembershipReason | null;
}

/** An event of the quorum service. */
export type QuorumEvent = QuorumChange | MembersChange;

/** Reports whether this node is quorate, and who the members are. */
export class Quorum {
  readonly #connector: ServiceConnector;

  constructor(connector: ServiceConnector) {
    this.#connector = connector;
  }

  /**
   * Returns whether this node is quorate. Without a quorum provider every node is.
   * @throws CsError
   */
  async isQuorate(signal?: AbortSignal): Promise<boolean> {
    const operation = "quorum getquorate";
    const request = encodeBareRequest(REQUEST_ID.getQuorate);
    const response = await ask(await this.#connector.shared(signal), request, operation, signal);
    return decodeResponse(response, getQuorateResponse, operation).quorate !== 0;
  }

  /**
   * Returns whether a quorum provider is configured.
   * @throws CsError
   */
  async hasProvider(signal?: AbortSignal): Promise<boolean> {
    const operation = "quorum gettype";
    const request = encodeBareRequest(REQUEST_ID.getType);
    const response = await ask(await this.#connector.shared(signal), request, operation, signal);
    return decodeResponse(response, getTypeResponse, operation).quorumType !== QUORUM_TYPE.free;
  }

  /**
   * Reports the present state at once, and then each change. After a reconnect it reports the present state
   * again.
   * @throws CsError; the signal's reason when it aborts before the tracking has begun
   */
  track(
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<Subscription<SubscriptionEvent<QuorumEvent>>> {
    return subscribe<QuorumEvent>(this.#connector, {
      ...options,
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
