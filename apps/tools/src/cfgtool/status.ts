import { type CfgNodeStatus, type Cluster, CsError, type NodeLinkStatus } from "@corosync/client";
import { NODE_PREFIX, parseNodeKey } from "@corosync/icmap/internal";
import { MAX_LINKS, TOTEM_DEFAULTS } from "@corosync/support/defaults";

/** A link of a node, with its number and its transport protocol. */
export interface ToolLink extends NodeLinkStatus {
  readonly link: number;
  /** `udp` or `sctp` under knet; empty with udp and udpu. */
  readonly transport: string;
  /** What a queue adds to the round trip. Only a link that counts as slow has it. */
  readonly queueDelayMs?: number;
}

/** A node of the nodelist, as this node sees it. */
export interface ToolNode extends Omit<CfgNodeStatus, "links" | "onwire"> {
  readonly local: boolean;
  readonly links: readonly ToolLink[];
}

/** The data that `-s` and `-n` show. */
export interface NodesView {
  readonly localNodeId: number;
  /** `totem.transport`. */
  readonly transport: string;
  /** The nodes, sorted by node id. */
  readonly nodes: readonly ToolNode[];
}

/**
 * Asks the daemon for the status of all nodes in its nodelist.
 * @param warn receives errors about individual nodes, which are then shown without links
 * @throws CsError when the daemon does not answer
 */
export async function readNodes(cluster: Cluster, warn: (text: string) => void): Promise<NodesView> {
  const localNodeId = await cluster.cfg.localNodeId();
  const transport = (await textOf(cluster, "totem.transport")) ?? TOTEM_DEFAULTS.transport;
  const ids: number[] = [];
  for await (const [key, value] of cluster.cmap.entries(NODE_PREFIX)) {
    if (parseNodeKey(key)?.name === "nodeid" && value.type === "u32") ids.push(value.value);
  }
  ids.sort((a, b) => a - b);
  const transports = await linkTransports(cluster, transport);
  const nodes: ToolNode[] = [];
  for (const nodeId of ids) {
    const { links, ...node } = await statusOf(cluster, nodeId, warn);
    nodes.push({
      nodeId,
      local: nodeId === localNodeId,
      reachable: node.reachable,
      remote: node.remote,
      external: node.external,
      links: await Promise.all(
        links.map(async (link, number) => ({
          link: number,
          transport: transports[number] ?? "",
          ...link,
          ...(link.enabled && (await queueDelayOf(cluster, nodeId, number))),
        })),
      ),
    });
  }
  return { localNodeId, transport, nodes };
}

async function statusOf(
  cluster: Cluster,
  nodeId: number,
  warn: (text: string) => void,
): Promise<CfgNodeStatus> {
  try {
    return await cluster.cfg.nodeStatus(nodeId);
  } catch (error) {
    if (!(error instanceof CsError)) throw error;
    warn(`Cannot read the status of node ${nodeId}: ${error.code}\n`);
    const onwire = { minimum: 0, maximum: 0, current: 0 };
    return { nodeId, reachable: false, remote: false, external: false, onwire, links: [] };
  }
}

async function queueDelayOf({ cmap }: Cluster, nodeId: number, link: number) {
  const delayUs = await cmap.statistics.find(`stats.knet.node${nodeId}.link${link}.queue_delay`);
  return delayUs?.type === "u32" && delayUs.value > 0
    ? { queueDelayMs: Math.round(delayUs.value / 1000) }
    : {};
}

async function textOf(cluster: Cluster, key: string): Promise<string | null> {
  const value = await cluster.cmap.find(key);
  return value?.type === "str" ? value.value : null;
}

async function linkTransports(cluster: Cluster, transport: string): Promise<readonly string[]> {
  const usual = isPlainUdp(transport) ? "" : "udp";
  const keys = Array.from({ length: MAX_LINKS }, (_, link) => `totem.interface.${link}.knet_transport`);
  return Promise.all(keys.map(async (key) => (await textOf(cluster, key)) ?? usual));
}

/** Builds the `--json` output: all links, with null for unknown values. */
export function statusJson({ localNodeId, transport, nodes }: NodesView) {
  const own = nodes.find(({ local }) => local)?.links[0]?.source;
  const withLinks = nodes.map(({ links, ...node }) => ({
    ...node,
    links: links
      .filter(({ enabled, source }) => enabled || source !== "")
      .map((link) => (isPlainUdp(transport) ? udpLink(link, own) : link))
      .map((link) => ({ ...link, source: link.source || null, destination: link.destination || null })),
  }));
  return { localNodeId, transport, nodes: withLinks };
}

/** Corrects a udp or udpu link, for which both daemons report the other node as the source, and no destination. */
function udpLink(link: ToolLink, own = ""): ToolLink {
  return { ...link, transport: "udp", source: own, destination: link.source };
}

function isPlainUdp(transport: string): boolean {
  return transport === "udp" || transport === "udpu";
}

/** Formats the status as the C tool prints it. */
export function statusLines(view: NodesView, layout: "nodes" | "links" | "brief"): string {
  const title = `Local node ID ${view.localNodeId}, transport ${view.transport}\n`;
  return title + (layout === "nodes" ? nodeLines(view) : linkLines(view, layout === "brief"));
}

/** Lists the reachable nodes other than this one. */
function nodeLines({ nodes, transport }: NodesView): string {
  const arrow = isPlainUdp(transport) ? "" : "->";
  return nodes
    .filter(({ local, reachable }) => reachable && !local)
    .map(({ nodeId, remote, external, links }) => {
      const flags = `${remote ? " remote" : ""}${external ? " external" : ""}`;
      const lines = links.filter(({ enabled }) => enabled).map((link) => linkLine(link, arrow));
      return `nodeid: ${nodeId} reachable${flags}\n${lines.join("")}\n`;
    })
    .join("");
}

function linkLine(link: ToolLink, arrow: string): string {
  const { source, destination, connected, dynamicallyConnected, mtuBytes } = link;
  const flags = `enabled${connected ? " connected" : ""}${dynamicallyConnected ? " dynconnected" : ""}`;
  const slow = link.queueDelayMs === undefined ? "" : ` slow: delayed by ${link.queueDelayMs} ms`;
  return `   LINK: ${link.link} ${link.transport} (${source}${arrow}${destination}) ${flags} mtu: ${mtuBytes}${slow}\n`;
}

/**
 * Lists the links. This node has none to itself, so, as in C, they come from the last other node in the list. The
 * address shown is this node's own: its status supplies it with udp and udpu, and each link does with knet.
 */
function linkLines({ nodes, transport }: NodesView, brief: boolean): string {
  const shown = nodes.findLast(({ local }) => !local) ?? nodes[0]!;
  const own = isPlainUdp(transport) ? nodes.find(({ local }) => local)?.links[0]?.source : undefined;
  return shown.links
    .filter(({ enabled }) => enabled)
    .map(({ link, transport: protocol, source }) => {
      const status = brief
        ? `\tstatus\t= ${nodes.map((node) => digit(node, link)).join("")}\n`
        : `\tstatus:\n${nodes.map((node) => nodeLine(node, link)).join("")}`;
      return `LINK ID ${link} ${protocol}\n\taddr\t= ${own ?? source}\n${status}`;
    })
    .join("");
}

function digit({ local, links }: ToolNode, number: number): string {
  const link = links[number];
  return local ? "n" : String((link?.enabled === true ? 1 : 0) + (link?.connected === true ? 2 : 0));
}

function nodeLine({ nodeId, local, links }: ToolNode, number: number): string {
  const state = local ? "localhost" : links[number]?.connected === true ? "connected" : "disconnected";
  return `\t\tnodeid: ${String(nodeId).padStart(10)}:\t${state}\n`;
}
