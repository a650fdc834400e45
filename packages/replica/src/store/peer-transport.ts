import { isIP, type Socket } from "node:net";
import { encodeMessage, type Offer } from "../protocol/messages.ts";
import { type Clock, SYSTEM_CLOCK } from "./clock.ts";
import type { Receive } from "./tls-connection.ts";

/** A transfer goes through the group up to this size, so that small states need no connection. */
const GROUP_BYTES = 1024 * 1024;
/** How long a transfer goes through the group before TCP is offered again. The time doubles with each attempt. */
const RETRY_MS = 2000;

/** Most members never transfer that much, so Node's TLS is loaded when it is first needed. */
const loadTls = () => import("./tls-connection.ts");

/** Carries large transfers past the group, which would bring them to every node and delay all other messages. */
export class PeerTransport {
  /** The address or name of each node, from the configuration. */
  addresses: ReadonlyMap<number, string> = new Map();
  /** Returns the address that the ring uses for a node that is listed by name. It does not reject. */
  ringAddress: (nodeId: number) => Promise<string | undefined> = async () => undefined;
  #lastOffer: Offer | null = null;
  readonly #outgoing = new Set<Socket>();
  #incoming: Socket | null = null;
  /** The last connection was made but did not carry its transfer to the end, as happens with a wrong MTU. */
  #wasBroken = false;
  #isClosed = false;
  /** The parts that the group has not delivered yet. Each transfer has at most one. */
  readonly #undelivered = new Map<Uint8Array, (isDelivered: boolean) => void>();

  /**
   * @param port the TCP port on which this member listens; 0 for any, false for none
   * @param multicast resolves when the group has room for more
   * @param warn reports why a transfer has to go through the group
   */
  constructor(
    readonly nodeId: number,
    readonly port: number | false,
    readonly multicast: (message: Uint8Array) => Promise<void>,
    readonly warn: (text: string) => void,
    readonly clock: Clock = SYSTEM_CLOCK,
  ) {}

  /** Sends a transfer. It ends early when the engine or the connection is lost; the receiver then asks again. */
  async send(transfer: number, messages: Iterable<Uint8Array>): Promise<void> {
    let socket: Socket | null = null;
    let bytes = 0;
    let retry = { attempts: 0, dueMs: 0 };
    try {
      for (const message of messages) {
        bytes += message.length;
        if (socket === null && bytes > GROUP_BYTES && this.clock.monotonicMs() >= retry.dueMs) {
          socket = await this.#open(transfer, retry.attempts === 0);
          retry = {
            attempts: retry.attempts + 1,
            dueMs: this.clock.monotonicMs() + RETRY_MS * 2 ** retry.attempts,
          };
        }
        if (this.#isClosed) return;
        if (socket !== null) await (await loadTls()).sendFrame(socket, message);
        else if (!(await this.#sendThroughGroup(message))) return;
      }
    } catch {
      return;
    } finally {
      socket?.end();
    }
  }

  /** Takes each message of this member that the group delivers. */
  delivered(bytes: Uint8Array): void {
    for (const [message, settle] of this.#undelivered) if (Buffer.compare(message, bytes) === 0) settle(true);
  }

  /** Ends the transfers that wait for the group. */
  disconnected(): void {
    for (const settle of this.#undelivered.values()) settle(false);
  }

  /** Waits for the delivery, because parts that filled the node's queue would delay its writes, leases and probes. */
  async #sendThroughGroup(message: Uint8Array): Promise<boolean> {
    const delivery = new Promise<boolean>((resolve) => this.#undelivered.set(message, resolve));
    try {
      await this.multicast(message);
      return await delivery;
    } finally {
      this.#undelivered.delete(message);
    }
  }

  /** Accepts the offer of another member. After a broken connection one transfer uses the group. */
  receive(nodeId: number, offer: Offer, receive: Receive): void {
    const declines = this.#wasBroken || this.#isClosed || this.port === false;
    this.#wasBroken = false;
    this.#incoming?.destroy();
    this.#lastOffer = offer;
    if (!declines) void this.#connect(nodeId, offer, receive);
  }

  async #connect(nodeId: number, offer: Offer, receive: Receive): Promise<void> {
    const host = await this.#hostOf(nodeId);
    const { connectToPeer, HAS_PRE_SHARED_KEYS } = await loadTls();
    if (!HAS_PRE_SHARED_KEYS || host === undefined || this.#isClosed || offer !== this.#lastOffer) return;
    this.#incoming = connectToPeer(host, offer, receive)
      .on("secureConnect", () => {
        this.#wasBroken = true;
      })
      .on("end", () => {
        this.#wasBroken = false;
      });
  }

  /** Ends all transfers. */
  close(): void {
    this.#isClosed = true;
    this.disconnected();
    for (const socket of this.#outgoing) socket.destroy();
    this.#incoming?.destroy();
  }

  async #hostOf(nodeId: number): Promise<string | undefined> {
    const listed = this.addresses.get(nodeId);
    if (listed === undefined || isIP(listed) !== 0) return listed;
    return (await this.ringAddress(nodeId)) ?? listed;
  }

  async #open(transfer: number, warns: boolean): Promise<Socket | null> {
    const host = await this.#hostOf(this.nodeId);
    if (this.port === false || host === undefined) return null;
    const { acceptPeer, HAS_PRE_SHARED_KEYS } = await loadTls();
    if (!HAS_PRE_SHARED_KEYS) return null;
    try {
      const socket = await acceptPeer(host, this.port, (endpoint) => {
        // A multicast fails only when the engine is lost, and the replica hears of that by itself.
        this.multicast(encodeMessage({ kind: "offer", transfer, ...endpoint })).catch(() => undefined);
      });
      this.#outgoing.add(socket);
      return socket.on("close", () => this.#outgoing.delete(socket));
    } catch (error) {
      const { message } = error as Error;
      const advice = "TCP will be tried again. See the option tcpPort.";
      if (warns)
        this.warn(
          `is being sent to a new member through the ring, which is slower than TCP: ${message}. ${advice}`,
        );
      return null;
    }
  }
}
