import type { ByteSpan } from "@corosync/codec";
import { tryDecode } from "@corosync/codec/internal";
import type { CsErrorName, RequestHandler } from "@corosync/engine";
import { answer, answerWith } from "@corosync/engine/internal";
import type { ServerConnection } from "@corosync/ipc";
import type { NodeListNotification, QuorumNotification } from "../protocol/events.ts";
import {
  getQuorateResponse,
  getTypeResponse,
  MODEL,
  modelGetTypeRequest,
  RESPONSE_ID,
  TRACK,
  trackStartRequest,
} from "../protocol/messages.ts";
import { type QuorumClient, type QuorumClients, sendNodeList, sendQuorum } from "./quorum-clients.ts";

/** The state from which requests are answered. */
export interface QuorumView {
  /** Whether there is a provider. */
  readonly type: number;
  readonly quorum: QuorumNotification;
  readonly nodeList: NodeListNotification;
}

/**
 * Handles the requests of clients (spec services-quorum-cmap-cfg 2.3); all are answered while a synchronization runs.
 */
export class ClientRequests {
  constructor(
    readonly clients: QuorumClients,
    readonly state: QuorumView,
    readonly logError: (subject: string, text: string) => void,
  ) {}

  /** Handlers by request id. */
  handlers(): readonly RequestHandler[] {
    return [
      this.#handler((client) => {
        const quorate = this.state.quorum.quorate ? 1 : 0;
        answerWith(client.server, RESPONSE_ID.getQuorate, getQuorateResponse, { quorate });
      }),
      this.#handler((client, request) => this.#trackStart(client, request)),
      this.#handler((client) => {
        this.clients.stopTracking(client);
        answer(client.server, RESPONSE_ID.trackStop, null);
      }),
      this.#handler((client) => this.#answerType(client, RESPONSE_ID.getType, null)),
      this.#handler((client, request) => this.#modelGetType(client, request)),
    ];
  }

  #handler(handle: (client: QuorumClient, request: ByteSpan) => void): RequestHandler {
    return {
      flowControl: false,
      handle: (server: ServerConnection, request: ByteSpan) => {
        const client = this.clients.of(server);
        if (client !== null) handle(client, request);
        return "done";
      },
    };
  }

  #trackStart(client: QuorumClient, request: ByteSpan): void {
    const fields = tryDecode(trackStartRequest, request);
    const error = fields === null ? "CS_ERR_INVALID_PARAM" : this.#track(client, fields.trackFlags);
    answer(client.server, RESPONSE_ID.trackStart, error);
  }

  /** As in C, a client that is already tracking still receives the current state. */
  #track(client: QuorumClient, flags: number): CsErrorName | null {
    client.wantsReasons = (flags & TRACK.reasons) !== 0;
    if ((flags & (TRACK.current | TRACK.changes)) !== 0) {
      sendNodeList(client, { ...this.state.nodeList, joined: [], left: [], reason: null });
      sendQuorum(client, this.state.quorum);
    }
    if (client.tracking) return "CS_ERR_EXIST";
    if ((flags & (TRACK.changes | TRACK.changesOnly)) !== 0) this.clients.startTracking(client);
    return null;
  }

  #modelGetType(client: QuorumClient, request: ByteSpan): void {
    const model = tryDecode(modelGetTypeRequest, request)?.model;
    const known = model === MODEL.v0 || model === MODEL.v1;
    if (known) client.model = model;
    else if (model === undefined)
      this.logError("model", "A client sent a quorum_model_type request without a model");
    else this.logError("model", `A client asked for the unknown quorum model ${model}`);
    this.#answerType(client, RESPONSE_ID.modelGetType, known ? null : "CS_ERR_INVALID_PARAM");
  }

  #answerType(client: QuorumClient, id: number, error: CsErrorName | null): void {
    answerWith(client.server, id, getTypeResponse, { quorumType: this.state.type }, error);
  }
}
