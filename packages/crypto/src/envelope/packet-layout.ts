/** Packets in the format "corosync2" start with FE FE 00 00 (spec totem 16). Those of knet have no such header. */
export const HEADER_BYTES = 4;
export const Header = { cipherTypeAt: 0, hashTypeAt: 1, firstReservedAt: 2, secondReservedAt: 3 } as const;
/** "Cipher type 2.3" and "hash type 2.3": the only types in this format. */
export const FORMAT_MARK = 0xfe;
/** The salt precedes the ciphertext, and its first block is the IV. It is random, or an encrypted label. */
export const SALT_BYTES = 16;
/** The maximum length of a packet, limited by the UDP length field. */
export const MAX_PACKET_BYTES = 65_535;
