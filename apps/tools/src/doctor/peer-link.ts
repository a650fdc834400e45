import type { Evidence, PeerTraffic, Probe, SeenNode } from "./evidence.ts";

/** A working link answers at least one of this many pings. */
const PINGS_MIN = 3;

/** A node of the list on one link, as it is seen from here. */
export interface PeerLink {
  readonly nodeId: number;
  readonly name: string;
  readonly link: number;
  readonly port: number;
  readonly address: string;
  readonly isMember: boolean;
  readonly connected: boolean;
  readonly traffic: PeerTraffic | null;
  readonly probe: Probe | null;
  readonly seen: SeenNode | undefined;
}

/** Returns all links to other configured nodes, or none if the daemon does not answer or the file is invalid. */
export function peerLinks({ daemon, traffic, probes, file: { settings } }: Evidence): readonly PeerLink[] {
  if (daemon.state !== "answers" || settings === null) return [];
  return settings.links.flatMap(({ link, port, members }) =>
    members
      .filter(({ nodeId }) => nodeId !== daemon.localNodeId)
      .map(({ nodeId, name, address }): PeerLink => {
        const seen = daemon.nodes.find((node) => node.nodeId === nodeId);
        return {
          ...{ nodeId, name, link, port, address, seen },
          isMember: seen?.isMember === true && !daemon.isWithoutRing,
          connected: seen?.links[link]?.connected !== false,
          traffic: traffic?.peers[address] ?? null,
          probe: probes[address] ?? null,
        };
      }),
  );
}

/** Whether a link is down. The captured traffic shows this a few seconds before the daemon notices. */
export function isBroken({ isMember, connected, traffic }: PeerLink): boolean {
  if (!isMember || !connected) return true;
  return traffic !== null && traffic.sent.pings >= PINGS_MIN && traffic.received.pongs === 0;
}
