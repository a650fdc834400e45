import type { Struct } from "@corosync/codec";
import {
  ask,
  decodeResponse,
  encodeRequest,
  type ServiceConnector,
  type Subscription,
  type SubscriptionEvent,
  subscribe,
} from "@corosync/engine";
import { signalOf } from "@corosync/support";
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
import {
  decodeInformationEvent,
  type ExtraInformationChange,
  getExtraInformation,
  setExtraInformation,
  startTrackingInformation,
} from "./extra-information.ts";
import { type VoteInformation, voteInformation } from "./vote-information.ts";
import { decodeEvent, startTracking, type VotequorumEvent } from "./votequorum-event.ts";

/**
 * The client of the votequorum service, available as `cluster.votequorum`. It reads and changes votes, and registers a
 * quorum device. The service exists only if `quorum.provider` is `corosync_votequorum`.
 *
 * @example
 * ```ts
 * import { connect } from "@corosync/client";
 *
 * const cluster = await connect();
 * const { totalVotes, expectedVotes, quorum } = await cluster.votequorum.information();
 * console.log(`${totalVotes} of ${expectedVotes} votes are present, and ${quorum} are needed`);
 * await cluster.close();
 * ```
 */
export class Votequorum {
  readonly #connector: ServiceConnector;

  constructor(connector: ServiceConnector) {
    this.#connector = connector;
  }

  /**
   * Returns the votes of a node, together with the cluster's total votes and the number of votes needed for quorum.
   *
   * @param nodeId the node to query. Defaults to 0, which means the local node.
   * @throws CsError CS_ERR_NOT_EXIST for a node that the local node has never seen
   */
  async information(nodeId = 0, signal?: AbortSignal): Promise<VoteInformation> {
    const operation = "votequorum getinfo";
    const request = encodeRequest(REQUEST_ID.getInfo, getInfoRequest, { nodeId });
    const response = await ask(await this.#connector.shared(signal), request, operation, signal);
    return voteInformation(decodeResponse(response, getInfoResponse, operation));
  }

  /**
   * Sets the number of expected votes for the whole cluster.
   *
   * @throws CsError CS_ERR_INVALID_PARAM if more votes than `expectedVotes` are already present, or if the change would
   *   lose quorum
   */
  setExpectedVotes(expectedVotes: number, signal?: AbortSignal): Promise<void> {
    const fields = { expectedVotes };
    return this.#send(REQUEST_ID.setExpected, setExpectedRequest, fields, "votequorum setexpected", signal);
  }

  /**
   * Sets the votes of one node. The change takes effect on all nodes.
   *
   * @throws CsError CS_ERR_NAME_NOT_FOUND for a node that the local node has never seen, or CS_ERR_INVALID_PARAM if the
   *   change would put quorum out of reach
   */
  setVotes(nodeId: number, votes: number, signal?: AbortSignal): Promise<void> {
    const fields = { nodeId, votes };
    return this.#send(REQUEST_ID.setVotes, setVotesRequest, fields, "votequorum setvotes", signal);
  }

  /**
   * Subscribes to votequorum's events. The subscription reports the current state immediately, and then each change.
   * After a reconnect, it reports the current state again.
   *
   * @throws CsError if the request fails, or the signal's reason if the signal aborts before tracking has begun
   */
  async track(
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<Subscription<SubscriptionEvent<VotequorumEvent>>> {
    const signal = signalOf(options);
    return await subscribe<VotequorumEvent>(this.#connector, {
      ...(signal && { signal }),
      start: startTracking,
      decode: decodeEvent,
    });
  }

  /**
   * Registers this process as the quorum device of its node. The process must then call `poll` on the result regularly.
   *
   * @throws the errors of `QuorumDevice.register`
   */
  registerDevice(name: string, signal?: AbortSignal): Promise<QuorumDevice> {
    return QuorumDevice.register(this.#connector, name, signal);
  }

  /**
   * Unregisters a quorum device that another process has registered.
   *
   * @throws CsError CS_ERR_NOT_EXIST if no device is registered, or CS_ERR_INVALID_PARAM if the device has another name
   */
  async unregisterDevice(name: string, signal?: AbortSignal): Promise<void> {
    const operation = "votequorum qdevice_unregister";
    const fields = { name: deviceNameToWire(name, operation) };
    await this.#send(REQUEST_ID.deviceUnregister, deviceNameRequest, fields, operation, signal);
  }

  /**
   * Returns the bytes that the quorum device of a node has published. The result is empty if there are none.
   *
   * @throws CsError with one of these codes:
   * - CS_ERR_NOT_EXIST: the local node has never seen that node.
   * - CS_ERR_ACCESS: the configuration does not allow a quorum device.
   * - CS_ERR_NOT_SUPPORTED: the daemon has no extra information, as is the case in C Corosync before 3.2.
   */
  async extraInformation(nodeId: number, signal?: AbortSignal): Promise<Uint8Array> {
    return getExtraInformation(await this.#connector.shared(signal), nodeId, signal);
  }

  /**
   * Publishes up to 4096 bytes about the local node's quorum device to all nodes. An empty array withdraws the
   * information, and so does unregistering the device. The daemon does not keep the bytes across a restart.
   *
   * @throws CsError with one of these codes:
   * - CS_ERR_NOT_EXIST: the local node has no registered device.
   * - CS_ERR_INVALID_PARAM: there are more than 4096 bytes.
   * - CS_ERR_ACCESS or CS_ERR_NOT_SUPPORTED: as for `extraInformation`.
   */
  async setExtraInformation(information: Uint8Array, signal?: AbortSignal): Promise<void> {
    await setExtraInformation(await this.#connector.shared(signal), information, signal);
  }

  /**
   * Subscribes to the extra information of all nodes. The subscription reports each node that has information, and then
   * each change. After a reconnect, it reports the current information again.
   *
   * @throws CsError CS_ERR_NOT_SUPPORTED as for `extraInformation`, or the signal's reason if the signal aborts before
   *   tracking has begun
   */
  async trackExtraInformation(
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<Subscription<SubscriptionEvent<ExtraInformationChange>>> {
    const signal = signalOf(options);
    return await subscribe<ExtraInformationChange>(this.#connector, {
      ...(signal && { signal }),
      start: startTrackingInformation,
      decode: decodeInformationEvent,
    });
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
