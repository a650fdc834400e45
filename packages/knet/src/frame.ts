import { ReceivedLabel } from "@corosync/crypto/internal";

/**
 * The frames of knet as they are before they are sealed (spec knet 2). Numbers are big-endian.
 *
 * ```
 * all     version 1 | type | sender's host id (2) | pad (2)
 * data    … | sequence (2) | compression | pad | broadcast | fragments | fragment | channel | payload
 * ping    … | link | time (8) | nonce (8) | sequence (2) | timed | optional receipt (12)
 * probe   … | link | size (2) | filler
 * ```
 * A pong is the ping with another type and sender, without the receipt, and so is the answer to a probe, without the
 * filler. Nonce and receipt belong to replay protection (spec replay 4); C has 16 bytes of time and no receipt.
 */
export const FrameType = { Data: 0x00, Ping: 0x81, Pong: 0x82, Probe: 0x83, ProbeAnswer: 0x84 } as const;

export const VERSION = 1;
/** The length of the shortest valid frame. */
export const FRAME_BYTES_MIN = 7;
export const DATA_HEADER_BYTES = 14;
export const PING_BYTES = 26;
export const PROBE_HEADER_BYTES = 9;
/** The length of the longest header, which every MTU leaves free (spec knet 2.2). */
export const HEADER_BYTES_MAX = 26;

/** The maximum length of a message, also after decompression. */
export const MESSAGE_BYTES_MAX = 65_536;
/** Newer releases of libknet reject a message of 255 fragments. */
export const FRAGMENTS_MAX = 254;
/** The channel of cluster messages; another one carries frames of Ethernet. */
export const MESSAGE_CHANNEL = 0;

const SEQUENCE_AT = 6;
const COMPRESSION_AT = 8;
const BROADCAST_AT = 10;
const FRAGMENTS_AT = 11;
const FRAGMENT_AT = 12;
const CHANNEL_AT = 13;
const PING_COMPRESSION_AT = 5;
const LINK_AT = 6;
const TIME_AT = 7;
const NONCE_AT = 15;
const PING_SEQUENCE_AT = 23;
const TIMED_AT = 25;
const SIZE_AT = 7;

/** The most recently opened frame, read in place. Read only the fields that its type has. */
export class ReceivedFrame {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly label = new ReceivedLabel();
  length = 0;

  constructor(capacityBytes: number) {
    this.bytes = new Uint8Array(capacityBytes);
    this.view = new DataView(this.bytes.buffer);
  }

  get version(): number {
    return this.bytes[0]!;
  }
  get type(): number {
    return this.bytes[1]!;
  }
  get hostId(): number {
    return this.view.getUint16(2);
  }

  get sequence(): number {
    return this.view.getUint16(SEQUENCE_AT);
  }
  get compression(): number {
    return this.bytes[COMPRESSION_AT]!;
  }
  get fragments(): number {
    return this.bytes[FRAGMENTS_AT]!;
  }
  /** The number of the fragment, counted from 1. It is 0 if the message is not fragmented. */
  get fragment(): number {
    return this.bytes[FRAGMENT_AT]!;
  }
  get channel(): number {
    return this.bytes[CHANNEL_AT]!;
  }

  /** The number of the link, in all types but data. */
  get link(): number {
    return this.bytes[LINK_AT]!;
  }
  /** When the ping left, in milliseconds of its sender's clock. */
  get timeMs(): number {
    return this.view.getFloat64(TIME_AT);
  }
  get nonce(): Uint8Array {
    return this.bytes.subarray(NONCE_AT, PING_SEQUENCE_AT);
  }
  get pingSequence(): number {
    return this.view.getUint16(PING_SEQUENCE_AT);
  }
  /** The compression format that the sender of the ping uses. C leaves this byte 0. */
  get pingCompression(): number {
    return this.bytes[PING_COMPRESSION_AT]!;
  }
  /** Whether this is a periodic ping. */
  get timed(): boolean {
    return this.bytes[TIMED_AT] === 1;
  }
  /** The size that a probe states. Only its author knows the order of these two bytes. */
  get probeSize(): number {
    return this.view.getUint16(SIZE_AT);
  }

  /** The answer to a ping or a probe. */
  answer(type: number, hostId: number): Uint8Array {
    const frame = this.bytes.slice(0, type === FrameType.Pong ? PING_BYTES : PROBE_HEADER_BYTES);
    writeHeader(frame, type, hostId);
    return frame;
  }
}

function writeHeader(frame: Uint8Array, type: number, hostId: number): void {
  frame[0] = VERSION;
  frame[1] = type;
  frame[2] = hostId >> 8;
  frame[3] = hostId;
}

/** Writes the 14 bytes before a payload; `fragment` is counted from 1. */
export function writeDataHeader(
  frame: Uint8Array,
  hostId: number,
  sequence: number,
  compression: number,
  broadcast: boolean,
  fragments: number,
  fragment: number,
): void {
  writeHeader(frame, FrameType.Data, hostId);
  frame[4] = 0;
  frame[5] = 0;
  frame[SEQUENCE_AT] = sequence >> 8;
  frame[SEQUENCE_AT + 1] = sequence;
  frame[COMPRESSION_AT] = compression;
  frame[9] = 0;
  frame[BROADCAST_AT] = broadcast ? 1 : 0;
  frame[FRAGMENTS_AT] = fragments;
  frame[FRAGMENT_AT] = fragments === 1 ? 0 : fragment;
  frame[CHANNEL_AT] = MESSAGE_CHANNEL;
}

export function pingFrame(
  hostId: number,
  link: number,
  timeMs: number,
  sequence: number,
  timed: boolean,
  compression = 0,
  nonce: ArrayLike<number> = [],
  receipt: ArrayLike<number> = [],
): Uint8Array {
  const frame = new Uint8Array(PING_BYTES + receipt.length);
  const view = new DataView(frame.buffer);
  writeHeader(frame, FrameType.Ping, hostId);
  frame[LINK_AT] = link;
  frame[PING_COMPRESSION_AT] = compression;
  view.setFloat64(TIME_AT, timeMs);
  frame.set(nonce, NONCE_AT);
  frame.set(receipt, PING_BYTES);
  view.setUint16(PING_SEQUENCE_AT, sequence);
  frame[TIMED_AT] = timed ? 1 : 0;
  return frame;
}

/** @param length the length of the frame, which is padded with zeros */
export function probeFrame(hostId: number, link: number, size: number, length: number): Uint8Array {
  const frame = new Uint8Array(length);
  writeHeader(frame, FrameType.Probe, hostId);
  frame[LINK_AT] = link;
  new DataView(frame.buffer).setUint16(SIZE_AT, size);
  return frame;
}
