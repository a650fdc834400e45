import { type AddressOf, fixedMemory, MessageHeaders } from "./message-headers.ts";
import { ADDRESS_BYTES, type AddressTexts } from "./socket-addresses.ts";

const MSG_DONTWAIT = 0x40;
const MSG_ERRQUEUE = 0x2000;
const ECONNREFUSED = 111;
/** `struct cmsghdr`, `struct sock_extended_err` and the address of the host that sent the error. */
const CONTROL_BYTES = 64;
const ERRNO_AT = 16;
/** In `struct sockaddr_in` and `struct sockaddr_in6`. */
const PORT_AT = 2;
/** The most errors that are read at once, so that a flood of them cannot keep the event loop from running. */
const READ_MAX = 64;

interface Calls {
  readonly addressOf: AddressOf;
  receiveMessages(descriptor: number, headers: ArrayBuffer, count: number, flags: number): number;
}

/** The errors that the kernel queues for a socket with IP_RECVERR, each with the destination of its datagram. */
export class ErrorQueue {
  readonly #header = new MessageHeaders(1);
  readonly #destination = new DataView(fixedMemory(ADDRESS_BYTES));
  readonly #control = new DataView(fixedMemory(CONTROL_BYTES));
  readonly #calls: Calls;
  readonly #descriptor: number;
  readonly #texts: AddressTexts;

  constructor(calls: Calls, descriptor: number, texts: AddressTexts) {
    this.#calls = calls;
    this.#descriptor = descriptor;
    this.#texts = texts;
  }

  /** Reads the queued errors, and returns how many there were. Only "port unreachable" is reported. */
  read(portUnreachable: (address: string, port: number) => void): number {
    const calls = this.#calls;
    const descriptor = this.#descriptor;
    for (let count = 0; count < READ_MAX; count++) {
      // Every call overwrites the two lengths.
      this.#header.setName(0, Number(calls.addressOf(this.#destination)), ADDRESS_BYTES);
      this.#header.setControl(0, Number(calls.addressOf(this.#control)), CONTROL_BYTES);
      if (calls.receiveMessages(descriptor, this.#header.memory, 1, MSG_ERRQUEUE | MSG_DONTWAIT) < 1)
        return count;
      if (this.#header.controlBytes(0) > ERRNO_AT && this.#control.getUint32(ERRNO_AT, true) === ECONNREFUSED)
        portUnreachable(this.#texts.text(this.#destination, 0), this.#destination.getUint16(PORT_AT, false));
    }
    return READ_MAX;
  }
}
