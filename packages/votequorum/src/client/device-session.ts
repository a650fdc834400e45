import type { ByteSpan } from "@corosync/codec";
import type { RingId } from "@corosync/engine";
import {
  abortable,
  ask,
  CsError,
  encodeRequest,
  type ServiceConnector,
  type Subscription,
  type SubscriptionEvent,
  subscribe,
} from "@corosync/engine";
import type { ClientConnection } from "@corosync/ipc";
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

/**
 * A subscription to the votequorum events that a quorum device receives. The device must call `poll` again after each
 * `members` event.
 */
export type DeviceEvents = Subscription<SubscriptionEvent<VotequorumEvent>>;

/**
 * This process's registration as the quorum device of its node. A quorum device casts additional votes for the node.
 * `Votequorum.registerDevice` returns this object.
 *
 * The process must call `poll` at least once per `quorum.device.timeout`. It must also call `poll` immediately after
 * each membership change, because the synchronization of the whole ring waits for that call for up to
 * `quorum.device.sync_timeout`.
 *
 * Calls wait during a reconnect. The device is then registered again, but it casts no vote until the next `poll`.
 */
export class QuorumDevice implements AsyncDisposable {
  #name: string;
  #events!: DeviceEvents;
  #connection: ClientConnection | null = null;
  /** The calls that wait until a lost connection is replaced, or the device is closed. */
  readonly #awaitingConnection = new Waiters();
  #ringId: RingId | null = null;
  /** Polls that are waiting for the first ring id on a new connection. They get null if the device is closed. */
  readonly #awaitingRing = new Waiters<RingId | null>();
  #isClosed = false;

  private constructor(name: string) {
    this.#name = name;
  }

  /**
   * Registers this process as the quorum device of its node. The devices of all nodes must have the same name.
   *
   * @throws CsError with one of these codes:
   * - CS_ERR_EXIST: a device with a different name exists.
   * - CS_ERR_ACCESS: the configuration does not allow a quorum device.
   * - CS_ERR_TRY_AGAIN: another registration is in progress.
   * - CS_ERR_INVALID_PARAM: the name is not 1 to 254 bytes long.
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
      device.#awaitingConnection.resolve();
    });
    return device;
  }

  /** The votequorum events that arrive on the device's connection. */
  get events(): DeviceEvents {
    return this.#events;
  }

  /**
   * The ring id of the latest `members` event, even if the program has not read that event yet. Null until the first
   * such event arrives on the current connection.
   */
  get ringId(): RingId | null {
    return this.#ringId;
  }

  /**
   * Tells the daemon that the device is alive, and whether the device casts its votes for this node.
   *
   * @param ringId the ring that the decision applies to. Defaults to the latest ring. On a new connection, the call
   *   waits until the latest ring is known.
   * @throws CsError CS_ERR_MESSAGE_ERROR if the ring has changed, CS_ERR_NOT_EXIST if the device is no longer
   *   registered, or CS_ERR_ACCESS if the configuration no longer allows a device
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
   * Turns the mode `master_wins` on or off. In this mode, the partition that the device votes for is quorate even if it
   * has too few votes.
   *
   * @throws CsError if the request fails
   */
  async allowMasterWins(allow: boolean, signal?: AbortSignal): Promise<void> {
    const fields = { name: this.#name, allow: allow ? 1 : 0 };
    const request = encodeRequest(REQUEST_ID.deviceMasterWins, deviceMasterWinsRequest, fields);
    await this.#ask(request, "votequorum qdevice_master_wins", signal);
  }

  /** Renames the device on all nodes. @throws CsError if the request fails */
  async rename(name: string, signal?: AbortSignal): Promise<void> {
    const operation = "votequorum qdevice_update";
    const newName = deviceNameToWire(name, operation);
    const fields = { oldName: this.#name, newName };
    await this.#ask(encodeRequest(REQUEST_ID.deviceUpdate, deviceUpdateRequest, fields), operation, signal);
    this.#name = newName;
  }

  /**
   * Unregisters the device, and closes its connection.
   *
   * @throws CsError if the request fails. The connection is closed in that case too.
   */
  async unregister(signal?: AbortSignal): Promise<void> {
    try {
      const request = encodeRequest(REQUEST_ID.deviceUnregister, deviceNameRequest, { name: this.#name });
      await this.#ask(request, "votequorum qdevice_unregister", signal);
    } finally {
      await abortable(this.close(), signal);
    }
  }

  /**
   * Closes the device's connection. The device stays registered, but its votes stop counting when no process polls for
   * it.
   */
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
    this.#awaitingConnection.resolve();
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
    while (!this.#connection.isOpen && !this.#isClosed) await this.#awaitingConnection.wait(signal);
    await ask(this.#connection, request, operation, signal);
  }
}
