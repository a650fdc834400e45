/** Identifies a packet for replay protection. An envelope with a cipher carries it in the IV (spec replay 1). */
export interface PacketLabel {
  /** The id of the node that the packet is for, or 0 for all. */
  receiver: number;
  /** 48 random bits that identify the sending process. */
  index: number;
  /** Counts the packets that were sealed with this index, below 2^48. */
  counter: number;
}

/**
 * Protects packets: call `seal` before sending one and `open` after receiving one. Both work on ranges of larger
 * buffers. They are synchronous and keep no reference to their arguments.
 */
export interface PacketEnvelope {
  /** The maximum number of bytes that sealing adds, called "sec" in the MTU formula (spec totem 16). */
  readonly overheadBytes: number;

  /**
   * Whether every packet that opens has room for a label. If this is false or absent, replayed packets are accepted. An
   * envelope that wraps another must therefore pass on both this and the `label` arguments.
   */
  readonly carriesLabels?: boolean;

  /** Bytes of the sealed packet for a plaintext of `plainLength` bytes. */
  sealedLength(plainLength: number): number;

  /** Length of the longest plaintext whose sealed packet has at most `sealedBytes` bytes; negative if none has. */
  plainLimit(sealedBytes: number): number;

  /**
   * Writes the sealed packet into `out` at `outOffset` and returns its length. The two ranges may
   * overlap.
   * @param label must differ from all earlier ones under this key; without it the IV is random
   * @throws RangeError when the plaintext range or the sealed packet exceeds its buffer, or the
   *   sealed packet a UDP datagram
   */
  seal(
    plain: Uint8Array,
    offset: number,
    length: number,
    out: Uint8Array,
    outOffset: number,
    label?: PacketLabel,
  ): number;

  /**
   * Writes the plaintext of a received packet into `out` at `outOffset` and returns its length, or an
   * {@link OpenFailure} (all negative). Never throws, whatever the packet holds. The two ranges may
   * overlap; after a failure `out` is as before.
   * @param label receives the label of an encrypted packet that opens, which is random if the sender gave none; it is
   *   left unchanged for any other packet
   */
  open(
    packet: Uint8Array,
    offset: number,
    length: number,
    out: Uint8Array,
    outOffset: number,
    label?: PacketLabel,
  ): number;

  /**
   * Overwrites the envelope's key material. Call it when the key is replaced or no longer needed. Afterwards no packet
   * opens, and `seal` throws an `AuthkeyError`.
   */
  wipe(): void;
}

/** Holds a cipher, a hash and a key. `encrypt` and `decrypt` return new arrays; `seal` and `open` write into yours. */
export interface Envelope extends PacketEnvelope {
  /**
   * Returns the authenticated packet for `plain`, which is encrypted unless the cipher is "none".
   * @throws RangeError if the packet would exceed a UDP datagram; AuthkeyError after `wipe`
   */
  encrypt(plain: Uint8Array): Uint8Array;
  /** Returns the content of a packet. @throws DecryptionError */
  decrypt(packet: Uint8Array): Uint8Array;
}

/** A packet was altered, or was made with another key, cipher, hash or format. */
export class DecryptionError extends Error {
  override readonly name = "DecryptionError";

  /** @param failure one of `OpenFailure` */
  constructor(readonly failure: number) {
    super("the packet was altered, or was made with another key, cipher, hash or format");
  }
}

/** Why a packet was not opened (spec totem 16). */
export const OpenFailure = {
  /** The packet is too short to hold the header, the salt, one block and the digest. */
  TooShort: -1,
  /** Byte 0 is not 0xFE: another version or format. */
  CipherType: -2,
  /** Byte 1 is not 0xFE. */
  HashType: -3,
  /** The packet is longer than a datagram, or its plaintext does not fit in `out`. */
  TooLong: -4,
  /** The sender uses a different key, cipher or hash, or the packet was altered. */
  InvalidDigest: -5,
  /** The packet is authentic, but its reserved bytes ask for unsupported features. */
  ReservedBits: -6,
  /** The ciphertext is not a whole number of blocks, or it is authentic but wrongly padded. */
  Padding: -7,
} as const;

/** Whether a result of `PacketEnvelope.open` is an `OpenFailure` instead of a length. */
export function isOpenFailure(result: number): boolean {
  return result < 0;
}
