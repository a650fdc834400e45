import type { PacketLabel } from "../envelope/packet-envelope.ts";

/** The label of a received packet, which `ReplayGuard.open` fills in. A receiver may reuse one for all its packets. */
export class ReceivedLabel implements PacketLabel {
  /** An "unlabelled" packet has a random IV, as those of C Corosync have. The numbers are 0 unless it is "labelled". */
  kind: "unencrypted" | "unlabelled" | "labelled" = "unencrypted";
  receiver = 0;
  index = 0;
  counter = 0;
}
