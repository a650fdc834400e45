import { readMembershipRecord } from "@corosync/client";
import type {
  ClientReport,
  Exit,
  InterfaceReport,
  LinkReport,
  ListedNode,
  NodeReport,
  Pause,
  RingChange,
} from "./evidence.ts";

/** The keys of a node's maps, and those under `report.` that our nodes add. */
export type Keys = ReadonlyMap<string, string>;

/** A refusal counts as current for this long. */
const REFUSAL_MS = 10_000;
/** An upper bound on the bytes that headers add to a packet. */
const OVERHEAD_BYTES = 150;

/** The keys that should be the same on all nodes, with the values that they have when they are absent. */
const SHARED_KEYS: readonly (readonly [RegExp, string])[] = [
  [/^runtime\.config\.totem\./, ""],
  [/^quorum\.(?!cancel_wait_for_all$|votes$)/, "0"],
  [/^totem\.(failure_timeout|interface\.\d+\.knet_link_priority)$/, "0"],
  [/^totem\.link_mode$/, "passive"],
  [/^totem\.(cluster_name|interface\.\d+\.mcastaddr)$/, ""],
];

/** Parses a report as a survey gives it. Returns null for anything but a JSON object. */
export function reportKeys(text: string | undefined): Keys | null {
  try {
    const parsed: unknown = JSON.parse(text ?? "");
    if (typeof parsed !== "object" || parsed === null) return null;
    const entries = Object.entries(parsed).filter(([, value]) => typeof value !== "object");
    // The texts come from another machine, and are printed on a terminal.
    const printable = (value: unknown) => String(value).replace(/\p{Cc}/gu, "?");
    return new Map(entries.map(([key, value]) => [printable(key), printable(value)]));
  } catch {
    return null;
  }
}

/**
 * Interprets the keys of a node from the start and from the end of a measurement.
 * @param first the same as `last` if there is only one set of keys
 * @param now the time of `last` by this node's clock, in ms since 1970
 */
export function nodeReport(
  nodeId: number,
  first: Keys,
  last: Keys,
  now: number,
  windowMs: number,
): NodeReport {
  const number = (key: string) => numberIn(last, key);
  const growth = (key: string) => Math.max(0, number(key) - numberIn(first, key));
  const clock = Date.parse(last.get("report.time") ?? "") || now;
  const measuredMs = growth("report.uptime_ms");
  const inWindow = ({ agoMs }: { readonly agoMs: number }) => agoMs <= windowMs;
  const isOurs = last.has("report.time");
  const [queued, free] = [number("stats.pg.msg_reserved"), number("stats.pg.msg_queue_avail")];
  const stalledPath = last.get("runtime.state_dir.stalled_path");
  const path = last.get("report.file.path");
  const digest = last.get("report.file.digest");
  const linkFailures = matching(last, /^stats\.knet\.node\d+\.link\d+\.down_count$/).reduce(
    // A link also counts as going down when it is configured.
    (sum, [, count]) => sum + Math.max(0, Number(count) - 1),
    0,
  );
  const counts = [
    [number("stats.srp.operational_token_lost"), "lost tokens"],
    [number("stats.srp.consensus_timeouts"), "consensus timeouts"],
    [linkFailures, "link failures"],
  ] as const;
  return {
    nodeId,
    settings: sharedSettings(last),
    nodelist:
      isOurs && !/^(report|nodelist|totem|quorum|runtime)/.test(last.get("report.truncated") ?? "")
        ? nodelist(last)
        : null,
    tokenMs: number("runtime.config.totem.token"),
    members: isOurs ? numbers(last.get("report.members")) : null,
    uptimeMs: isOurs ? number("report.uptime_ms") : null,
    clockOffsetMs: clock - now,
    rings: isOurs ? rings(last, clock).filter(inWindow) : null,
    failureCounts: counts.filter(([count]) => count > 0).map(([count, what]) => `${count} ${what}`),
    links: matching(last, /^(stats\.knet\.node(\d+)\.link(\d+)\.)connected$/)
      .filter(([[, peer]]) => Number(peer) !== nodeId)
      .map(
        ([[prefix, peer, link], connected]): LinkReport => ({
          nodeId: Number(peer),
          link: Number(link),
          connected: connected === "1",
          latencyMs: number(`${prefix}latency_ave`) / 1000,
          lossPercent: numberIn(first, `${prefix}ping_loss`),
          pings: growth(`${prefix}tx_ping_packets`),
          pongs: growth(`${prefix}rx_pong_packets`),
          failuresAgoMs: numbers(last.get(`report.link_failures.${peer}.${link}`)).filter(
            (ms) => ms <= windowMs,
          ),
        }),
      ),
    pauses: pauses(last, clock).filter(inWindow),
    cpuWaitShare: measuredMs > 0 ? growth("report.cpu_wait_ms") / measuredMs : 0,
    packets: {
      multicasts: growth("stats.srp.mcast_tx") + growth("stats.srp.mcast_rx"),
      retransmissions: growth("stats.srp.mcast_retx"),
    },
    // C's two counters mean something else.
    queueShare: isOurs && queued > 0 ? queued / (queued + free) : 0,
    clients: matching(last, /^(stats\.ipcs\.service\d+\.(\d+)\.[^.]+\.)procname$/)
      .map(
        ([[prefix, pid], name]): ClientReport => ({
          name,
          pid: Number(pid),
          queuedEvents: number(`${prefix}queued`),
          isStuck:
            first !== last &&
            numberIn(first, `${prefix}queued`) > 0 &&
            number(`${prefix}queued`) > 0 &&
            growth(`${prefix}sent`) === 0,
          isHeldBack: growth(`${prefix}overload`) > 0,
        }),
      )
      .filter(({ queuedEvents, isHeldBack }) => queuedEvents > 0 || isHeldBack),
    stall:
      stalledPath === undefined
        ? null
        : { path: stalledPath, ms: clock - number("runtime.state_dir.stalled_since") },
    interfaces: interfaces(first, last, measuredMs),
    file:
      path === undefined
        ? null
        : {
            path,
            notLoaded: words(last.get("report.file.changed")),
            error: last.get("report.file.error") ?? null,
            keyError: last.get("report.key.error") ?? null,
            ...(digest && { origin: { digest, isCommitted: last.get("report.file.committed") === "yes" } }),
          },
    exits: exitsOf(
      matching(last, /^report\.exit\./).map(([, line]) => line),
      clock,
    ).filter(inWindow),
    refusals: matching(last, /^report\.refused\.(.+)$/)
      .filter(([, text]) => Number.parseInt(text, 10) <= Math.min(windowMs, REFUSAL_MS))
      .map(([[from], text]) => ({ from: from!, reason: text.replace(/^\d+ /, "") })),
    excluded: Object.fromEntries(
      matching(last, /^report\.excluded\.(\d+)$/).map(([[id], cause]) => [id, cause]),
    ),
    problems: matching(last, /^runtime\.problems\./).map(([, text]) => text),
  };
}

/** Parses the lines of the daemon's file `last_exits`. A run that has not recorded its end has no exit code. */
export function exitsOf(lines: readonly string[], now: number): readonly Exit[] {
  return lines.flatMap((line) => {
    const [, time, status, reason] = /^(\S+) (\d+|running|lost) (.*)$/.exec(line) ?? [];
    const agoMs = now - Date.parse(time ?? "");
    if (reason === undefined || Number.isNaN(agoMs)) return [];
    return [{ agoMs, code: /^\d/.test(status!) ? Number(status) : null, reason }];
  });
}

/** Returns the nodes of the keys under `nodelist.`, by node id. */
export function nodelist(keys: Keys): Record<string, ListedNode> {
  const nodes: Record<string, ListedNode> = {};
  for (const [[prefix], nodeId] of matching(keys, /^(nodelist\.node\.\d+\.)nodeid$/)) {
    const addresses: Record<string, string | null> = {};
    for (let link = 0; link < 8; link++) {
      const used = keys.get(`report.address.${nodeId}.${link}`);
      if (used !== undefined || keys.has(`${prefix}ring${link}_addr`)) addresses[link] = used ?? null;
    }
    nodes[Number(nodeId)] = {
      name: keys.get(`${prefix}name`) ?? keys.get(`${prefix}ring0_addr`) ?? "",
      votes: Number(keys.get(`${prefix}quorum_votes`) ?? 1),
      addresses,
    };
  }
  return nodes;
}

/** Returns the entries whose keys match, each with the groups that the pattern captured. */
export function matching(
  keys: Keys,
  pattern: RegExp,
): (readonly [groups: readonly string[], value: string])[] {
  return [...keys].flatMap(([key, value]) => {
    const found = pattern.exec(key);
    return found === null ? [] : [[found.slice(1), value] as const];
  });
}

function sharedSettings(keys: Keys): Record<string, string> {
  const shared = [...keys].filter(([key, value]) =>
    SHARED_KEYS.some(([pattern, absent]) => pattern.test(key) && value !== absent),
  );
  return Object.fromEntries(shared.map(([key, value]) => [key.replace(/^runtime\.config\./, ""), value]));
}

function rings(keys: Keys, clock: number): readonly RingChange[] {
  return matching(keys, /^stats\.membership\./)
    .flatMap(([, text]) => readMembershipRecord(text) ?? [])
    .sort((a, b) => a.ringId.sequence - b.ringId.sequence)
    .map(({ time, reason: { cause, left, joined } }) => ({
      agoMs: Math.max(0, clock - time.getTime()),
      cause: cause.kind,
      text: cause.text,
      left: left.flatMap(({ nodeIds, kind, text }) => nodeIds.map((nodeId) => ({ nodeId, kind, text }))),
      joined: joined.flatMap(({ nodeIds }) => nodeIds),
    }));
}

/** Our nodes report all pauses of more than 300 ms. C records only those of nearly a token timeout. */
function pauses(keys: Keys, clock: number): readonly Pause[] {
  if (keys.has("report.pauses"))
    return words(keys.get("report.pauses")).map((word) => {
      const [agoMs = 0, ms = 0] = word.split(":").map(Number);
      return { agoMs, ms };
    });
  return matching(keys, /^(stats\.schedmiss\.\d+\.)delay$/).map(([[prefix], delay]) => ({
    agoMs: clock - numberIn(keys, `${prefix}timestamp`),
    ms: Math.round(Number(delay)),
  }));
}

function interfaces(first: Keys, last: Keys, measuredMs: number): readonly InterfaceReport[] {
  const growth = (pattern: RegExp) => {
    const sum = (keys: Keys) =>
      matching(keys, pattern).reduce((total, [, value]) => total + Number(value), 0);
    return sum(last) - sum(first);
  };
  // An upper bound: every packet of the ring has full size and goes to every node, beside all of knet's bytes.
  const packets =
    growth(/^stats\.srp\.(mcast|orf_token)_(tx|rx|retx)$/) + growth(/^stats\.knet\..*_p[io]ng_packets$/);
  const knetBytes = growth(/^stats\.knet\..*_total_bytes$/);
  const nodeCount = numbers(last.get("report.members")).length;
  const clusterBytes =
    knetBytes > 0 ? 1.2 * knetBytes + 2 * packets * OVERHEAD_BYTES : packets * nodeCount * 1500;
  return matching(last, /^report\.interface\.(\d+)$/).map(([[link], text]) => {
    const [name = null, mtu = 0, bytes] = words(text);
    const otherBytes = Number(bytes) - Number(words(first.get(`report.interface.${link}`))[2]) - clusterBytes;
    const otherBytesPerSecond =
      measuredMs > 0 && otherBytes > 0 ? Math.round((1000 * otherBytes) / measuredMs) : 0;
    return { link: Number(link), name, mtuBytes: Number(mtu), otherBytesPerSecond };
  });
}

function numberIn(keys: Keys, key: string): number {
  return Number(keys.get(key)) || 0;
}

function words(text: string | undefined): readonly string[] {
  return (text ?? "").split(" ").filter((word) => word !== "");
}

function numbers(text: string | undefined): readonly number[] {
  return words(text).map(Number);
}
