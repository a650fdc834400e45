import { OpenFailure, type PacketEnvelope } from "./packet-envelope.ts";
import { MAX_PACKET_BYTES } from "./packet-layout.ts";

/**
 * An envelope without cipher or hash. It leaves packets unchanged and accepts any content. It has no key and is shared by
 * all its users, so unlike other envelopes it keeps working after `wipe`.
 */
export const BARE_ENVELOPE: PacketEnvelope = {
  overheadBytes: 0,
  sealedLength: (plainLength) => plainLength,
  plainLimit: (sealedBytes) => sealedBytes,
  seal(plain, offset, length, out, outOffset) {
    if (offset < 0 || length < 0 || offset + length > plain.length)
      throw new RangeError(
        `packet of ${length} bytes at offset ${offset} exceeds the buffer of ${plain.length} bytes`,
      );
    if (length > MAX_PACKET_BYTES)
      throw new RangeError(`packet of ${length} bytes exceeds the maximum datagram size`);
    out.set(plain.subarray(offset, offset + length), outOffset);
    return length;
  },
  open(packet, offset, length, out, outOffset) {
    if (offset < 0 || length < 1 || offset + length > packet.length) return OpenFailure.TooShort;
    if (outOffset < 0 || outOffset + length > out.length) return OpenFailure.TooLong;
    out.set(packet.subarray(offset, offset + length), outOffset);
    return length;
  },
  wipe() {},
};
