import type { ByteSpan, Struct } from "@corosync/codec";
import { tryDecode } from "@corosync/codec/internal";
import type { CsErrorName, RequestHandler } from "@corosync/engine";
import { responseHeader } from "@corosync/engine";
import { answer, answerWith, reserveResponse } from "@corosync/engine/internal";
import type { RequestOutcome, ServerConnection } from "@corosync/ipc";
import {
  extraInformationResponse,
  getExtraInformationRequest,
  setExtraInformationRequest,
} from "../protocol/extra-information.ts";
import {
  DEVICE_NODE_ID,
  INFO_FLAG,
  NODE_FLAG,
  RECONFIGURE,
  RESPONSE_ID,
  TRACK,
} from "../protocol/message-ids.ts";
import {
  deviceMasterWinsRequest,
  deviceNameRequest,
  devicePollRequest,
  deviceUpdateRequest,
  type GetInfoResponse,
  getInfoRequest,
  getInfoResponse,
  setExpectedRequest,
  setVotesRequest,
  trackStartRequest,
} from "../protocol/requests.ts";
import type { Notifications } from "./notifications.ts";
import type { QuorumDevice } from "./quorum-device.ts";
import type { RingSender } from "./ring-sender.ts";
import { TIE_BREAKER } from "./tie-breaker.ts";
import { calculateQuorum } from "./vote-calculation.ts";
import type { VoteState } from "./vote-state.ts";
import { NO_INFORMATION, type VoterRecord } from "./voter-record.ts";

/** The parts of the engine that requests use. */
export interface RequestParts {
  readonly state: VoteState;
  readonly notifications: Notifications;
  readonly sender: RingSender;
  readonly device: QuorumDevice;
}

/** The answer to a request: nothing yet, success (null) or an error. */
type Status = "pending" | CsErrorName | null;

/** Handles the requests of clients (spec services-quorum-cmap-cfg 3.11), also while a synchronization runs. */
export class ClientRequests {
  readonly #parts: RequestParts;

  constructor(parts: RequestParts) {
    this.#parts = parts;
  }

  /** Handlers by request id. */
  handlers(): readonly RequestHandler[] {
    const { notifications, device, state } = this.#parts;
    return [
      this.#handler((server, request) => this.#getInfo(server, request)),
      this.#status(setExpectedRequest, ({ expectedVotes }) => this.#setExpected(expectedVotes)),
      this.#status(setVotesRequest, ({ votes, nodeId }) => this.#setVotes(nodeId, votes)),
      this.#status(trackStartRequest, ({ context, flags }, server) =>
        this.#trackStart(server, context, flags),
      ),
      this.#handler((server) =>
        respondStatus(server, notifications.remove(server) ? null : "CS_ERR_NOT_EXIST"),
      ),
      this.#status(deviceNameRequest, ({ name }, server) => device.register(server, name)),
      this.#status(deviceNameRequest, ({ name }) => device.unregister(name)),
      this.#status(deviceUpdateRequest, ({ oldName, newName }) => device.rename(oldName, newName)),
      this.#status(devicePollRequest, ({ name, castVote, ringNodeId, ringSequence }) => {
        const { representative, sequence } = state.ringId;
        const sameRing = ringNodeId === representative && ringSequence === BigInt(sequence);
        return device.poll(name, castVote !== 0, sameRing);
      }),
      this.#status(deviceMasterWinsRequest, ({ name, allow }) => device.allowMasterWins(name, allow !== 0)),
      this.#status(setExtraInformationRequest, ({ information }, server) => {
        notifications.extraEvents.requestedBy(server);
        return device.setExtraInformation(information);
      }),
      this.#handler((server, request) => this.#getExtraInformation(server, request)),
    ];
  }

  /** Defers a request while its connection is registering a device, so that responses keep the order of requests. */
  #handler(handle: (server: ServerConnection, request: ByteSpan) => void): RequestHandler {
    return {
      flowControl: false,
      handle: (server: ServerConnection, request: ByteSpan): RequestOutcome => {
        if (this.#parts.device.isRegistering(server)) return "later";
        handle(server, request);
        return "done";
      },
    };
  }

  /** Creates a handler for a request whose response is only a status. */
  #status<T>(
    layout: Pick<Struct<T>, "decodeSpan">,
    handle: (fields: T, server: ServerConnection) => Status,
  ): RequestHandler {
    return this.#handler((server, request) => {
      const fields = tryDecode(layout, request);
      const status = fields === null ? "CS_ERR_INVALID_PARAM" : handle(fields, server);
      if (status !== "pending") respondStatus(server, status);
    });
  }

  #getInfo(server: ServerConnection, request: ByteSpan): void {
    const { state } = this.#parts;
    const fields = tryDecode(getInfoRequest, request);
    const node =
      fields === null ? null : state.find(fields.nodeId === DEVICE_NODE_ID ? state.us.id : fields.nodeId);
    const error = fields === null ? "CS_ERR_INVALID_PARAM" : "CS_ERR_NOT_EXIST";
    if (node === null) answer(server, RESPONSE_ID.getInfo, error, getInfoResponse.size);
    else answerWith(server, RESPONSE_ID.getInfo, getInfoResponse, nodeInformation(state, node));
  }

  #getExtraInformation(server: ServerConnection, request: ByteSpan): void {
    const { state, notifications } = this.#parts;
    notifications.extraEvents.requestedBy(server);
    const fields = tryDecode(getExtraInformationRequest, request);
    const node = fields && state.find(fields.nodeId);
    if (fields === null) respondInformation(server, "CS_ERR_INVALID_PARAM");
    else if (!state.deviceCanOperate) respondInformation(server, "CS_ERR_ACCESS");
    else if (node === null) respondInformation(server, "CS_ERR_NOT_EXIST");
    else respondInformation(server, null, node.extraInformation);
  }

  /** Refuses expected votes that are fewer than the votes present, or that would end quorum. */
  #setExpected(expectedVotes: number): Status {
    const { state, sender } = this.#parts;
    const count = { ...state.voteCount, allowDownscale: false };
    const { quorum, totalVotes } = calculateQuorum(count, {
      allowDecrease: true,
      maxExpected: expectedVotes,
    });
    if (expectedVotes < totalVotes || (state.quorate && quorum > totalVotes)) return "CS_ERR_INVALID_PARAM";
    state.setExpectedOfMembers(expectedVotes);
    sender.reconfigure(RECONFIGURE.expectedVotes, state.us.id, expectedVotes);
    return null;
  }

  /** The new votes count at once, even before the ring delivers the message. */
  #setVotes(nodeId: number, votes: number): Status {
    const { state, sender } = this.#parts;
    const node = state.find(nodeId);
    if (node === null) return "CS_ERR_NAME_NOT_FOUND";
    const old = node.votes;
    node.votes = votes;
    const { quorum, totalVotes } = calculateQuorum(state.voteCount, { allowDecrease: true, maxExpected: 0 });
    if (quorum < totalVotes >>> 1 || quorum > totalVotes) {
      node.votes = old;
      return "CS_ERR_INVALID_PARAM";
    }
    sender.reconfigure(RECONFIGURE.nodeVotes, nodeId, votes);
    return null;
  }

  /** As in C, the current state is sent even to a client that is already tracking. */
  #trackStart(server: ServerConnection, context: Uint8Array, flags: number): Status {
    const { notifications } = this.#parts;
    const tracker = { server, context };
    if ((flags & (TRACK.current | TRACK.changes)) !== 0) {
      notifications.sendNodeList(tracker);
      notifications.sendQuorum(tracker);
      notifications.sendExtraInformation(tracker);
    }
    if (notifications.isTracking(server)) return "CS_ERR_EXIST";
    if ((flags & (TRACK.changes | TRACK.changesOnly)) !== 0) notifications.add(tracker);
    return null;
  }
}

/** Answers with a status alone. */
export function respondStatus(server: ServerConnection, error: CsErrorName | null): void {
  answer(server, RESPONSE_ID.status, error);
}

function respondInformation(
  server: ServerConnection,
  error: CsErrorName | null,
  information: Uint8Array = NO_INFORMATION,
): void {
  const bytes = extraInformationResponse.encode({ information });
  const response = reserveResponse(server, RESPONSE_ID.extraInformation, error, bytes.length);
  response.write(responseHeader.size, bytes.subarray(responseHeader.size));
}

/** The answer of `getinfo` about a node (spec services-quorum-cmap-cfg 3.11). */
function nodeInformation(state: VoteState, node: VoterRecord): GetInfoResponse {
  const members = state.nodes.members();
  const castVotes = node.has(NODE_FLAG.deviceCastsVote) ? state.device.votes : 0;
  return {
    nodeId: node.id,
    state: node.state,
    votes: node.votes,
    expectedVotes: node.expectedVotes,
    highestExpected: members.reduce((highest, { expectedVotes }) => Math.max(highest, expectedVotes), 0),
    totalVotes: members.reduce((sum, { votes }) => (sum + votes) >>> 0, castVotes),
    quorum: state.quorum,
    flags: clusterFlags(state) | deviceFlags(node),
    deviceVotes: state.device.votes,
    deviceName: state.deviceName,
  };
}

/** The answering node's view of the cluster, as flags. */
function clusterFlags({ options, reportedQuorate }: VoteState): number {
  let flags = 0;
  if (options.twoNode) flags |= INFO_FLAG.twoNode;
  if (reportedQuorate) flags |= INFO_FLAG.quorate;
  if (options.waitForAll) flags |= INFO_FLAG.waitForAll;
  if (options.lastManStanding) flags |= INFO_FLAG.lastManStanding;
  if (options.tieBreaker.type !== TIE_BREAKER.none) flags |= INFO_FLAG.autoTieBreaker;
  if (options.allowDownscale) flags |= INFO_FLAG.allowDownscale;
  return flags;
}

/** The state of the node's device, as flags. */
function deviceFlags(node: VoterRecord): number {
  let flags = 0;
  if (node.has(NODE_FLAG.deviceRegistered)) flags |= INFO_FLAG.deviceRegistered;
  if (node.has(NODE_FLAG.deviceAlive)) flags |= INFO_FLAG.deviceAlive;
  if (node.has(NODE_FLAG.deviceCastsVote)) flags |= INFO_FLAG.deviceCastsVote;
  if (node.has(NODE_FLAG.deviceMasterWins)) flags |= INFO_FLAG.deviceMasterWins;
  if (node.has(NODE_FLAG.deviceHasExtraInformation)) flags |= INFO_FLAG.deviceHasExtraInformation;
  return flags;
}
