// For the other packages of this project. Any release may change these.
export type { PacketTap, TappedPacket } from "./packet-tap.ts";
