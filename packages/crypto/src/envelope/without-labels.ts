import type { PacketEnvelope } from "./packet-envelope.ts";

/**
 * Makes an envelope behave as that of C Corosync, with random IVs and no replay protection. It serves to simulate C
 * nodes.
 */
export function withoutLabels(envelope: PacketEnvelope): PacketEnvelope {
  return {
    get overheadBytes() {
      return envelope.overheadBytes;
    },
    sealedLength: (plainLength) => envelope.sealedLength(plainLength),
    plainLimit: (sealedBytes) => envelope.plainLimit(sealedBytes),
    seal: (plain, offset, length, out, outOffset) => envelope.seal(plain, offset, length, out, outOffset),
    open: (packet, offset, length, out, outOffset) => envelope.open(packet, offset, length, out, outOffset),
    wipe: () => envelope.wipe(),
  };
}
