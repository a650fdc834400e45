import type { Route } from "@corosync/host-network";
import type {
  DaemonAnswers,
  Evidence,
  HostInterface,
  LinkReport,
  NodeReport,
  PeerTraffic,
  Probe,
  SeenNode,
} from "./evidence.ts";

/** A working link answers at least one of this many pings. */
const PINGS_MIN = 3;
/** A message that waits this long shows that the ring stands still. */
export const STALL_MS = 2000;

/** A node of the list on one link, as it is seen from here. */
export interface PeerLink {
  readonly nodeId: number;
  readonly link: number;
  readonly port: number;
  readonly address: string;
  readonly localAddress: string | null;
  /** Null if it was not looked up. */
  readonly route: Route | null;
  /** The interface by which the packets leave; if that is unknown, the one that has the local address. */
  readonly device: HostInterface | undefined;
  /** Whether the node is in this node's ring, and that ring exists. */
  readonly isMember: boolean;
  /** Whether the ring stands still. */
  readonly isStalled: boolean;
  /** The link as this node's knet sees it, or null with other transports. */
  readonly knet: LinkReport | null;
  /** What the node says about itself, or null if it did not answer. */
  readonly report: NodeReport | null;
  readonly traffic: PeerTraffic | null;
  readonly probe: Probe | null;
  readonly seen: SeenNode | undefined;
}

/** Returns all links to other configured nodes, or none if the daemon does not answer or its links are not known. */
export function peerLinks({ daemon, traffic, probes, settings, host }: Evidence): readonly PeerLink[] {
  if (daemon.state !== "answers" || settings === null) return [];
  const isStalled = (daemon.messages?.longestMs ?? 0) >= STALL_MS;
  return settings.links.flatMap(({ link, port: linkPort, members, localAddress }) =>
    members
      .filter(({ nodeId }) => nodeId !== daemon.nodeId)
      .map(({ nodeId, address, port = linkPort }): PeerLink => {
        const seen = daemon.nodes.find((node) => node.nodeId === nodeId);
        const report = reportOf(daemon, nodeId);
        const route = host.routes[`${nodeId}.${link}`] ?? null;
        return {
          ...{ nodeId, link, port, address, localAddress, seen, isStalled, report, route },
          device: host.interfaces.find(({ name, addresses }) =>
            route?.kind === "unicast" ? name === route.interfaceName : addresses.includes(localAddress ?? ""),
          ),
          // The member list of a ring that stands still may be out of date.
          isMember:
            seen?.isMember === true &&
            !isWithoutRing(daemon) &&
            !(isStalled && report !== null && !hasMember(report, daemon.nodeId)),
          knet: daemon.links.find((one) => one.nodeId === nodeId && one.link === link) ?? null,
          traffic: traffic?.peers[address] ?? null,
          probe: probes[`${nodeId}.${link}`] ?? null,
        };
      }),
  );
}

/** Returns the reports of all nodes, this node's first. */
export function reportsOf(daemon: DaemonAnswers): readonly NodeReport[] {
  return [daemon, ...daemon.others];
}

export function reportOf(daemon: DaemonAnswers, nodeId: number): NodeReport | null {
  return reportsOf(daemon).find((report) => report.nodeId === nodeId) ?? null;
}

/** Whether a node has another in its ring. */
export function hasMember({ nodes }: NodeReport, nodeId: number): boolean {
  return nodes.some((node) => node.nodeId === nodeId && node.isMember);
}

/** Whether a node keeps failing to form a ring. Its members are then those of its last ring. */
export function isWithoutRing({ statistics }: NodeReport): boolean {
  return (statistics["srp.continuous_gather"] ?? 0) > 0;
}

/** Whether a knet link is down. Its pings show that before the daemon gives it up. */
export function isDown({ connected, pings, pongs }: LinkReport): boolean {
  return !connected || (pings >= PINGS_MIN && pongs === 0);
}

/** Whether either end of a link says that it is slow. Answers that are missing may then still be in its queue. */
export function isDelayed(
  daemon: DaemonAnswers,
  [one, other]: readonly [number, number],
  link: number,
): boolean {
  const says = (from: number, to: number) =>
    (reportOf(daemon, from)?.links ?? []).some(
      (own) => own.nodeId === to && own.link === link && own.queueDelayMs,
    );
  return says(one, other) || says(other, one);
}

/** Whether a link is down, or its node is not in the ring. */
export function isBroken({ isMember, knet }: PeerLink): boolean {
  return !isMember || (knet !== null && isDown(knet));
}

/** Whether a link is broken, or the ring stands still and there is no sign of life from the node. */
export function isSuspect(peer: PeerLink): boolean {
  return isBroken(peer) || (peer.isStalled && peer.report === null && (peer.knet?.pongs ?? 0) === 0);
}
