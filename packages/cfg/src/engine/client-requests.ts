import { ByteSpan, CodecError } from "@corosync/codec";
import { tryDecode } from "@corosync/codec/internal";
import type { RequestHandler, ServiceHost } from "@corosync/engine";
import { answer, answerWith, reserveResponse, writeResponseHeader } from "@corosync/engine/internal";
import type { RequestOutcome, ServerConnection } from "@corosync/ipc";
import { RESPONSE_ID, RING_FN, SHUTDOWN_FLAGS } from "../protocol/message-ids.ts";
import {
  NO_ADDRESSES_RESPONSE_BYTES,
  nodeAddressesLength,
  writeNodeAddresses,
} from "../protocol/node-addresses.ts";
import { NODE_STATUS_RESPONSE_BYTES, NODE_STATUS_VERSION, writeNodeStatus } from "../protocol/node-status.ts";
import {
  killNodeRequest,
  localGetResponse,
  nodeAddressesRequest,
  nodeStatusRequest,
  replyToShutdownRequest,
  trackStartRequest,
  tryShutdownRequest,
} from "../protocol/requests.ts";
import { killNodeMessage } from "../protocol/ring-messages.ts";
import { RING_STATUS_RESPONSE_BYTES, writeRingStatus } from "../protocol/ring-status.ts";
import type { ConfigurationReload } from "./configuration-reload.ts";
import type { CfgEnvironment } from "./environment.ts";
import type { ShutdownVote } from "./shutdown-vote.ts";

/** The length of the response to a refused node status request, header included. */
const NO_STATUS_RESPONSE_BYTES = 32;
const SHUTDOWN_KINDS: readonly number[] = Object.values(SHUTDOWN_FLAGS);

/** Handles the requests of clients (spec services-quorum-cmap-cfg 6.1). */
export class ClientRequests {
  constructor(
    readonly host: ServiceHost,
    readonly environment: CfgEnvironment,
    readonly vote: ShutdownVote,
    readonly reload: ConfigurationReload,
  ) {}

  /** Handlers by request id. Those with `true` need the ring, and wait while it is busy. */
  handlers(): readonly RequestHandler[] {
    return [
      this.#handler(false, (connection) => this.#ringStatus(connection)),
      this.#handler(false, (connection) =>
        answer(connection, RESPONSE_ID.ringReenable, "CS_ERR_NOT_SUPPORTED"),
      ),
      this.#handler(true, (connection, request) => this.#killNode(connection, request)),
      this.#handler(true, (connection, request) => this.#tryShutdown(connection, request)),
      this.#handler(false, (connection, request) => this.#replyToShutdown(connection, request)),
      this.#handler(false, (connection, request) => this.#nodeAddresses(connection, request)),
      this.#handler(false, (connection) => this.#localGet(connection)),
      this.#handler(true, (connection) => this.reload.request(connection)),
      this.#handler(false, (connection) => this.#reopenLogFiles(connection)),
      this.#handler(false, (connection, request) => this.#nodeStatus(connection, request)),
      this.#handler(false, (connection, request) => this.#trackStart(connection, request)),
      this.#handler(false, (connection) => this.vote.untrack(connection)),
    ];
  }

  /** Makes a handler that defers a client's request while an earlier one is pending, to keep responses in order. */
  #handler(
    flowControl: boolean,
    handle: (connection: ServerConnection, request: ByteSpan) => RequestOutcome,
  ): RequestHandler {
    return {
      flowControl,
      handle: (connection, request) => {
        if (this.vote.isAwaitedBy(connection) || this.reload.isAwaitedBy(connection)) return "later";
        return handle(connection, request);
      },
    };
  }

  #ringStatus(connection: ServerConnection): RequestOutcome {
    const id = RESPONSE_ID.ringStatus;
    const response = reserveResponse(connection, id, null, RING_STATUS_RESPONSE_BYTES);
    try {
      writeRingStatus(response.subarray(), this.environment.ringStatus());
      writeResponseHeader(response, id, null);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      response.subarray().fill(0);
      writeResponseHeader(response, id, "CS_ERR_NAME_TOO_LONG");
    }
    return "done";
  }

  #killNode(connection: ServerConnection, request: ByteSpan): RequestOutcome {
    const fields = tryDecode(killNodeRequest, request);
    if (fields === null) return answer(connection, RESPONSE_ID.killNode, "CS_ERR_INVALID_PARAM");
    const joined = this.host.map.string(`runtime.members.${fields.nodeId}.status`) === "joined";
    if (!joined) return answer(connection, RESPONSE_ID.killNode, "CS_ERR_NOT_EXIST");
    const message = new ByteSpan(killNodeMessage.encode(fields));
    if (!this.host.multicast(RING_FN.killNode, message)) return "later";
    return answer(connection, RESPONSE_ID.killNode, null);
  }

  #tryShutdown(connection: ServerConnection, request: ByteSpan): RequestOutcome {
    const fields = tryDecode(tryShutdownRequest, request);
    if (fields === null || !SHUTDOWN_KINDS.includes(fields.flags))
      return answer(connection, RESPONSE_ID.tryShutdown, "CS_ERR_INVALID_PARAM");
    return this.vote.try(connection, fields.flags);
  }

  #replyToShutdown(connection: ServerConnection, request: ByteSpan): RequestOutcome {
    const fields = tryDecode(replyToShutdownRequest, request);
    if (fields === null) return answer(connection, RESPONSE_ID.replyToShutdown, "CS_ERR_INVALID_PARAM");
    return this.vote.reply(connection, fields.response !== 0);
  }

  #trackStart(connection: ServerConnection, request: ByteSpan): RequestOutcome {
    if (tryDecode(trackStartRequest, request) === null)
      return answer(connection, RESPONSE_ID.trackStart, "CS_ERR_INVALID_PARAM");
    return this.vote.track(connection);
  }

  #nodeAddresses(connection: ServerConnection, request: ByteSpan): RequestOutcome {
    const id = RESPONSE_ID.nodeAddresses;
    const fields = tryDecode(nodeAddressesRequest, request);
    const nodeId = fields === null ? null : fields.nodeId || this.host.nodeId;
    const found = nodeId === null ? null : this.environment.nodeAddresses(nodeId);
    if (found === null) {
      const error = nodeId === null ? "CS_ERR_INVALID_PARAM" : "CS_ERR_NOT_EXIST";
      return answer(connection, id, error, NO_ADDRESSES_RESPONSE_BYTES);
    }
    const response = reserveResponse(connection, id, null, nodeAddressesLength(found.addresses.length));
    writeNodeAddresses(response.subarray(), found);
    writeResponseHeader(response, id, null);
    return "done";
  }

  #localGet(connection: ServerConnection): RequestOutcome {
    return answerWith(connection, RESPONSE_ID.localGet, localGetResponse, { nodeId: this.host.nodeId });
  }

  #reopenLogFiles(connection: ServerConnection): RequestOutcome {
    this.environment.reopenLogFiles();
    return answer(connection, RESPONSE_ID.reopenLogFiles, null);
  }

  #nodeStatus(connection: ServerConnection, request: ByteSpan): RequestOutcome {
    const id = RESPONSE_ID.nodeStatus;
    const fields = tryDecode(nodeStatusRequest, request);
    const status = fields === null ? "CS_ERR_INVALID_PARAM" : this.environment.nodeStatus(fields.nodeId);
    const known = typeof status !== "string";
    if (!known || fields?.version !== NODE_STATUS_VERSION)
      return answer(connection, id, known ? "CS_ERR_NOT_SUPPORTED" : status, NO_STATUS_RESPONSE_BYTES);
    const response = reserveResponse(connection, id, null, NODE_STATUS_RESPONSE_BYTES);
    writeNodeStatus(response.subarray(), status);
    writeResponseHeader(response, id, null);
    return "done";
  }
}
