import type { Socket } from "node:net";
import { encodeJson, type Offer } from "./messages.ts";
import { joinLine, openLine, sendOnLine } from "./state-line.ts";

/** A transfer goes through the group up to this size, so that small states need no connection. */
const GROUP_BYTES = 1024 * 1024;

/** Carries transfers between members: through the group, or on a connection of their own when they are large. */
export class StateCourier {
  /** The address or name of each node, from the configuration. */
  addresses: ReadonlyMap<number, string> = new Map();
  readonly #outgoing = new Set<Socket>();
  #incoming: Socket | null = null;
  /** The last connection was made but did not carry its transfer to the end, as happens with a wrong MTU. */
  #wasBroken = false;
  #isClosed = false;

  /**
   * @param port the TCP port on which large states are offered; 0 for any, false for none
   * @param multicast resolves when the group has room for more
   * @param warn reports why a large state has to go through the group
   */
  constructor(
    readonly nodeId: number,
    readonly port: number | false,
    readonly multicast: (message: Uint8Array) => Promise<void>,
    readonly warn: (text: string) => void,
  ) {}

  /** Sends a transfer. It ends early when the engine or the connection is lost; the receiver then asks again. */
  async send(to: string, number: number, messages: Iterable<Uint8Array>): Promise<void> {
    let line: Socket | null = null;
    let bytes = 0;
    try {
      for (const message of messages) {
        if (bytes <= GROUP_BYTES && bytes + message.length > GROUP_BYTES) line = await this.#open(to, number);
        if (this.#isClosed) return;
        bytes += message.length;
        await (line === null ? this.multicast(message) : sendOnLine(line, message));
      }
    } catch {
      return;
    } finally {
      line?.end();
    }
  }

  /** Accepts the offer of a member on another node. After a broken connection one transfer uses the group. */
  receive(nodeId: number, offer: Offer, take: (message: Uint8Array) => void): void {
    const host = this.addresses.get(nodeId);
    const declines = this.#wasBroken || this.#isClosed || this.port === false;
    this.#wasBroken = false;
    this.#incoming?.destroy();
    if (declines || host === undefined) return;
    this.#incoming = joinLine(host, offer, take)
      .on("secureConnect", () => {
        this.#wasBroken = true;
      })
      .on("end", () => {
        this.#wasBroken = false;
      });
  }

  close(): void {
    this.#isClosed = true;
    for (const line of this.#outgoing) line.destroy();
    this.#incoming?.destroy();
  }

  async #open(to: string, number: number): Promise<Socket | null> {
    const host = this.addresses.get(this.nodeId);
    if (this.port === false || host === undefined) return null;
    try {
      const line = await openLine(host, this.port, (port, key) => {
        this.multicast(encodeJson({ kind: "offer", to, number, port, key })).catch(() => undefined);
      });
      this.#outgoing.add(line);
      return line.on("close", () => this.#outgoing.delete(line));
    } catch (error) {
      const { name, message } = error as Error;
      const reason = name === "AbortError" ? `it did not connect to ${host} by TCP` : message;
      this.warn(
        `goes to member ${to} through the ring, which is slower: ${reason}. See the option transferPort.`,
      );
      return null;
    }
  }
}
