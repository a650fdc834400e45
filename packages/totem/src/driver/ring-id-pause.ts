import { ByteSpan } from "@corosync/codec";
import type { EventLoop } from "./event-loop.ts";

/** The most packets that wait for the ring id store, in each direction. Further ones are dropped, as by a socket. */
const HELD_PACKETS_MAX = 256;
/** How long `writeEnded` waits, in milliseconds. */
const STORE_AT_CLOSE_MS = 1000;

/**
 * Persistent storage for the sequence number of a node's latest ring, so that no ring id is reused after a restart. The
 * usual implementation is `RingIdFile`.
 */
export interface RingIdStore {
  /** Returns the stored ring sequence number, or 0 if none has been stored. */
  load(): number;
  /**
   * Stores a ring sequence number. The method must return, or its promise resolve, only when the number would survive a
   * crash of the process. The ring is paused until then.
   * @throws if the number cannot be stored
   */
  store(sequence: number): void | Promise<void>;
}

interface PauseHost {
  readonly loop: EventLoop;
  readonly ringIds: RingIdStore;
  /** The time after which the other nodes could exclude this one. */
  silenceLimitMs(): number;
  hasPeers(): boolean;
  /** Reports that a write has taken longer than `silenceLimitMs`. The pause continues. */
  stalled(): void;
  /** Reports that the sequence could not be stored. A pause then never ends, so the host must stop the ring. */
  failed(error: Error): void;
  /** These three end a pause: they send the held packets, run the timers that are due, and take the received packets. */
  send(nodeId: number, token: Uint8Array): void;
  wake(): void;
  receive(packet: ByteSpan, from: string): void;
}

/**
 * Pauses the ring while its sequence is being written: it gets no packets and no timers, and its commit token is held
 * back. To the protocol this is a pause of the process, but the event loop continues to serve everything else.
 */
export class RingIdPause {
  readonly #host: PauseHost;
  #state: "running" | "paused" | "closed" = "running";
  /** Resolves when the write in progress has ended. */
  #write: Promise<void> | null = null;
  readonly #incoming: { readonly packet: ByteSpan; readonly from: string }[] = [];
  readonly #outgoing: { readonly nodeId: number; readonly token: Uint8Array }[] = [];

  constructor(host: PauseHost) {
    this.#host = host;
  }

  get isPaused(): boolean {
    return this.#state === "paused";
  }

  /** Stores a ring sequence, and pauses unless the store is synchronous. */
  store(sequence: number): void {
    try {
      const write = this.#host.ringIds.store(sequence);
      if (!(write instanceof Promise)) return;
      this.#state = "paused";
      this.#write = this.#resumeAfter(write, sequence);
    } catch (error) {
      this.#host.failed(error as Error);
    }
  }

  holdIncoming(packet: ByteSpan, from: string): void {
    if (this.#incoming.length < HELD_PACKETS_MAX)
      this.#incoming.push({ packet: new ByteSpan(packet.copy()), from });
  }

  holdOutgoing(nodeId: number, token: Uint8Array): void {
    if (this.#outgoing.length < HELD_PACKETS_MAX) this.#outgoing.push({ nodeId, token });
  }

  discardIncoming(): void {
    this.#incoming.length = 0;
  }

  /** After this, the host is no longer called, even when a write ends. */
  close(): void {
    this.#state = "closed";
  }

  /** Waits for the write in progress, because its directory may be used next. Gives up if the disk stalls. */
  async writeEnded(): Promise<void> {
    const write = this.#write;
    if (write === null) return;
    await new Promise<void>((resolve) => {
      const cancel = this.#host.loop.setTimer(STORE_AT_CLOSE_MS, resolve);
      void write.then(cancel).then(resolve);
    });
  }

  async #resumeAfter(write: Promise<void>, sequence: number): Promise<void> {
    const host = this.#host;
    try {
      let isInTime = await this.#awaitWrite(write);
      // A node whose every write is too slow would stop the others each time it rejoins. It waits for a fast one.
      while (!isInTime && this.isPaused && host.hasPeers())
        isInTime = await this.#awaitWrite(host.ringIds.store(sequence));
      // An error of the ring must be an uncaught exception, as with any other packet, not a rejection.
      host.loop.schedule(() => this.#resume());
    } catch (error) {
      if (this.isPaused) host.failed(error as Error);
    }
  }

  /** @returns whether the write ended before the other nodes could exclude this one */
  async #awaitWrite(write: void | Promise<void>): Promise<boolean> {
    let isInTime = true;
    const cancel = this.#host.loop.setTimer(this.#host.silenceLimitMs(), () => {
      isInTime = false;
      if (this.isPaused) this.#host.stalled();
    });
    try {
      await write;
    } finally {
      cancel();
    }
    return isInTime;
  }

  #resume(): void {
    if (!this.isPaused) return;
    this.#state = "running";
    this.#write = null;
    for (const { nodeId, token } of this.#outgoing.splice(0)) this.#host.send(nodeId, token);
    // Timers come first, as after a pause of the process: they decide whether the packets are too old.
    this.#host.wake();
    // Each packet may begin the next pause, or cause the rest to be discarded.
    while (this.#state === "running") {
      const held = this.#incoming.shift();
      if (held === undefined) return;
      this.#host.receive(held.packet, held.from);
    }
  }
}
