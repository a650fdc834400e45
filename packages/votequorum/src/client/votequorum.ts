import type { Struct } from "@corosync/codec";
import {
  ask,
  decodeResponse,
  encodeRequest,
  type ServiceConnector,
  type Subscription,
  type SubscriptionEvent,
  subscribe,
} from "@corosync/service";
import { REQUEST_ID } from "../protocol/message-ids.ts";
import {
  deviceNameRequest,
  getInfoRequest,
  getInfoResponse,
  setExpectedRequest,
  setVotesRequest,
} from "../protocol/requests.ts";
import { deviceNameToWire } from "./device-name-text.ts";
import { QuorumDevice } from "./device-session.ts";
import { type VoteInformation, voteInformation } from "./vote-information.ts";
import { decodeEvent, startTracking, type VotequorumEvent } from "./votequorum-event.ts";

/** Shows and changes votes. The service exists when `quorum.provider` is `corosync_votequorum`. */
export class Votequorum {
  readonly #connector: ServiceConnector;

  constructor(connector: ServiceConnector) {
    this.#connector = connector;
  }

  /**
   * Returns the votes of a node, and what the cluster needs for quorum.
   * @param nodeId 0 for the local node
   * @throws CsError CS_ERR_NOT_EXIST for a node that was never seen
   */
  async information(nodeId = 0, signal?: AbortSignal): Promise<VoteInformation> {
    const operation = "votequorum getinfo";
    const request = encodeRequest(REQUEST_ID.getInfo, getInfoRequest, { nodeId });
    const response = await ask(await this.#connector.shared(signal), request, operation, signal);
    return voteInformation(decodeResponse(response, getInfoResponse, operation));
  }

  /**
   * Sets the number of expected votes for the whole cluster.
   * @throws CsError CS_ERR_INVALID_PARAM when there are more votes than that already, or quorum would be lost
   */
  setExpectedVotes(expectedVotes: number, signal?: AbortSignal): Promise<void> {
    const fields = { expectedVotes };
    return this.#send(REQUEST_ID.setExpected, setExpectedRequest, fields, "votequorum setexpected", signal);
  }

  /**
   * Sets the votes of one node, for the whole cluster.
   * @throws CsError CS_ERR_NAME_NOT_FOUND for a node that was never seen, CS_ERR_INVALID_PARAM when quorum
   *   would be out of reach
   */
  setVotes(nodeId: number, votes: number, signal?: AbortSignal): Promise<void> {
    const fields = { nodeId, votes };
    return this.#send(REQUEST_ID.setVotes, setVotesRequest, fields, "votequorum setvotes", signal);
  }

  /**
   * Reports the present state at once, and then each change. After a reconnect it reports the present state
   * again.
   * @throws CsError; the signal's reason when it aborts before the tracking has begun
   */
  track(
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<Subscription<SubscriptionEvent<VotequorumEvent>>> {
    return subscribe<VotequorumEvent>(this.#connector, {
      ...options,
      start: startTracking,
      decode: decodeEvent,
    });
  }

  /** Makes this process the quorum device of its node. @throws the errors of `QuorumDevice.register` */
  registerDevice(name: string, signal?: AbortSignal): Promise<QuorumDevice> {
    return QuorumDevice.register(this.#connector, name, signal);
  }

  /**
   * Unregisters a quorum device that another process has registered.
   * @throws CsError CS_ERR_NOT_EXIST when there is none, CS_ERR_INVALID_PARAM when it has another name
   */
  async unregisterDevice(name: string, signal?: AbortSignal): Promise<void> {
    const operation = "votequorum qdevice_unregister";
    const fields = { name: deviceNameToWire(name, operation) };
    await this.#send(REQUEST_ID.deviceUnregister, deviceNameRequest, fields, operation, signal);
  }

  async #send<T>(
    id: number,
    layout: Struct<T>,
    fields: T,
    operation: string,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const request = encodeRequest(id, layout, fields);
    await ask(await this.#connector.shared(signal), request, operation, signal);
  }
}
