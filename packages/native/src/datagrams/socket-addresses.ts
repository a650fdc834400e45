import { fixedMemory } from "./message-headers.ts";

const AF_INET = 2;
const AF_INET6 = 10;
/** The size of `struct sockaddr_in6`, the larger of the two address structures. */
export const ADDRESS_BYTES = 28;
const IN4_BYTES = 16;
/** The maximum number of sender addresses that are cached as text. */
const TEXTS_MAX = 1024;

/** The functions of the C library that turn addresses into bytes and back. */
export interface AddressCalls {
  /** `inet_pton`: returns 1 if the text is a valid address. */
  parse(family: number, text: string, bytes: Uint8Array): number;
  /** `inet_ntop` */
  format(family: number, bytes: Uint8Array): string;
  /** `if_nametoindex`: 0 for an unknown interface. */
  interfaceIndex(name: string): number;
}

/** Writes a `struct sockaddr` and returns its length. @throws RangeError when the address is not numeric */
export function writeAddress(view: DataView, address: string, port: number, calls: AddressCalls): number {
  const isSix = address.includes(":");
  const [host = "", zone] = address.split("%");
  const bytes = new Uint8Array(view.buffer, view.byteOffset + (isSix ? 8 : 4), isSix ? 16 : 4);
  if (calls.parse(isSix ? AF_INET6 : AF_INET, host, bytes) !== 1)
    throw new RangeError(`${address} is not a numeric address`);
  view.setUint16(0, isSix ? AF_INET6 : AF_INET, true);
  view.setUint16(2, port, false);
  if (!isSix) return IN4_BYTES;
  if (zone !== undefined) view.setUint32(24, calls.interfaceIndex(zone) || Number(zone) || 0, true);
  return ADDRESS_BYTES;
}

/** Converts the addresses of senders to text, and caches the results. */
export class AddressTexts {
  readonly #calls: AddressCalls;
  /** Keyed by the last 32 bits of the address, which differ within a cluster. */
  #texts = new Map<number, { readonly bytes: Uint8Array; readonly text: string }>();

  constructor(calls: AddressCalls) {
    this.#calls = calls;
  }

  /** @param at the offset of a `struct sockaddr` */
  text(view: DataView, at: number): string {
    const isSix = view.getUint16(at, true) === AF_INET6;
    const from = at + (isSix ? 8 : 4);
    const length = isSix ? 16 : 4;
    const key = view.getUint32(from + length - 4, true);
    const known = this.#texts.get(key);
    if (known !== undefined && equals(known.bytes, view, from, length)) return known.text;
    const bytes = new Uint8Array(fixedMemory(length));
    bytes.set(new Uint8Array(view.buffer, view.byteOffset + from, length));
    const text = isSix ? this.#calls.format(AF_INET6, bytes) : bytes.join(".");
    if (this.#texts.size >= TEXTS_MAX) this.#texts = new Map();
    this.#texts.set(key, { bytes, text });
    return text;
  }
}

function equals(bytes: Uint8Array, view: DataView, at: number, length: number): boolean {
  if (bytes.length !== length) return false;
  for (let i = 0; i < length; i++) if (bytes[i] !== view.getUint8(at + i)) return false;
  return true;
}
