import type { ByteSpan } from "@corosync/codec";
import type { ClientConnection } from "@corosync/ipc";
import type { RingId } from "@corosync/service";
import {
  abortable,
  ask,
  CsError,
  encodeRequest,
  type ServiceConnector,
  type Subscription,
  type SubscriptionEvent,
  subscribe,
} from "@corosync/service";
import { Waiters } from "@corosync/support";
import { REQUEST_ID } from "../protocol/message-ids.ts";
import {
  deviceMasterWinsRequest,
  deviceNameRequest,
  devicePollRequest,
  deviceUpdateRequest,
} from "../protocol/requests.ts";
import { deviceNameToWire } from "./device-name-text.ts";
import { decodeEvent, startTracking, type VotequorumEvent } from "./votequorum-event.ts";

/** The events of a quorum device. The device must poll again after each `members` event. */
export type DeviceEvents = Subscription<SubscriptionEvent<VotequorumEvent>>;

/**
 * Makes this process the quorum device of its node. It must poll within `quorum.device.timeout`, and immediately after
 * each membership change, because the whole ring's synchronization waits for that poll for up to
 * `quorum.device.sync_timeout`. After a reconnect the device is registered again, but casts no vote until it polls.
 */
export class QuorumDevice implements AsyncDisposable {
  #name: string;
  #events!: DeviceEvents;
  #connection: ClientConnection | null = null;
  #ringId: RingId | null = null;
  /** Polls that are waiting for the first ring id on a new connection. They get null if the device is closed. */
  readonly #awaitingRing = new Waiters<RingId | null>();
  #isClosed = false;

  private constructor(name: string) {
    this.#name = name;
  }

  /**
   * Registers a device. The devices of all nodes must have the same name.
   * @throws CsError CS_ERR_EXIST when a device with a different name exists, CS_ERR_ACCESS when the configuration does
   *   not allow a device, CS_ERR_TRY_AGAIN while another one is registering, CS_ERR_INVALID_PARAM for a name that is
   *   not 1 to 254 bytes long
   */
  static async register(
    connector: ServiceConnector,
    name: string,
    signal?: AbortSignal,
  ): Promise<QuorumDevice> {
    const device = new QuorumDevice(deviceNameToWire(name, "votequorum qdevice_register"));
    device.#events = await subscribe<VotequorumEvent>(connector, {
      start: (connection, signal) => device.#start(connection, signal),
      decode: (event) => device.#decode(event),
      ...(signal === undefined ? {} : { signal }),
    });
    void device.#events.closed.then(() => {
      device.#isClosed = true;
      device.#awaitingRing.resolve(null);
    });
    return device;
  }

  /** The events of votequorum, on the device's connection. */
  get events(): DeviceEvents {
    return this.#events;
  }

  /** The ring of the latest `members` event, even if that event has not been read yet. */
  get ringId(): RingId | null {
    return this.#ringId;
  }

  /**
   * Reports that the device is alive, and whether it casts its votes for this node.
   * @param ringId the ring that the decision applies to. Defaults to the latest ring; on a new connection the call
   *   waits until that is known
   * @throws CsError CS_ERR_MESSAGE_ERROR when the ring has changed, CS_ERR_NOT_EXIST when the device is no longer
   *   registered, CS_ERR_ACCESS when the configuration no longer allows it
   */
  async poll(castsVote: boolean, ringId: RingId | null = this.#ringId, signal?: AbortSignal): Promise<void> {
    const operation = "votequorum qdevice_poll";
    const ring = ringId ?? (await this.#nextRing(operation, signal));
    const fields = {
      name: this.#name,
      castVote: castsVote ? 1 : 0,
      ringNodeId: ring.representative,
      ringSequence: BigInt(ring.sequence),
    };
    await this.#ask(encodeRequest(REQUEST_ID.devicePoll, devicePollRequest, fields), operation, signal);
  }

  /**
   * Sets whether the partition with this device is quorate, whatever its votes are.
   * @throws CsError
   */
  async allowMasterWins(allow: boolean, signal?: AbortSignal): Promise<void> {
    const fields = { name: this.#name, allow: allow ? 1 : 0 };
    const request = encodeRequest(REQUEST_ID.deviceMasterWins, deviceMasterWinsRequest, fields);
    await this.#ask(request, "votequorum qdevice_master_wins", signal);
  }

  /** Renames the device on all nodes. @throws CsError */
  async rename(name: string, signal?: AbortSignal): Promise<void> {
    const operation = "votequorum qdevice_update";
    const newName = deviceNameToWire(name, operation);
    const fields = { oldName: this.#name, newName };
    await this.#ask(encodeRequest(REQUEST_ID.deviceUpdate, deviceUpdateRequest, fields), operation, signal);
    this.#name = newName;
  }

  /**
   * Unregisters the device, and closes the connection.
   * @throws CsError; the connection is closed even then
   */
  async unregister(signal?: AbortSignal): Promise<void> {
    try {
      const request = encodeRequest(REQUEST_ID.deviceUnregister, deviceNameRequest, { name: this.#name });
      await this.#ask(request, "votequorum qdevice_unregister", signal);
    } finally {
      await abortable(this.close(), signal);
    }
  }

  /** Closes the connection. The device stays registered, but its votes stop counting when nobody polls. */
  close(): Promise<void> {
    return this.#events.close();
  }

  /** The same as `close()`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #start(connection: ClientConnection, signal: AbortSignal): Promise<void> {
    this.#ringId = null;
    const request = encodeRequest(REQUEST_ID.deviceRegister, deviceNameRequest, { name: this.#name });
    await ask(connection, request, "votequorum qdevice_register", signal);
    await startTracking(connection, signal);
    this.#connection = connection;
  }

  #decode(bytes: ByteSpan): VotequorumEvent | null {
    const event = decodeEvent(bytes);
    if (event?.type === "members") {
      this.#ringId = event.ringId;
      this.#awaitingRing.resolve(event.ringId);
    }
    return event;
  }

  /** @throws CsError when the device is closed before a ring id arrives */
  async #nextRing(operation: string, signal: AbortSignal | undefined): Promise<RingId> {
    const ringId = this.#isClosed ? null : await this.#awaitingRing.wait(signal);
    if (ringId === null) throw new CsError("CS_ERR_BAD_HANDLE", operation);
    return ringId;
  }

  async #ask(request: Uint8Array, operation: string, signal: AbortSignal | undefined): Promise<void> {
    if (this.#connection === null) throw new CsError("CS_ERR_BAD_HANDLE", operation);
    await ask(this.#connection, request, operation, signal);
  }
}
