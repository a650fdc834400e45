import type { TotemSettings } from "@corosync/totem";
import { withScaledWindow } from "@corosync/totem/internal";

/** The smallest MTU that IPv6 allows, which also fits VXLAN, WireGuard and other overlay networks. */
const NET_MTU_BYTES = 1280;

/** Adds the ring's defaults for a node that is given by `self` and `peers`, which never shares its ring with daemons. */
export function peerSettings(settings: TotemSettings = {}): TotemSettings {
  const { netMtuBytes = NET_MTU_BYTES } = settings;
  return withScaledWindow({ ...settings, netMtuBytes }, netMtuBytes);
}
