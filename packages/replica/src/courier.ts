import type { Socket } from "node:net";
import { type Door, encodeJson, type Offer } from "./messages.ts";
import type { Lines, Take } from "./replica-host.ts";
import { frame, frameReader, joinLine, openLines, sendOnLine } from "./tls-line.ts";

/** A transfer goes through the group up to this size, so that small states need no connection. */
const GROUP_BYTES = 1024 * 1024;

/**
 * Carries the messages that bypass the group: the commands of a solo, and large states. The group would carry a state
 * to every node, and delay all other messages of the ring meanwhile.
 */
export class Courier {
  /** The address or name of each node, from the configuration. */
  addresses: ReadonlyMap<number, string> = new Map();
  readonly #outgoing = new Set<Socket>();
  #incoming: Socket | null = null;
  /** The last connection was made but did not carry its transfer to the end, as happens with a wrong MTU. */
  #wasBroken = false;
  /** How many invitations in a row have failed. */
  #failedInvitations = 0;
  #isClosed = false;

  /**
   * @param port the TCP port on which this member listens; 0 for any, false for none
   * @param multicast resolves when the group has room for more
   * @param warn reports why something has to go through the group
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
  receive(nodeId: number, offer: Offer, take: Take): void {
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

  /** Opens the lines of a solo: see `ReplicaHost.invite`. */
  invite(term: number, count: number, take: Take): Lines | null {
    const host = this.addresses.get(this.nodeId);
    if (this.port === false || host === undefined) return null;
    const lines: Socket[] = [];
    const stop = new AbortController();
    let isWanted = true;
    openLines(
      { host, port: this.port, count },
      (door) => this.#tell(encodeJson({ kind: "invitation", term, ...door })),
      (line) => (isWanted ? lines.push(line.on("data", frameReader(line, take))) : line.destroy()),
      stop,
    ).then(
      () => {
        this.#failedInvitations = 0;
      },
      (error: Error) => {
        // A single failure mostly means that a member was busy.
        if (!isWanted || ++this.#failedInvitations !== 2) return;
        const connected = lines.map(({ remoteAddress }) => remoteAddress).join(", ") || "none";
        const unanswered = `not all members connected to ${host} by TCP (connected: ${connected}); the rest are busy or blocked`;
        this.#warnOfRing("is written", unanswered, error);
      },
    );
    return {
      send: (message) => {
        const framed = frame(message);
        for (const line of lines) line.write(framed);
      },
      close: () => {
        isWanted = false;
        stop.abort();
        for (const line of lines) line.destroy();
      },
    };
  }

  /** Connects to a soloist: see `ReplicaHost.accept`. */
  accept(nodeId: number, door: Door, take: Take): Lines | null {
    const host = this.addresses.get(nodeId);
    if (this.port === false || host === undefined) return null;
    const line = joinLine(host, door, take);
    return { send: (message) => void line.write(frame(message)), close: () => void line.destroy() };
  }

  /** Ends all transfers. The lines of a solo are closed by the replica. */
  close(): void {
    this.#isClosed = true;
    for (const line of this.#outgoing) line.destroy();
    this.#incoming?.destroy();
  }

  async #open(to: string, number: number): Promise<Socket | null> {
    const host = this.addresses.get(this.nodeId);
    if (this.port === false || host === undefined) return null;
    let opened: Socket | null = null;
    await openLines(
      { host, port: this.port, count: 1 },
      (door) => this.#tell(encodeJson({ kind: "offer", to, number, ...door })),
      (line) => {
        this.#outgoing.add(line);
        opened = line.on("close", () => this.#outgoing.delete(line));
      },
    ).catch((error: Error) =>
      this.#warnOfRing(`goes to member ${to}`, `it did not connect to ${host} by TCP`, error),
    );
    return opened;
  }

  /** A multicast fails only when the engine is lost, and the replica hears of that by itself. */
  #tell(message: Uint8Array): void {
    this.multicast(message).catch(() => undefined);
  }

  #warnOfRing(what: string, unanswered: string, { name, message }: Error): void {
    const reason = name === "AbortError" ? unanswered : message;
    this.warn(`${what} through the ring, which is slower: ${reason}. See the option tcpPort.`);
  }
}
