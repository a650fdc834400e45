import type { ServiceStatus } from "@corosync/engine";
import type { RecordedHost, RecordedNodelist } from "@corosync/virtual-synchrony";
import { describeExit, maybeSameHost, type PreviousExit } from "@corosync/virtual-synchrony/internal";
import * as v from "valibot";
import { number, serviceSchema, text } from "./service-status.ts";

/** The statistics of a status, by their keys in the stats map without `stats.`. */
export const STATISTICS = [
  "srp.mtt_rx_token",
  "srp.avg_token_workload",
  "srp.avg_backlog_calc",
  "srp.mcast_tx",
  "srp.mcast_rx",
  "srp.mcast_retx",
  "srp.orf_token_rx",
  "srp.token_retx",
  "srp.operational_token_lost",
  "srp.operational_entered",
  "srp.gather_entered",
  "srp.continuous_gather",
  "srp.consensus_timeouts",
  "srp.firewall_enabled_or_nic_failure",
  "srp.assembly_dropped",
  "replay.rx_refused",
  "pg.msg_queue_avail",
  "pg.msg_reserved",
  "ipcs.global.active",
  "ipcs.global.closed",
  "unclean_restart_age",
] as const;

const flag = v.boolean();

const votes = v.object({
  ...v.entriesFromList(["votes", "expectedVotes", "highestExpected", "totalVotes", "quorum"], number),
  ...v.entriesFromList(
    ["twoNode", "waitForAll", "lastManStanding", "autoTieBreaker", "allowDownscale"],
    flag,
  ),
  device: v.object({ name: text, votes: number, registered: flag, alive: flag, castsVote: flag }),
});

/** A node of the nodelist, or a member that the list does not have. */
const node = v.object({
  nodeId: number,
  /** Empty if the nodelist gives none. */
  name: text,
  isMember: flag,
  /** Its votes in the nodelist, or null if it is not listed. */
  listedVotes: v.nullable(number),
  /** Null without votequorum, for a node that votequorum has not met, and in a survey. */
  votes: v.nullable(votes),
  /** The `config_version` that it last announced: 0 if it has none, null if it has not been a member. */
  configVersion: v.nullable(number),
  /** The name of its cluster, if that differs. C Corosync does not tell. */
  otherClusterName: v.nullable(text),
  /** `configured` may be a host name. `used` is null while it does not resolve, and `port` if the daemon does not tell. */
  addresses: v.array(
    v.object({ link: number, configured: text, used: v.nullable(text), port: v.nullable(number) }),
  ),
});

/** A knet link to another node. */
const link = v.object({
  nodeId: number,
  link: number,
  connected: flag,
  /** Whether it carries the ring's packets to that node. */
  isInUse: flag,
  /** The long-term average of the round-trip time. */
  latencyMs: number,
  /** The round-trip time of the latest answered ping, or 0 before the first. Absent with C Corosync. */
  roundTripMs: v.optional(number),
  /** The loss of the last 64 pings. C Corosync does not measure it. */
  lossPercent: v.nullable(number),
  /** What a queue adds to the round trip while the link counts as slow, and otherwise 0. Absent with C Corosync. */
  queueDelayMs: v.optional(number),
  /** `downs` includes the time at which the link was configured. */
  ...v.entriesFromList(
    ["mtuBytes", "downs", "pings", "pongs", "sentBytes", "receivedBytes", "sendErrors"],
    number,
  ),
  /** When it went down, the oldest first. */
  failuresAgoMs: v.array(number),
});

/** The forming of a ring. `cause` is a `CauseKind`, and `kind` a `LeftKind`. */
const ring = v.object({
  agoMs: number,
  cause: text,
  text,
  left: v.array(v.object({ nodeId: number, kind: text, text })),
  joined: v.array(number),
});

/** The key of the stats map that has the current quarantines as JSON. It exists from the first one on. */
export const QUARANTINES_KEY = "stats.quarantines";

/** The schema of a `QuarantineReport`. */
const QUARANTINE_REPORT = v.object({ kind: text, harm: text, nodeIds: v.array(number), ms: number });

const schema = v.object({
  nodeId: number,
  /** Whether the node runs C Corosync. */
  isC: flag,
  clusterName: text,
  transport: text,
  /** The ring's timers and the main written settings, by key, as the map of any daemon shows them. */
  settings: v.record(text, text),
  tokenMs: number,
  /** Null if the quorum service was not asked, as in a survey. */
  quorate: v.nullable(flag),
  ringId: v.nullable(v.object({ representative: number, sequence: number })),
  /** Sorted by node id, this node included. */
  nodes: v.array(node),
  links: v.array(link),
  statistics: v.object(v.entriesFromList(STATISTICS, v.optional(number))),
  /** The reloads that were requested on any member, and whether the last one succeeded here or there was none. */
  reloads: v.object({ count: number, lastSucceeded: flag }),
  /** The members that hold up a change of key, cipher or hash, and what is used meanwhile, such as `none/none`. */
  blockedCrypto: v.optional(v.object({ nodeIds: v.array(number), inUse: text })),
  /** The local programs for which events wait. */
  clients: v.array(v.object({ name: text, pid: number, queuedEvents: number, sentEvents: number })),
  /** The times during which the node did not run, with the ages of their ends. C records only very long ones. */
  pauses: v.array(v.object({ agoMs: number, ms: number })),
  /** The write to the state directory that does not finish. */
  stall: v.nullable(v.object({ path: text, ms: number })),
  /** The mistakes in its options that a node inside a program has noticed. */
  problems: v.array(text),
  /** Why its ring grants no locks. Absent while locks are granted, and without the lock service. */
  lockRefusal: v.optional(text),
  /** The quarantines in which it takes part, on either side. Absent if there has never been one. */
  quarantines: v.optional(v.array(QUARANTINE_REPORT)),

  // The maps do not have the rest. It is null or empty, unless our daemon has made the status itself.
  /** The services that were made with `defineService`. */
  services: v.array(serviceSchema),
  /** The effective values of all settings that should be the same on all nodes, by key. */
  effectiveSettings: v.optional(v.record(text, text)),
  uptimeMs: v.nullable(number),
  /** How long the node has waited for a CPU. */
  cpuWaitMs: number,
  /** The latest rings since its start, the oldest first. */
  rings: v.nullable(v.array(ring)),
  /** The senders whose packets it has refused, by address or as `node N`. */
  refusals: v.array(v.object({ from: text, reason: text, agoMs: number })),
  /** The nodes that it keeps out of its ring, by node id: `unlisted`, `unheard` or `oneWay`. */
  excluded: v.record(text, text),
  /**
   * The interface that has its address on each link. The name is null if no running interface has it. `fault` then says
   * why, if that is known: `address-missing`, `no-carrier` or `disabled`, and `device` names the faulty interface.
   */
  interfaces: v.array(
    v.object({
      link: number,
      name: v.nullable(text),
      mtuBytes: number,
      fault: v.optional(text),
      device: v.optional(text),
    }),
  ),
  /** Its corosync.conf and its key, compared with what it runs with. */
  file: v.nullable(
    v.object({
      path: text,
      notLoaded: v.array(text),
      /** Those of these keys that a reload would leave for the next start. */
      restartKeys: v.optional(v.array(text)),
      /** Why a reload would refuse the file, and how to make the change instead. */
      refusal: v.optional(v.object({ error: text, remedy: v.nullable(text) })),
      error: v.nullable(text),
      keyError: v.nullable(text),
      /** The start of the file's SHA-256, and whether corosync-cluster has installed it. */
      origin: v.optional(v.object({ digest: text, isCommitted: flag })),
    }),
  ),
  /** How its last runs ended. The code is null if a run could not record its end. */
  exits: v.array(v.object({ agoMs: number, code: v.nullable(number), reason: text })),
});

/**
 * A node's report about itself and its cluster, as plain data. Health checks, metrics, the status page and the doctor's
 * findings are all computed from this report. Points in time are given as ages in milliseconds, so that the nodes'
 * clocks need not agree.
 */
export type NodeStatus<Service extends ServiceStatus = ServiceStatus> = Omit<
  v.InferOutput<typeof schema>,
  "services"
> & { services: Service[] };

/** Parses a status in JSON. Returns null for anything else, such as that of another version. */
export function parseNodeStatus(json: string): NodeStatus | null {
  const result = v.safeParse(v.pipe(v.string(), v.parseJson(), schema), json);
  return result.success ? result.output : null;
}

/** Parses the value of `QUARANTINES_KEY`, if there is one. */
export function parseQuarantines(json: string | undefined): Pick<NodeStatus, "quarantines"> {
  const result = v.safeParse(v.pipe(v.string(), v.parseJson(), v.array(QUARANTINE_REPORT)), json);
  return result.success ? { quarantines: result.output } : {};
}

/** Returns the listed nodes of a status in the form in which the membership history records them. */
export function nodelistOfStatus({
  clusterName,
  nodes,
}: Pick<NodeStatus, "clusterName" | "nodes">): RecordedNodelist {
  return {
    clusterName,
    nodes: nodes
      .filter(({ listedVotes }) => listedVotes !== null)
      .map(({ nodeId, name, addresses }) => ({ nodeId, name, address: addresses[0]?.configured ?? "" })),
  };
}

const EXITS_HEADER = v.pipe(
  v.string(),
  v.transform((line) => line.replace(/^# /, "")),
  v.parseJson(),
  v.object({ nodeId: number, name: text, address: text }),
);

/** Returns the first line of the file `last_exits`, which says whose runs follow. */
export function exitsHeader({ nodeId, name, address }: RecordedHost): string {
  return `# ${JSON.stringify({ nodeId, name, address })}`;
}

/** Returns the host that wrote these lines of `last_exits`, if it has neither the name nor the address of `own`. */
export function otherHostOfExits(lines: readonly string[], own: RecordedHost): RecordedHost | null {
  const { success, output: writer } = v.safeParse(EXITS_HEADER, lines[0]);
  return success && !maybeSameHost(writer, own) ? writer : null;
}

/** The end of a run of the daemon. */
export interface RunEnd extends PreviousExit {
  /** Null if the stored time lies in the future, because the clock was or is wrong. */
  readonly agoMs: number | null;
  readonly reason: string;
}

/** Returns what the line `running` of `last_exits` says after its status. */
export function runningText(pid: number, bootId: string | null): string {
  return `as process ${pid}${bootId === null ? "" : ` in boot ${bootId}`}`;
}

/** Returns what `last_exits` says about a run that was killed on request. `parseExits` reads the node id from it. */
export function killedText(killerId: number): string {
  return `Killed on request of node ${killerId}, as by corosync-cfgtool -k`;
}

/**
 * Parses the lines of the daemon's file `last_exits`. A run that is still marked `running` is taken to have died.
 * @param now the time of day, in ms since 1970
 * @param bootId the present boot of the machine, if it is known
 */
export function parseExits(lines: readonly string[], now: number, bootId: string | null): RunEnd[] {
  return lines.flatMap((line) => {
    const [, time = "", status = "", reason] = /^(\S+) (\d+|running|lost) (.*)$/.exec(line) ?? [];
    const elapsedMs = now - Date.parse(time);
    if (reason === undefined || Number.isNaN(elapsedMs)) return [];
    const agoMs = elapsedMs < 0 ? null : elapsedMs;
    const killer = /^Killed on request of node (\d+)/.exec(reason)?.[1];
    if (/^\d/.test(status))
      return { agoMs, code: Number(status), reason, ...(killer && { killedBy: Number(killer) }) };
    const id = /\b[0-9a-f]{32}\b/.exec(reason)?.[0];
    const exit = { code: null, ...(id && bootId && { boot: { id, hasEnded: id !== bootId } }) };
    return { ...exit, agoMs, reason: status === "lost" ? reason : `The daemon ${describeExit(exit)}` };
  });
}
