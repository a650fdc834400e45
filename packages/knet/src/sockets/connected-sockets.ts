import type { Socket } from "node:dgram";
import { closeSocket, isCongested } from "./node-socket.ts";
import type { Endpoint, SendOutcome } from "./peer-socket.ts";

/** One connected socket for each peer, kept in step with a list of peers that changes. */
export class ConnectedSockets {
  readonly #opened = new Map<number, { readonly endpoint: Endpoint; readonly socket: ConnectedSocket }>();
  #peers: ReadonlyMap<number, Endpoint> = new Map();
  #changes: Promise<void> = Promise.resolve();
  readonly #open: (endpoint: Endpoint) => Promise<ConnectedSocket>;

  /** @param open makes a socket to a peer */
  constructor(open: (endpoint: Endpoint) => Promise<ConnectedSocket>) {
    this.#open = open;
  }

  get(peerId: number): ConnectedSocket | undefined {
    return this.#opened.get(peerId)?.socket;
  }

  /** Whether any of the sockets is congested. */
  get congested(): boolean {
    for (const { socket } of this.#opened.values()) if (socket.congested) return true;
    return false;
  }

  /**
   * Closes the sockets to removed peers at once, and opens sockets to new peers.
   * @throws the system's first error when some sockets cannot be opened; the others are still opened
   */
  async setPeers(peers: ReadonlyMap<number, Endpoint>): Promise<void> {
    this.#peers = peers;
    const closings: Promise<void>[] = [];
    for (const [peerId, { endpoint, socket }] of this.#opened) {
      if (this.#isListed(peerId, endpoint)) continue;
      this.#opened.delete(peerId);
      closings.push(socket.close());
    }
    const opening = this.#changes.then(() => this.#openMissing());
    this.#changes = opening.catch(() => {});
    await Promise.all([opening, ...closings]);
  }

  close(): Promise<void> {
    return this.setPeers(new Map());
  }

  /** Calls must not overlap, or they could open two sockets to one peer. */
  async #openMissing(): Promise<void> {
    const errors: unknown[] = [];
    for (const [peerId, endpoint] of this.#peers) {
      if (!this.#isListed(peerId, endpoint) || this.#opened.has(peerId)) continue;
      try {
        const socket = await this.#open(endpoint);
        // The peer may have been removed while its socket was being opened.
        if (this.#isListed(peerId, endpoint)) this.#opened.set(peerId, { endpoint, socket });
        else await socket.close();
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }

  #isListed(peerId: number, { address, port }: Endpoint): boolean {
    const listed = this.#peers.get(peerId);
    return listed?.address === address && listed.port === port;
  }
}

/** A bound socket with one destination. If there is no route to it, the socket stays open and connects later. */
export class ConnectedSocket {
  #state: "idle" | "connecting" | "connected" | "closed" = "idle";
  readonly #address: string;
  readonly #port: number;
  readonly #portUnreachable: () => void;

  private constructor(
    readonly socket: Socket,
    address: string,
    port: number,
    portUnreachable: () => void,
  ) {
    this.#address = address;
    this.#port = port;
    this.#portUnreachable = portUnreachable;
    socket.on("error", this.#noteError);
  }

  /** The kernel reports an ICMP error once, to the next read or send. Other errors are left to the sender's timers. */
  readonly #noteError: SendOutcome = (error) => {
    if (error?.code === "ECONNREFUSED") this.#portUnreachable();
  };

  /**
   * @param socket a bound socket; it is connected when this resolves, unless there is no route
   * @param portUnreachable called when the destination's host says that no socket has the port
   */
  static async open(
    socket: Socket,
    address: string,
    port: number,
    portUnreachable = (): void => {},
  ): Promise<ConnectedSocket> {
    const connected = new ConnectedSocket(socket, address, port, portUnreachable);
    await new Promise<unknown>((resolve) => connected.#connect(resolve));
    return connected;
  }

  /** Sends a slice of `bytes`. A packet that cannot be sent is dropped. */
  send(bytes: Uint8Array, offset: number, length: number): void {
    if (this.#state !== "connected") return;
    this.socket.send(bytes, offset, length, this.#noteError);
  }

  /** Connects if necessary, sends a packet, and reports the result to `outcome`. */
  sendReporting(bytes: Uint8Array, outcome: SendOutcome): void {
    const sent: SendOutcome = (error) => {
      this.#noteError(error);
      outcome(error);
    };
    if (this.#state === "connected") this.socket.send(bytes, sent);
    else
      this.#connect((error) => {
        if (error !== null || this.#state !== "connected") outcome(error);
        else this.socket.send(bytes, sent);
      });
  }

  /** Whether sent packets are still waiting for the kernel to accept them. */
  get congested(): boolean {
    return this.#state === "connected" && isCongested(this.socket);
  }

  /** Closes the socket. Packets that are sent from now on are lost. */
  close(): Promise<void> {
    this.#state = "closed";
    return closeSocket(this.socket);
  }

  /** Tries to connect, unless already connected or connecting. This fails while there is no route. */
  #connect(outcome: SendOutcome): void {
    if (this.#state !== "idle") {
      outcome(null);
      return;
    }
    this.#state = "connecting";
    // Node passes an error to the callback, although its types do not declare one.
    this.socket.connect(this.#port, this.#address, (...[error]: (NodeJS.ErrnoException | undefined)[]) => {
      if (this.#state === "connecting") this.#state = error ? "idle" : "connected";
      outcome(error ?? null);
    });
  }
}
