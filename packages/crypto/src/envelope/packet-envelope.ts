/**
 * Identifies a packet, so that the receiver can detect a replay. If packets are encrypted, the label is carried in the
 * packet's initialization vector (spec replay 1).
 */
export interface PacketLabel {
  /** The id of the node to which the packet is addressed, or 0 if it is addressed to all nodes. */
  receiver: number;
  /** 48 random bits that identify the sending process. */
  index: number;
  /** The packet's serial number among all packets that were sent with this `index`. The counter is less than 2^48. */
  counter: number;
}

/**
 * Encrypts and authenticates packets. Call `seal` before sending a packet, and `open` after receiving one. Both methods
 * work on ranges of larger buffers, are synchronous, and keep no reference to their arguments.
 */
export interface PacketEnvelope {
  /**
   * The maximum number of bytes that `seal` adds to a plaintext. The specification's formula for the MTU calls this
   * value "sec" (spec totem 16).
   */
  readonly overheadBytes: number;

  /**
   * True if every packet that `open` accepts has room for a `PacketLabel`, which replay protection requires. If this
   * field is false or absent, replayed packets are accepted. An envelope that wraps another envelope must therefore
   * forward both this field and the `label` arguments.
   */
  readonly carriesLabels?: boolean;

  /** Returns the length in bytes of the packet that `seal` produces for a plaintext of `plainLength` bytes. */
  sealedLength(plainLength: number): number;

  /**
   * Returns the length of the longest plaintext whose sealed packet fits in `sealedBytes` bytes. The result is negative
   * if not even an empty plaintext fits.
   */
  plainLimit(sealedBytes: number): number;

  /**
   * Encrypts and authenticates `length` bytes of `plain`, starting at `offset`. Writes the sealed packet into `out` at
   * `outOffset`, and returns the packet's length. The input and output ranges may overlap.
   * @param label identifies the packet for replay protection, and must differ from every label used before with this
   *   key. Without a label, the initialization vector is random.
   * @throws RangeError if the input range exceeds `plain`, or if the sealed packet does not fit in `out` or in a UDP
   *   datagram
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
   * Verifies and decrypts a received packet, and writes the plaintext into `out` at `outOffset`. The input and output
   * ranges may overlap. This method never throws, whatever the packet contains.
   * @param label is filled with the packet's label if the packet is encrypted and valid, and is left unchanged
   *   otherwise. If the sender gave no label, the values are random.
   * @returns the length of the plaintext, or a negative {@link OpenFailure} code. After a failure, `out` is unchanged.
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
   * Overwrites the envelope's key material. Call this method when the key is replaced or no longer needed. Afterwards,
   * `open` rejects every packet, and `seal` throws an `AuthkeyError`.
   */
  wipe(): void;
}

/**
 * Encrypts and authenticates packets with one cipher, hash and key. `encrypt` and `decrypt` return new arrays, whereas
 * `seal` and `open` write into a buffer that the caller provides.
 */
export interface Envelope extends PacketEnvelope {
  /**
   * Returns a new packet that contains `plain`. The packet is always authenticated, and is also encrypted unless the
   * cipher is "none".
   * @throws RangeError if the packet would not fit in a UDP datagram
   * @throws AuthkeyError if `wipe` has been called
   */
  encrypt(plain: Uint8Array): Uint8Array;
  /**
   * Verifies and decrypts a packet, and returns its plaintext.
   * @throws DecryptionError if the packet was altered, or was made with another key, cipher, hash or format
   */
  decrypt(packet: Uint8Array): Uint8Array;
}

/** Thrown by `Envelope.decrypt` for a packet that was altered, or was made with another key, cipher, hash or format. */
export class DecryptionError extends Error {
  override readonly name = "DecryptionError";

  /** @param failure the `OpenFailure` code that says which check the packet failed */
  constructor(readonly failure: number) {
    super("the packet was altered, or was made with another key, cipher, hash or format");
  }
}

/** The negative codes that `PacketEnvelope.open` returns when it rejects a packet (spec totem 16). */
export const OpenFailure = {
  /** The packet is too short to hold the header, the salt, one block and the digest. */
  TooShort: -1,
  /**
   * The packet's first byte (the cipher type) is not 0xFE, so the sender uses another Corosync version or packet
   * format.
   */
  CipherType: -2,
  /** The packet's second byte (the hash type) is not 0xFE, the value that the format "corosync2" requires. */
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
