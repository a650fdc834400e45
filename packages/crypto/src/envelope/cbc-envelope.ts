import { AuthkeyError, type FillRandom } from "../authkey.ts";
import { checkBytes } from "../check-bytes.ts";
import { fillSystemRandom } from "../system-random.ts";
import type { PacketFormat } from "./envelope-options.ts";
import type { LabelCipher } from "./label-cipher.ts";
import {
  DecryptionError,
  type Envelope,
  isOpenFailure,
  OpenFailure,
  type PacketLabel,
} from "./packet-envelope.ts";
import { FORMAT_MARK, HEADER_BYTES, Header, MAX_PACKET_BYTES, SALT_BYTES } from "./packet-layout.ts";
import {
  DATA_AT,
  type PacketAuthenticator,
  type PacketCipher,
  type PacketScratch,
  packetStart,
  SALT_AT,
} from "./packet-scratch.ts";
import { SaltPool } from "./salt-pool.ts";

/** The block size when there is no cipher. */
const NO_BLOCKS = 0;

/** The two ciphers of an envelope that encrypts: one for the data, and one for the label in the salt. */
interface Encryption {
  readonly cipher: PacketCipher;
  readonly labels: LabelCipher;
}

/**
 * Encrypts and then authenticates, using the given implementations of HMAC and CBC. The layout is
 * `salt | ciphertext | HMAC of all before`. This is how knet seals its frames (spec knet 3). Packets of corosync 2.3.5
 * have the additional prefix `FE FE 00 00` (spec totem 16).
 */
export class CbcEnvelope implements Envelope {
  readonly overheadBytes: number;
  readonly carriesLabels: boolean;
  readonly #scratch: PacketScratch;
  readonly #authenticator: PacketAuthenticator;
  readonly #encryption: Encryption | null;
  readonly #saltPool: SaltPool;
  readonly #digest: Uint8Array;
  /** The offset of a packet in the scratch buffer. */
  readonly #packetAt: number;
  readonly #hasHeader: boolean;
  readonly #headerBytes: number;
  /** Offset of the data in a packet. */
  readonly #dataOffset: number;
  readonly #digestBytes: number;
  /** The block size of the cipher, or `NO_BLOCKS`. */
  readonly #blockBytes: number;
  #wiped = false;

  /**
   * @param scratch the buffer that the authenticator and the cipher work on
   * @param encryption null if packets are only authenticated
   */
  constructor(
    scratch: PacketScratch,
    authenticator: PacketAuthenticator,
    encryption: Encryption | null,
    fillRandom: FillRandom | undefined,
    format: PacketFormat,
  ) {
    this.#scratch = scratch;
    this.#authenticator = authenticator;
    this.#encryption = encryption;
    this.carriesLabels = encryption !== null;
    this.#saltPool = new SaltPool(fillRandom ?? fillSystemRandom);
    this.#packetAt = packetStart(format);
    this.#hasHeader = format === "corosync2";
    this.#headerBytes = this.#hasHeader ? HEADER_BYTES : 0;
    this.#dataOffset = this.#headerBytes + (encryption === null ? 0 : SALT_BYTES);
    this.#digestBytes = authenticator.digestBytes;
    this.#digest = new Uint8Array(this.#digestBytes);
    this.#blockBytes = encryption === null ? NO_BLOCKS : encryption.cipher.blockBytes;
    // Padding adds at most one block, but the MTU formula of C reserves two (spec totem 16).
    this.overheadBytes = this.#dataOffset + 2 * this.#blockBytes + this.#digestBytes;
  }

  sealedLength(plainLength: number): number {
    return this.#dataOffset + this.#paddedLength(plainLength) + this.#digestBytes;
  }

  plainLimit(sealedBytes: number): number {
    const room = sealedBytes - this.#dataOffset - this.#digestBytes;
    if (this.#blockBytes === NO_BLOCKS) return room;
    const wholeBlocksLength = room - (room % this.#blockBytes);
    // Padding takes at least one byte of the last block.
    return wholeBlocksLength - 1;
  }

  encrypt(plain: Uint8Array): Uint8Array {
    checkBytes("the plaintext", plain);
    const packet = new Uint8Array(this.sealedLength(plain.length));
    this.seal(plain, 0, plain.length, packet, 0);
    return packet;
  }

  decrypt(packet: Uint8Array): Uint8Array {
    checkBytes("the packet", packet);
    const plain = new Uint8Array(packet.length);
    const result = this.open(packet, 0, packet.length, plain, 0);
    if (isOpenFailure(result)) throw new DecryptionError(result);
    return plain.subarray(0, result);
  }

  seal(
    plain: Uint8Array,
    offset: number,
    length: number,
    out: Uint8Array,
    outOffset: number,
    label?: PacketLabel,
  ): number {
    const sealedLength = this.sealedLength(length);
    if (this.#wiped) throw new AuthkeyError("the authkey has been wiped");
    if (offset < 0 || length < 0 || offset + length > plain.length)
      throw new RangeError(
        `plaintext of ${length} bytes at offset ${offset} exceeds the buffer of ${plain.length} bytes`,
      );
    if (sealedLength > MAX_PACKET_BYTES)
      throw new RangeError(`sealed packet of ${sealedLength} bytes exceeds the maximum datagram size`);
    if (outOffset < 0 || outOffset + sealedLength > out.length)
      throw new RangeError(
        `sealed packet of ${sealedLength} bytes at offset ${outOffset} exceeds the output buffer of ${out.length} bytes`,
      );

    const scratch = this.#scratch;
    const packetAt = this.#packetAt;
    if (this.#hasHeader) {
      scratch[packetAt + Header.cipherTypeAt] = FORMAT_MARK;
      scratch[packetAt + Header.hashTypeAt] = FORMAT_MARK;
      scratch[packetAt + Header.firstReservedAt] = 0;
      scratch[packetAt + Header.secondReservedAt] = 0;
    }
    scratch.set(plain.subarray(offset, offset + length), packetAt + this.#dataOffset);
    const encryption = this.#encryption;
    if (encryption !== null) {
      const paddedLength = this.#paddedLength(length);
      const padding = paddedLength - length;
      // The call of `fill` costs more than this loop over at most one block.
      for (let i = length; i < paddedLength; i++) scratch[DATA_AT + i] = padding;
      if (label === undefined) this.#saltPool.take(scratch, SALT_AT);
      else encryption.labels.encrypt(label, scratch, SALT_AT);
      encryption.cipher.encrypt(paddedLength);
    }
    const authenticatedLength = sealedLength - this.#digestBytes;
    this.#authenticator.digest(authenticatedLength, this.#digest);
    out.set(scratch.subarray(packetAt, packetAt + authenticatedLength), outOffset);
    const digestAt = outOffset + authenticatedLength;
    for (let i = 0; i < this.#digestBytes; i++) out[digestAt + i] = this.#digest[i]!;
    return sealedLength;
  }

  open(
    packet: Uint8Array,
    offset: number,
    length: number,
    out: Uint8Array,
    outOffset: number,
    label?: PacketLabel,
  ): number {
    // As in C, the marks are checked before the exact length, so a short packet of another format is reported as such.
    const hasHeader = this.#hasHeader;
    if (length <= this.#headerBytes || offset < 0 || offset + length > packet.length)
      return OpenFailure.TooShort;
    if (this.#wiped) return OpenFailure.InvalidDigest;
    if (hasHeader && packet[offset + Header.cipherTypeAt] !== FORMAT_MARK) return OpenFailure.CipherType;
    if (hasHeader && packet[offset + Header.hashTypeAt] !== FORMAT_MARK) return OpenFailure.HashType;
    const authenticatedLength = length - this.#digestBytes;
    const dataLength = authenticatedLength - this.#dataOffset;
    const blockBytes = this.#blockBytes;
    if (dataLength < blockBytes) return OpenFailure.TooShort;
    if (blockBytes !== NO_BLOCKS && dataLength % blockBytes !== 0) return OpenFailure.Padding;
    const room = out.length - outOffset;
    // The exact length of the plaintext is known only after decryption, but padding is at most one block.
    if (outOffset < 0 || length > MAX_PACKET_BYTES || dataLength - blockBytes > room)
      return OpenFailure.TooLong;

    const scratch = this.#scratch;
    scratch.set(packet.subarray(offset, offset + authenticatedLength), this.#packetAt);
    this.#authenticator.digest(authenticatedLength, this.#digest);
    if (!this.#digestMatches(packet, offset + authenticatedLength)) return OpenFailure.InvalidDigest;
    if (hasHeader && usesReservedBytes(packet, offset)) return OpenFailure.ReservedBits;

    let plainLength = dataLength;
    const encryption = this.#encryption;
    if (encryption !== null) {
      encryption.cipher.decrypt(dataLength);
      const padding = this.#paddingOf(dataLength);
      if (padding === null) return OpenFailure.Padding;
      plainLength -= padding;
    }
    if (plainLength > room) return OpenFailure.TooLong;
    if (label !== undefined) encryption?.labels.decrypt(packet, offset + this.#headerBytes, label);
    const plainAt = this.#packetAt + this.#dataOffset;
    out.set(scratch.subarray(plainAt, plainAt + plainLength), outOffset);
    return plainLength;
  }

  wipe(): void {
    this.#wiped = true;
    this.#authenticator.wipe();
    this.#encryption?.cipher.wipe();
    this.#encryption?.labels.wipe();
    // The scratch buffer holds a key block as well as the last packet.
    this.#scratch.fill(0);
    this.#digest.fill(0);
  }

  #paddedLength(plainLength: number): number {
    const blockBytes = this.#blockBytes;
    if (blockBytes === NO_BLOCKS) return plainLength;
    const padding = blockBytes - (plainLength % blockBytes);
    return plainLength + padding;
  }

  /** Compares in constant time, so that an attacker cannot find a digest byte by byte. */
  #digestMatches(packet: Uint8Array, at: number): boolean {
    let difference = 0;
    for (let i = 0; i < this.#digestBytes; i++) difference |= packet[at + i]! ^ this.#digest[i]!;
    return difference === 0;
  }

  /** Returns the length of the PKCS#7 padding in the scratch buffer, or null if the padding is invalid. */
  #paddingOf(dataLength: number): number | null {
    const end = DATA_AT + dataLength;
    const padding = this.#scratch[end - 1]!;
    if (padding === 0 || padding > this.#blockBytes) return null;
    for (let at = end - padding; at < end; at++) if (this.#scratch[at] !== padding) return null;
    return padding;
  }
}

function usesReservedBytes(packet: Uint8Array, offset: number): boolean {
  return packet[offset + Header.firstReservedAt] !== 0 || packet[offset + Header.secondReservedAt] !== 0;
}
