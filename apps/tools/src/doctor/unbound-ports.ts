import type { LinkSettings } from "@corosync/config";
import type { BoundSocket } from "@corosync/host-network";
import type { HostInterface, Settings } from "./evidence.ts";

/**
 * Returns the `mcastport` keys of the links on whose port a C daemon does not listen. At a reload it copies a changed
 * port into its map, but with knet and udp it keeps its sockets, so only these show that the port is not loaded.
 * @param written the links of the file
 * @param sockets all UDP sockets of this machine; none if they are unknown
 */
export function unboundPortKeys(
  written: readonly LinkSettings[],
  running: Settings,
  interfaces: readonly HostInterface[],
  sockets: readonly BoundSocket[],
): readonly string[] {
  return written.flatMap(({ linkNumber, port, knet }) => {
    const { localAddress = null, members = [] } = running.links.find(({ link }) => link === linkNumber) ?? {};
    // C has no UDP socket on a link without other nodes or with SCTP, and may have none while the address is down.
    const isUp = interfaces.some(
      ({ state, addresses }) => state === "up" && addresses.includes(localAddress ?? ""),
    );
    if (members.length < 2 || knet.transport === "sctp" || !isUp) return [];
    const ports = sockets.filter(({ address }) => address === localAddress).map((one) => one.port);
    return ports.length === 0 || ports.includes(port) ? [] : `totem.interface.${linkNumber}.mcastport`;
  });
}
