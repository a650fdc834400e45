import { ByteSpan } from "@corosync/codec";
import { extraInformationMessage } from "../protocol/extra-information.ts";
import { DEVICE_FLAGS, DEVICE_NODE_ID, RING_FN } from "../protocol/message-ids.ts";
import { deviceReconfigure, deviceRegistration, nodeInfo, reconfigure } from "../protocol/ring-messages.ts";
import type { VoteState } from "./vote-state.ts";

interface Waiting {
  readonly fn: number;
  /** Of two waiting messages with the same subject only one is sent, see `#wait`. */
  readonly subject: string;
  /** Encodes the message. Called again at each attempt to send it. */
  encode(): Uint8Array;
}

const NODE = "node";
const DEVICE = "device";
const EXTRA = "extra information";

/**
 * Multicasts to votequorum on every node. When the ring has no room, messages are queued in order and retried after the
 * next token; C loses them (spec services-quorum-cmap-cfg 3.7).
 */
export class RingSender {
  #waiting: Waiting[] = [];
  #retrying = false;
  /** The messages about this node that were multicast and have not come back yet. */
  #nodeInfosInFlight = 0;
  /** The same count for the messages with extra information. */
  #extrasInFlight = 0;
  /** False while the members of a new ring may not know this node. */
  #introduced = true;

  constructor(readonly state: VoteState) {}

  /** Whether no message is queued. */
  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /**
   * Suppresses messages about the device until `introduce` is called in the new ring. C nodes exit when they hear of
   * the device of a node that they do not know (spec 3.4).
   */
  ringChanged(): void {
    this.#introduced = false;
    this.#waiting = this.#waiting.filter(({ subject }) => subject !== DEVICE);
  }

  /** Sends the first messages in a new ring: about this node, then about its device. */
  introduce(): void {
    this.#introduced = true;
    this.ownNodeInfo();
    if (this.state.us.extraInformation.length > 0) this.extraInformation();
    this.deviceNodeInfo();
  }

  /** Sends the state of this node, as of the moment at which the message leaves. */
  ownNodeInfo(): void {
    const { us } = this.state;
    this.#send({
      fn: RING_FN.nodeInfo,
      subject: NODE,
      encode: () =>
        nodeInfo.encode({ nodeId: us.id, votes: us.votes, expectedVotes: us.expectedVotes, flags: us.flags }),
    });
  }

  /**
   * The other nodes believe the last message about this one. That can be outdated, because the messages of a
   * synchronization overtake earlier ones (spec totem 10.5), so the state of the device is then sent again.
   */
  ownNodeInfoDelivered(flags: number): void {
    this.#nodeInfosInFlight = Math.max(0, this.#nodeInfosInFlight - 1);
    const isOutdated = ((flags ^ this.state.us.flags) & DEVICE_FLAGS) !== 0;
    if (isOutdated && this.#nodeInfosInFlight === 0) this.ownNodeInfo();
  }

  /** Sends the device's votes, unless `introduce` is still to come and will send them. */
  deviceNodeInfo(): void {
    if (!this.#introduced) return;
    const { device } = this.state;
    this.#send({
      fn: RING_FN.nodeInfo,
      subject: DEVICE,
      encode: () =>
        nodeInfo.encode({ nodeId: DEVICE_NODE_ID, votes: device.votes, expectedVotes: 0, flags: 0 }),
    });
  }

  /** Sends the extra information of this node's device, as of the moment at which the message leaves. */
  extraInformation(): void {
    const { us } = this.state;
    const encode = () => extraInformationMessage.encode({ nodeId: us.id, information: us.extraInformation });
    this.#send({ fn: RING_FN.extraInformation, subject: EXTRA, encode });
  }

  /** Sends the information again if the last message about it is outdated, as `ownNodeInfoDelivered` does. */
  ownExtraInformationDelivered(information: Uint8Array): void {
    this.#extrasInFlight = Math.max(0, this.#extrasInFlight - 1);
    const current = this.state.us.extraInformation;
    const isCurrent =
      information.length === current.length && information.every((byte, i) => byte === current[i]);
    if (!isCurrent && this.#extrasInFlight === 0) this.extraInformation();
  }

  reconfigure(parameter: number, nodeId: number, value: number): void {
    const encode = () => reconfigure.encode({ nodeId, value, parameter });
    this.#send({ fn: RING_FN.reconfigure, subject: `reconfigure ${parameter} ${nodeId}`, encode });
  }

  deviceRegistration(operation: number, name: string): void {
    const encode = () => deviceRegistration.encode({ operation, name });
    this.#send({ fn: RING_FN.deviceRegistration, subject: `registration ${operation} ${name}`, encode });
  }

  deviceReconfigure(oldName: string, newName: string): void {
    const encode = () => deviceReconfigure.encode({ oldName, newName });
    this.#send({ fn: RING_FN.deviceReconfigure, subject: `device name ${oldName}`, encode });
  }

  #send(message: Waiting): void {
    this.#wait(message);
    if (this.#flush() || this.#retrying) return;
    this.#retrying = true;
    this.state.host.afterToken(() => {
      this.#retrying = !this.#flush();
      return !this.#retrying;
    });
  }

  /**
   * Queues a message, replacing an earlier one with the same subject. Messages about this node and its device keep
   * their queue positions instead, because the node's must come before the device's. They are encoded when they are
   * sent, so they are still up to date.
   */
  #wait(message: Waiting): void {
    const others = this.#waiting.filter(({ subject }) => subject !== message.subject);
    if (message.fn === RING_FN.nodeInfo && others.length < this.#waiting.length) return;
    this.#waiting = [...others, message];
  }

  /** Sends queued messages while there is room. Returns false if some remain. */
  #flush(): boolean {
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      if (!this.state.host.multicast(next.fn, new ByteSpan(next.encode()))) return false;
      this.#waiting.shift();
      if (next.subject === NODE) this.#nodeInfosInFlight++;
      if (next.subject === EXTRA) this.#extrasInFlight++;
    }
    return true;
  }
}
