import type { Transport } from "@corosync/totem";
import type { KnetTransport } from "@corosync/totem/internal";

/** The MTU that knet reports for the link of a node to itself. */
export const LOOPBACK_MTU_BYTES = 65_535;

/** What a node needs of a knet transport. The simulator has one of its own. */
export interface KnetControl extends Pick<KnetTransport, "setLinks" | "changed"> {
  readonly knet: Pick<KnetTransport["knet"], "core" | "prepareCompression">;
}

/** Whether a transport has knet's links, compression and statistics. */
export function isKnet(transport: Transport): transport is Transport & KnetControl {
  return "knet" in transport;
}
