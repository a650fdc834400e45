import { NODE_PREFIX, parseNodeKey } from "@corosync/icmap/internal";
import { LOCK_REFUSAL_KEY } from "@corosync/support";
import { LINK_DEFAULTS, QUORUM_DEFAULTS, TOTEM_DEFAULTS } from "@corosync/support/defaults";
import { type NodeStatus, parseQuarantines, QUARANTINES_KEY, STATISTICS } from "./node-status.ts";

/** The values of a daemon's two maps, by key. */
export type MapValues = ReadonlyMap<string, string | number>;

/** The keys that exist while members hold up a change of key, cipher or hash. */
export const BLOCKED_CRYPTO_KEYS = {
  nodeIds: "runtime.crypto.blocked_by",
  inUse: "runtime.crypto.in_use",
} as const;

/** The keys of the two maps that `statusFromMaps` reads. */
export const STATUS_KEYS = {
  /** Enough for `nodes`. */
  nodePrefixes: [NODE_PREFIX, "runtime.members."],
  /** With these and `ofLink`, enough for the metrics. Listing the stats map costs a daemon much more. */
  single: [
    "totem.cluster_name",
    "totem.transport",
    "quorum.provider",
    "runtime.services.cfg.3.rx",
    QUARANTINES_KEY,
    "stats.schedmiss.0.timestamp",
    "stats.schedmiss.0.delay",
    "config.reload_status",
    "config.totemconfig_reload_in_progress",
    ...Object.values(BLOCKED_CRYPTO_KEYS),
    ...STATISTICS.map((name) => `stats.${name}`),
  ],
  ofLink: (nodeId: number, link: number) =>
    "connected mtu latency_ave latency_last ping_loss queue_delay down_count tx_ping_packets rx_pong_packets tx_total_bytes rx_total_bytes tx_total_errors"
      .split(" ")
      .map((name) => `stats.knet.node${nodeId}.link${link}.${name}`),
  otherPrefixes: [
    "totem.",
    "quorum.",
    "runtime.config.totem.",
    "runtime.state_dir.",
    "runtime.problems.",
    LOCK_REFUSAL_KEY,
    "stats.schedmiss.",
    "stats.ipcs.service",
  ],
} as const;

const CS_OK = 1;

/** The keys of `settings`, with the values that are left out. */
const SETTINGS_KEYS: readonly (readonly [RegExp, ...string[]])[] = [
  [/^runtime\.config\.totem\./, ""],
  [/^quorum\.(?!cancel_wait_for_all$|votes$)/, "0"],
  [/^totem\.failure_timeout$/, "0"],
  [/^totem\.interface\.\d+\.knet_link_priority$/, "0", `${LINK_DEFAULTS.knet_link_priority}`],
  [/^totem\.quarantine_time$/, `${TOTEM_DEFAULTS.quarantine_time}`],
  [/^totem\.link_mode$/, TOTEM_DEFAULTS.link_mode],
  [/^totem\.(cluster_name|interface\.\d+\.mcastaddr)$/, ""],
];

/**
 * Makes a status from the maps of a daemon, C's or ours. This is the only code that interprets their keys.
 * @param now the time of day on the daemon's machine, in ms since 1970
 */
export function statusFromMaps(nodeId: number, values: MapValues, now: number): NodeStatus<never> {
  const number = (key: string) => Number(values.get(key)) || 0;
  const text = (key: string) => values.get(key)?.toString();
  const shared = [...values].filter(([key, value]) =>
    SETTINGS_KEYS.some(([pattern, ...absent]) => pattern.test(key) && !absent.includes(`${value}`)),
  );
  const links = linksOf(values).filter((one) => one.nodeId !== nodeId);
  const stalledPath = text("runtime.state_dir.stalled_path");
  const stalledMs = Math.max(0, now - number("runtime.state_dir.stalled_since"));
  const blockedBy = text(BLOCKED_CRYPTO_KEYS.nodeIds)?.match(/\d+/g)?.map(Number);
  const lockRefusal = text(LOCK_REFUSAL_KEY);
  return {
    nodeId,
    isC: !values.has("stats.srp.token_retx"),
    clusterName: text("totem.cluster_name") ?? "",
    transport: text("totem.transport") ?? TOTEM_DEFAULTS.transport,
    settings: Object.fromEntries(
      shared.map(([key, value]) => [key.replace(/^runtime\.config\./, ""), `${value}`]),
    ),
    tokenMs: number("runtime.config.totem.token"),
    nodes: nodesFromMap(values),
    links,
    statistics: Object.fromEntries(
      STATISTICS.filter((name) => values.has(`stats.${name}`)).map((name) => [name, number(`stats.${name}`)]),
    ),
    reloads: {
      // Message 3 of the cfg service instructs every member to reload (spec quorum 6.3).
      count: number("runtime.services.cfg.3.rx"),
      // After a file that it cannot parse, the C daemon leaves the second key at 1 and the first as it was.
      lastSucceeded:
        (values.get("config.reload_status") ?? CS_OK) === CS_OK &&
        number("config.totemconfig_reload_in_progress") !== 1 &&
        blockedBy === undefined,
    },
    ...(blockedBy && { blockedCrypto: { nodeIds: blockedBy, inUse: text(BLOCKED_CRYPTO_KEYS.inUse) ?? "" } }),
    clients: matching(values, /^(stats\.ipcs\.service\d+\.(\d+)\.[^.]+\.)procname$/)
      .map(([key, prefix, pid]) => ({
        name: text(key)!,
        pid: Number(pid),
        queuedEvents: number(`${prefix}queued`),
        sentEvents: number(`${prefix}sent`),
      }))
      .filter(({ queuedEvents }) => queuedEvents > 0),
    pauses: matching(values, /^(stats\.schedmiss\.\d+\.)delay$/)
      .map(([key, prefix]) => ({ agoMs: now - number(`${prefix}timestamp`), ms: Math.round(number(key)) }))
      // After the clock was set back, the age of a pause is unknown. It must not pass for a recent one.
      .filter(({ agoMs }) => agoMs >= 0),
    stall: stalledPath ? { path: stalledPath, ms: stalledMs } : null,
    problems: matching(values, /^runtime\.problems\..*/).map(([key]) => text(key)!),
    ...(lockRefusal && { lockRefusal }),
    ...parseQuarantines(text(QUARANTINES_KEY)),
    ...{ quorate: null, ringId: null, uptimeMs: null, cpuWaitMs: 0, rings: null, file: null },
    ...{ services: [], refusals: [], excluded: {}, interfaces: [], exits: [] },
  };
}

/** Returns the `nodes` of a status. */
export function nodesFromMap(values: MapValues): NodeStatus["nodes"] {
  const sections = new Map<number, Map<string, string>>();
  for (const [key, value] of values) {
    const { position, name } = parseNodeKey(key) ?? {};
    if (position !== undefined)
      sections.set(position, (sections.get(position) ?? new Map()).set(name, `${value}`));
  }
  const listed = new Map([...sections.values()].map((one) => [Number(one.get("nodeid")), one]));
  // With udp and udpu, a node need not have an id in the list.
  listed.delete(Number.NaN);
  // Without a quorum provider the quorum service names no members; the map does.
  const members = matching(values, /^runtime\.members\.(\d+)\.status$/).flatMap(([key, id]) =>
    values.get(key) === "joined" ? Number(id) : [],
  );
  const nodeIds = [...new Set([...listed.keys(), ...members])].sort((a, b) => a - b);
  return nodeIds.map((nodeId) => {
    const section = listed.get(nodeId);
    const announced = (name: string) => values.get(`runtime.members.${nodeId}.${name}`)?.toString() ?? null;
    const version = announced("config_version");
    return {
      nodeId,
      name: section?.get("name") ?? "",
      isMember: members.includes(nodeId),
      listedVotes:
        section === undefined ? null : Number(section.get("quorum_votes") ?? QUORUM_DEFAULTS.votes),
      votes: null,
      configVersion: version === null ? null : Number(version),
      otherClusterName: announced("other_cluster_name"),
      addresses: matching(section ?? new Map(), /^ring(\d)_addr$/).map(([key, link]) => {
        return { link: Number(link), configured: section!.get(key)!, used: null, port: null };
      }),
    };
  });
}

function linksOf(values: MapValues): NodeStatus["links"] {
  const number = (key: string) => Number(values.get(key)) || 0;
  const links = matching(values, /^(stats\.knet\.node(\d+)\.link(\d+)\.)connected$/).map(
    ([key, prefix, nodeId, link]) => ({
      nodeId: Number(nodeId),
      link: Number(link),
      connected: number(key) === 1,
      latencyMs: number(`${prefix}latency_ave`) / 1000,
      ...(values.has(`${prefix}latency_last`) && { roundTripMs: number(`${prefix}latency_last`) / 1000 }),
      lossPercent: values.has(`${prefix}ping_loss`) ? number(`${prefix}ping_loss`) : null,
      ...(values.has(`${prefix}queue_delay`) && { queueDelayMs: number(`${prefix}queue_delay`) / 1000 }),
      mtuBytes: number(`${prefix}mtu`),
      downs: number(`${prefix}down_count`),
      pings: number(`${prefix}tx_ping_packets`),
      pongs: number(`${prefix}rx_pong_packets`),
      sentBytes: number(`${prefix}tx_total_bytes`),
      receivedBytes: number(`${prefix}rx_total_bytes`),
      sendErrors: number(`${prefix}tx_total_errors`),
      failuresAgoMs: [],
    }),
  );
  // In passive mode, knet uses the connected link with the highest priority, and among equals the first.
  const isPassive = (values.get("totem.link_mode") ?? TOTEM_DEFAULTS.link_mode) === "passive";
  const rank = (link: number) =>
    (number(`totem.interface.${link}.knet_link_priority`) || LINK_DEFAULTS.knet_link_priority) - link / 10;
  return links.map((one) => {
    const isBetter = (other: typeof one) =>
      other.nodeId === one.nodeId && other.connected && rank(other.link) > rank(one.link);
    return { ...one, isInUse: one.connected && !(isPassive && links.some(isBetter)) };
  });
}

/** Returns the keys that match, each followed by the groups that the pattern captured. */
function matching(values: MapValues, pattern: RegExp): readonly RegExpExecArray[] {
  return [...values.keys()].map((key) => pattern.exec(key)).filter((match) => match !== null);
}
