import type { Configuration } from "@corosync/config";
import type { QuorumSettings } from "./quorum-settings.ts";

/** The window is short so that it can expire within a run. */
const LAST_MAN_STANDING_WINDOW_MS = 1000;

/** Any text is a key, if it is long enough. */
const KEY = "0123456789abcdef".repeat(8);
/** The number of addresses in each link's network: the maximum number of nodes, rounded up. */
const ADDRESSES_PER_LINK = 512;

/** The settings in a cluster's corosync.conf. */
export interface ClusterSettings {
  /** `config_version`: distinguishes the files of a run. */
  readonly version: number;
  /** The node ids in the order of the nodelist. */
  readonly nodeIds: readonly number[];
  /** The number of knet links, or 0 for the udpu transport. */
  readonly links: number;
  /** Decides which links carry messages. */
  readonly linkMode: Configuration["linkMode"];
  /** Whether the traffic on the links is encrypted. */
  readonly encrypted: boolean;
  /** Each version is a different key. Default 0. */
  readonly keyVersion?: number;
  readonly quorum: QuorumSettings;
  /** The token timeout, or 0 for Corosync's default for this number of nodes. */
  readonly tokenTimeoutMs: number;
  /** The failure timeout, or 0 for none. */
  readonly failureTimeoutMs: number;
  /** Default false. */
  readonly trustPortUnreachable?: boolean;
  readonly sendJoinMs: number;
  readonly heartbeat: HeartbeatSettings;
  /** The lines of the section `resources`. */
  readonly resources: readonly string[];
}

/** The heartbeat settings, which let a node declare the token lost before the token timeout. */
export interface HeartbeatSettings {
  /** A value of 0 disables the heartbeat. */
  readonly failuresAllowed: number;
  readonly networkDelayMs: number;
}

/** Corosync's defaults. */
export const NO_HEARTBEAT: HeartbeatSettings = { failuresAllowed: 0, networkDelayMs: 50 };

/** Returns the corosync.conf that all nodes use. */
export function configurationText(settings: ClusterSettings): string {
  const { version, nodeIds, links, quorum, tokenTimeoutMs, sendJoinMs, heartbeat, resources } = settings;
  const { encrypted, keyVersion = 0 } = settings;
  const totem = [
    "version: 2",
    ...(links === 0 ? ["transport: udpu"] : knetLines(settings)),
    ...(encrypted ? ["crypto_cipher: aes128", "crypto_hash: sha1", `key: ${KEY}${keyVersion}`] : []),
    "cluster_name: simulation",
    `config_version: ${version}`,
    "token_warning: 0",
    `send_join: ${sendJoinMs}`,
    `heartbeat_failures_allowed: ${heartbeat.failuresAllowed}`,
    `max_network_delay: ${heartbeat.networkDelayMs}`,
    ...(tokenTimeoutMs === 0 ? [] : [`token: ${tokenTimeoutMs}`, "token_coefficient: 0"]),
    ...(settings.failureTimeoutMs === 0 ? [] : [`failure_timeout: ${settings.failureTimeoutMs}`]),
    ...(settings.trustPortUnreachable ? ["trust_port_unreachable: yes"] : []),
  ];
  const sections = [
    section("totem", totem),
    section(
      "nodelist",
      nodeIds.flatMap((id) => nodeSection(id, Math.max(1, links), quorum.votes.get(id))),
    ),
    section("quorum", quorumLines(quorum)),
    encrypted ? section("system", ["accept_remote_config: yes"]) : [],
    resources.length === 0 ? [] : section("resources", resources),
  ];
  return `${sections.flat().join("\n")}\n`;
}

/** The address of a node on a link: RFC 2544 keeps these for tests. */
export function addressOf(nodeId: number, link = 0): string {
  const number = link * ADDRESSES_PER_LINK + nodeId;
  return `198.18.${number >> 8}.${number & 0xff}`;
}

/** Returns the knet settings. Each link has a higher priority than the one before. */
function knetLines({ links, linkMode }: ClusterSettings): readonly string[] {
  const interfaces = Array.from({ length: links }, (_, link) =>
    section("interface", [`linknumber: ${link}`, `knet_link_priority: ${link + 1}`]),
  );
  return ["transport: knet", `link_mode: ${linkMode}`, ...interfaces.flat()];
}

function section(name: string, lines: readonly string[]): readonly string[] {
  return [`${name} {`, ...lines, "}"];
}

function nodeSection(nodeId: number, links: number, votes: number | undefined): readonly string[] {
  const addresses = Array.from(
    { length: links },
    (_, link) => `ring${link}_addr: ${addressOf(nodeId, link)}`,
  );
  const lines = [`nodeid: ${nodeId}`, `name: node-${nodeId}`, ...addresses];
  return section("node", votes === undefined ? lines : [...lines, `quorum_votes: ${votes}`]);
}

function quorumLines({
  switches,
  expectedVotes,
  tieBreakerNode,
  deviceVotes,
}: QuorumSettings): readonly string[] {
  const window = switches.has("last_man_standing")
    ? [`last_man_standing_window: ${LAST_MAN_STANDING_WINDOW_MS}`]
    : [];
  return [
    "provider: corosync_votequorum",
    ...[...switches].map((name) => `${name}: 1`),
    ...window,
    ...(deviceVotes === undefined ? [] : section("device", ["model: net", `votes: ${deviceVotes}`])),
    ...(expectedVotes > 0 ? [`expected_votes: ${expectedVotes}`] : []),
    ...(tieBreakerNode === null ? [] : [`auto_tie_breaker_node: ${tieBreakerNode}`]),
  ];
}
