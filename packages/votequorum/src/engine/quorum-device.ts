import type { CsErrorName } from "@corosync/engine";
import type { ServerConnection } from "@corosync/ipc";
import { DEVICE_OPERATION, NODE_FLAG } from "../protocol/message-ids.ts";
import type { RingSender } from "./ring-sender.ts";
import type { VoteState } from "./vote-state.ts";

/** Answers a client that waited. */
export type Answer = (server: ServerConnection, error: CsErrorName | null) => void;

/** The quorum device of this node: a process that polls, and may cast votes (spec services-quorum-cmap-cfg 3.11). */
export class QuorumDevice {
  #registering: { readonly server: ServerConnection; readonly name: string } | null = null;
  #cancelTimer: (() => void) | null = null;
  /** Whether a synchronization is waiting for the device to poll. */
  awaitsPoll = false;

  /** @param onVote called for each poll that casts a vote for the latest installed ring */
  constructor(
    readonly state: VoteState,
    readonly sender: RingSender,
    readonly answer: Answer,
    readonly onVote: () => void,
  ) {}

  get registered(): boolean {
    return this.state.us.has(NODE_FLAG.deviceRegistered);
  }

  /** Whether a client waits for the end of its registration. */
  isRegistering(server: ServerConnection): boolean {
    return this.#registering?.server === server;
  }

  /** Starts a registration. Returns the response status, or "pending" if the response follows on delivery. */
  register(server: ServerConnection, name: string): CsErrorName | null | "pending" {
    const { host, deviceCanOperate, deviceName } = this.state;
    if (!deviceCanOperate) {
      host.log("info", REGISTRATION_DISABLED);
      return "CS_ERR_ACCESS";
    }
    if (this.registered) {
      if (name === deviceName) return null;
      host.logRarely("warning", "re-register", otherName(name, deviceName, "re-register"));
      return "CS_ERR_EXIST";
    }
    if (this.#registering !== null) {
      host.logRarely(
        "warning",
        "registering",
        "A quorum device cannot register yet, because another registration is in progress",
      );
      return "CS_ERR_TRY_AGAIN";
    }
    this.#registering = { server, name };
    this.sender.deviceRegistration(DEVICE_OPERATION.register, name);
    return "pending";
  }

  /** Handles the delivery of this node's own registration. */
  registrationDelivered(name: string): void {
    if (this.registered) return;
    const { state } = this;
    const registering = this.#registering;
    if (registering?.name !== name) {
      const text = "Ignoring the registration of a quorum device, because no client is waiting for it";
      state.host.logRarely("warning", "origin", text);
      return;
    }
    this.#registering = null;
    if (state.deviceName === "") state.deviceName = name;
    const same = name === state.deviceName;
    if (same) {
      state.us.setFlag(NODE_FLAG.deviceRegistered, true);
      // A synchronization sends the device's votes anyway, and in the order that new nodes need.
      if (!state.host.synchronizing) this.sender.deviceNodeInfo();
      this.sender.ownNodeInfo();
    } else state.host.log("warning", otherName(name, state.deviceName, "register"));
    this.answer(registering.server, same ? null : "CS_ERR_EXIST");
  }

  /** Frees the device name if the client disconnects while its registration is on the ring, as nobody will poll. */
  connectionClosed(server: ServerConnection): void {
    const registering = this.#registering;
    if (registering?.server !== server) return;
    this.#registering = null;
    this.sender.deviceRegistration(DEVICE_OPERATION.unregister, registering.name);
  }

  unregister(name: string): CsErrorName | null {
    const error = this.#errorFor(name);
    if (error !== null) return error;
    this.#stopTimer();
    const { us } = this.state;
    const hadInformation = us.extraInformation.length > 0;
    us.clearDeviceFlags();
    // C sends this message even if there was no information, and nodes older than 3.2 log a warning for each.
    if (hadInformation) this.sender.extraInformation();
    this.sender.ownNodeInfo();
    this.sender.deviceRegistration(DEVICE_OPERATION.unregister, name);
    return null;
  }

  rename(oldName: string, newName: string): CsErrorName | null {
    const error = this.#errorFor(oldName);
    if (error === null) this.sender.deviceReconfigure(oldName, newName);
    return error;
  }

  /** @param sameRing whether the device knows of the present ring */
  poll(name: string, castsVote: boolean, sameRing: boolean): CsErrorName | null {
    const { us, deviceCanOperate, options } = this.state;
    if (!deviceCanOperate) return "CS_ERR_ACCESS";
    if (this.registered && !sameRing) return "CS_ERR_MESSAGE_ERROR";
    const error = this.#errorFor(name);
    if (error !== null) return error;
    const before = us.flags;
    us.setFlag(NODE_FLAG.deviceAlive, true);
    us.setFlag(NODE_FLAG.deviceCastsVote, castsVote);
    if (us.flags !== before) this.sender.ownNodeInfo();
    this.#startTimer(options.deviceTimeoutMs);
    this.awaitsPoll = false;
    if (castsVote) this.onVote();
    return null;
  }

  allowMasterWins(name: string, allow: boolean): CsErrorName | null {
    const { us, deviceCanOperate } = this.state;
    if (!deviceCanOperate) return "CS_ERR_ACCESS";
    const error = this.#errorFor(name);
    if (error !== null) return error;
    const before = us.flags;
    us.setFlag(NODE_FLAG.deviceMasterWins, allow);
    if (us.flags !== before) this.sender.ownNodeInfo();
    this.state.setDeviceMasterWins(allow);
    return null;
  }

  /** Publishes bytes about the device to all nodes. No bytes withdraw the information. */
  setExtraInformation(information: Uint8Array): CsErrorName | null {
    if (!this.state.deviceCanOperate) return "CS_ERR_ACCESS";
    if (!this.registered) return "CS_ERR_NOT_EXIST";
    this.state.us.extraInformation = information;
    this.sender.extraInformation();
    return null;
  }

  /** Makes the synchronization wait for a live device to poll, up to the sync timeout. */
  syncStarted(): void {
    this.awaitsPoll = false;
    const { us, host, options, deviceName } = this.state;
    if (!this.registered || !us.has(NODE_FLAG.deviceAlive)) return;
    const ms = options.deviceSyncTimeoutMs;
    this.#startTimer(ms);
    this.awaitsPoll = true;
    host.log("info", `Waiting up to ${ms} ms for the vote of quorum device ${deviceName}`);
  }

  #errorFor(name: string): CsErrorName | null {
    if (!this.registered) return "CS_ERR_NOT_EXIST";
    return name === this.state.deviceName ? null : "CS_ERR_INVALID_PARAM";
  }

  #startTimer(ms: number): void {
    this.#cancelTimer?.();
    this.#cancelTimer = this.state.host.setTimer(ms, () => this.#timedOut());
  }

  #stopTimer(): void {
    if (this.#cancelTimer === null) return;
    this.#cancelTimer();
    this.#cancelTimer = null;
    this.awaitsPoll = false;
  }

  #timedOut(): void {
    this.#cancelTimer = null;
    this.awaitsPoll = false;
    const { us, host, deviceName } = this.state;
    if (!us.has(NODE_FLAG.deviceAlive)) return;
    us.setFlag(NODE_FLAG.deviceAlive | NODE_FLAG.deviceCastsVote, false);
    host.log("info", `Quorum device ${deviceName} has stopped polling`);
    this.sender.ownNodeInfo();
  }
}

const REGISTRATION_DISABLED =
  "The quorum device cannot register with this configuration. Run corosync --explain for the reason";

function otherName(name: string, old: string, action: string): string {
  return `Quorum device ${name} cannot ${action}, because the cluster's device is ${old}`;
}
