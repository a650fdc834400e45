import { type AddressOf, fixedMemory, MessageHeaders, Vectors } from "./message-headers.ts";
import { ADDRESS_BYTES } from "./socket-addresses.ts";

const MSG_DONTWAIT = 0x40;
const EAGAIN = 11;
const EINTR = 4;
/** Enough for the packets of one token visit to a large cluster. The ring sends no more until they are gone. */
const WAITING_MAX = 100_000;

/** An errno value, or 0 for success. */
export type Errno = number;

interface Waiting {
  readonly packet: Uint8Array;
  readonly address: Uint8Array;
  readonly addressBytes: number;
}

interface Calls {
  readonly addressOf: AddressOf;
  sendMessages(descriptor: number, headers: ArrayBuffer | Uint8Array, count: number, flags: number): number;
  errno(): Errno;
}

/**
 * Calls `sendmmsg`, and returns how many messages were sent, or the negated errno of the first. An ICMP error about an
 * earlier datagram fails the next call once, whatever its destination, so a call that fails is repeated.
 */
export function sendMessages(
  calls: Calls,
  descriptor: number,
  headers: ArrayBuffer | Uint8Array,
  count: number,
): number {
  for (let isRepeat = false; ;) {
    const sent = calls.sendMessages(descriptor, headers, count, MSG_DONTWAIT);
    if (sent > 0) return sent;
    const errno = calls.errno();
    if (errno === EINTR) continue;
    if (errno === EAGAIN || isRepeat) return -errno;
    isRepeat = true;
  }
}

/** Datagrams that the system had no room for, in the order in which they were sent. */
export class WaitingDatagrams {
  readonly #calls: Calls;
  readonly #descriptor: number;
  #queue: Waiting[] = [];
  #next = 0;
  readonly #header = new MessageHeaders(1);
  readonly #vector = new Vectors(1);
  readonly #name = new Uint8Array(fixedMemory(ADDRESS_BYTES));
  readonly #nameAddress: number;

  constructor(calls: Calls, descriptor: number) {
    this.#calls = calls;
    this.#descriptor = descriptor;
    this.#nameAddress = Number(calls.addressOf(this.#name));
    this.#header.setVectors(0, Number(calls.addressOf(new Uint8Array(this.#vector.memory))), 1);
  }

  get length(): number {
    return this.#queue.length - this.#next;
  }

  /** Queues a datagram, or drops it if the queue is full. The packet must not be modified afterwards. */
  add(packet: Uint8Array, address: Uint8Array, addressBytes: number): void {
    if (this.length < WAITING_MAX) this.#queue.push({ packet, address, addressBytes });
  }

  clear(): void {
    this.#queue = [];
    this.#next = 0;
  }

  /** Sends queued datagrams until the kernel's buffer is full again. */
  flush(): void {
    for (; this.#next < this.#queue.length; this.#next++) {
      const { packet, address, addressBytes } = this.#queue[this.#next]!;
      if (this.sendNow(packet, address, addressBytes) === EAGAIN) {
        this.#forgetSent();
        return;
      }
    }
    this.clear();
  }

  /** Removes sent datagrams only when they fill half of the queue, so that an entry is moved once on average. */
  #forgetSent(): void {
    if (2 * this.#next < this.#queue.length) return;
    this.#queue = this.#queue.slice(this.#next);
    this.#next = 0;
  }

  /** Sends one datagram at once, bypassing the queue. */
  sendNow(packet: Uint8Array, address: Uint8Array, addressBytes: number): Errno {
    this.#name.set(address);
    this.#header.setName(0, this.#nameAddress, addressBytes);
    this.#vector.set(0, Number(this.#calls.addressOf(packet)), packet.length);
    return Math.max(0, -sendMessages(this.#calls, this.#descriptor, this.#header.memory, 1));
  }
}
