import { setTimeout as sleep } from "node:timers/promises";
import { type Cluster, CsError, connect } from "@corosync/client";
import { completeStatus, parseMembershipRecord, readMaps } from "@corosync/client/internal";
import { type NodeStatus, parseNodeStatus, STATUS_KEYS, statusFromMaps } from "@corosync/cmap/internal";
import { nodeKey } from "@corosync/icmap";
import { UntrustedServerError } from "@corosync/ipc/internal";
import type { DaemonProcess } from "./daemon-process.ts";
import { ENCRYPTED_PACKETS_KEY } from "./default-encryption.ts";
import type { DaemonEvidence, Echoes, NodeHistory, NodeReport } from "./evidence.ts";
import { measureMessages, median } from "./message-wait.ts";

/** The timeout for the daemon's first answer, which is long enough for an overloaded machine. */
const FIRST_ANSWER_MS = 15_000;
/** The same for a process that is suspended, and may be about to go on. */
const SUSPENDED_ANSWER_MS = 4000;
/** The total timeout for the remaining requests to its maps. */
const REQUESTS_TIMEOUT_MS = 25_000;
/** The timeout for votes and quorum, which C does not give while it synchronizes. */
const VOTES_TIMEOUT_MS = 5000;
const MEASURE_MS = 3000;
const POLL_MS = 100;
/** A refusal counts as current for this long. */
const REFUSAL_MS = 10_000;
const QUEUED_EVENTS_MAX = 10_000;

export interface Asked {
  readonly daemon: DaemonEvidence;
  /** The keys of the daemon's map, to be compared with its file, or null if it does not answer. */
  readonly keys: ReadonlyMap<string, string | number> | null;
  readonly histories: readonly NodeHistory[];
}

/**
 * Asks this node's daemon, C or ours, for everything it knows about the cluster, and measures the ring for three
 * seconds. Our daemon meanwhile surveys the other nodes.
 * @param sinceMs the time from which events count, in ms since 1970
 */
export async function askDaemon(process: DaemonProcess | null, sinceMs: number): Promise<Asked> {
  let signal = AbortSignal.timeout(process?.stopped ? SUSPENDED_ANSWER_MS : FIRST_ANSWER_MS);
  let cluster: Cluster | null = null;
  try {
    cluster = await connect({ waitUntilReady: false, services: ["cmap"], signal });
    const { cmap } = cluster;
    const position = await cmap.find("nodelist.local_node_pos", signal);
    signal = AbortSignal.timeout(REQUESTS_TIMEOUT_MS);
    const listedId = position && (await cmap.find(nodeKey(Number(position.value), "nodeid"), signal));
    const nodeId = Number(listedId?.value ?? (await cluster.cfg.localNodeId(signal)));
    const read = () =>
      readMaps(
        cmap,
        [
          "nodelist.",
          "logging.",
          "system.",
          "uidgid.config.",
          "runtime.members.",
          ENCRYPTED_PACKETS_KEY,
          ...STATUS_KEYS.otherPrefixes,
        ],
        signal,
      );

    const before = statusFromMaps(nodeId, await read(), Date.now());
    const [messages, surveyed] = await Promise.all([
      measureMessages(cluster, nodeId, MEASURE_MS),
      before.isC ? [] : runSurvey(cluster, before, signal),
    ]);
    const keys = await read();
    const own = surveyed.find((one) => one.nodeId === nodeId);
    const last = own?.last ?? {
      ...statusFromMaps(nodeId, keys, Date.now()),
      services: (await cluster.serviceStatus(signal)) ?? [],
    };
    const votesSignal = AbortSignal.timeout(VOTES_TIMEOUT_MS);
    const status = await completeStatus(last, cluster, votesSignal).catch((error: unknown) => {
      if (votesSignal.aborted || error instanceof CsError) return last;
      throw error;
    });
    const windowMs = Date.now() - sinceMs;
    const others = surveyed.filter((one) => one !== own);
    const daemon: DaemonEvidence = {
      ...measured(own?.first ?? before, status, windowMs),
      ...{ state: "answers", messages },
      others: others.map(({ first, last }) => measured(first, last, windowMs)),
      echoes: Object.fromEntries(others.map((one) => [one.nodeId, one.echoes])),
    };
    // A survey carries only the latest records, so this node's are read directly. The diagnosis can do without them.
    const records = await cluster.membershipHistory(signal).catch((error: unknown) => {
      if (signal.aborted || error instanceof CsError) return null;
      throw error;
    });
    const histories = [
      ...(records === null ? [] : [{ nodeId, records }]),
      ...others.flatMap(({ history }) => history ?? []),
    ];
    return { daemon, keys, histories };
  } catch (error) {
    if (!signal.aborted && !(error instanceof CsError)) throw error;
    return {
      daemon: unanswered(process, cluster !== null, signal.aborted ? null : (error as CsError)),
      keys: null,
      histories: [],
    };
  } finally {
    // The connection of the test messages stays open while the ring stands still.
    await Promise.race([cluster?.close(), sleep(POLL_MS, null, { ref: false })]);
  }
}

/** Has the daemon survey the cluster, and returns the results of the nodes that have sent a status. */
async function runSurvey({ cmap }: Cluster, { nodes }: NodeStatus, signal: AbortSignal) {
  const result = async (name: string) =>
    `${(await cmap.statistics.find(`stats.survey.${name}`, signal))?.value ?? ""}`;
  const previous = await result("number");
  await cmap.set("runtime.survey", "u8", 1, signal);
  while ([previous, ""].includes(await result("number"))) await sleep(POLL_MS, null, { signal });
  const results = nodes.map(async ({ nodeId }) => {
    const first = parseNodeStatus(await result(`node${nodeId}.first`));
    const last = parseNodeStatus(await result(`node${nodeId}.last`)) ?? first;
    const roundTripsMs = ((await result(`node${nodeId}.round_trips`)).match(/\S+/g) ?? []).map(Number);
    const sent = Number(await result(`node${nodeId}.echoes`));
    const echoes: Echoes = { sent, answered: roundTripsMs.length, medianMs: median(roundTripsMs) };
    const history = parseHistory(nodeId, await result(`node${nodeId}.history`));
    // A node may know itself by another id.
    return last === null ? [] : { nodeId, echoes, history, first: first ?? last, last: { ...last, nodeId } };
  });
  return (await Promise.all(results)).flat();
}

/** Parses a membership history with one record on each line. Returns null if it has no valid record. */
export function parseHistory(nodeId: number, text: string): NodeHistory | null {
  const records = text.split("\n").flatMap((line) => parseMembershipRecord(line) ?? []);
  return records.length === 0 ? null : { nodeId, records };
}

/** Compares a node's status from the start of the measurement with that from its end. */
export function measured(first: NodeStatus, last: NodeStatus, windowMs: number): NodeReport {
  const growth = (key: keyof NodeStatus["statistics"]) =>
    Math.max(0, (last.statistics[key] ?? 0) - (first.statistics[key] ?? 0));
  const inWindow = ({ agoMs }: { readonly agoMs: number }) => agoMs <= windowMs;
  const measuredMs = (last.uptimeMs ?? 0) - (first.uptimeMs ?? 0);
  const isStuck = ({ pid, queuedEvents, sentEvents }: NodeStatus["clients"][number]) =>
    queuedEvents >= QUEUED_EVENTS_MAX ||
    ((last.isC || measuredMs > 0) &&
      first.clients.some((one) => one.pid === pid && one.sentEvents === sentEvents));
  return {
    ...last,
    links: last.links.map((one) => {
      const before =
        first.links.find(({ nodeId, link }) => nodeId === one.nodeId && link === one.link) ?? one;
      return {
        ...one,
        pings: Math.max(0, one.pings - before.pings),
        pongs: Math.max(0, one.pongs - before.pongs),
        failuresAgoMs: one.failuresAgoMs.filter((agoMs) => agoMs <= windowMs),
      };
    }),
    clients: last.clients.filter(isStuck),
    rings: last.rings?.filter(inWindow) ?? null,
    pauses: last.pauses.filter(inWindow),
    exits: last.exits.filter(inWindow),
    refusals: last.refusals.filter(({ agoMs }) => agoMs <= Math.min(windowMs, REFUSAL_MS)),
    cpuWaitShare: measuredMs > 0 ? (last.cpuWaitMs - first.cpuWaitMs) / measuredMs : 0,
    packets: {
      multicasts: growth("srp.mcast_tx") + growth("srp.mcast_rx"),
      retransmissions: growth("srp.mcast_retx"),
    },
  };
}

function unanswered(
  process: DaemonProcess | null,
  wasConnected: boolean,
  error: CsError | null,
): DaemonEvidence {
  if (error instanceof UntrustedServerError)
    return { state: "refuses", reason: error.message, isUntrusted: true };
  if (error?.code === "CS_ERR_ACCESS") return { state: "refuses", reason: error.message };
  // A daemon that breaks the connection has exited.
  if (error !== null && (process === null || (wasConnected && error.code === "CS_ERR_LIBRARY")))
    return { state: "absent", reason: error.message, exits: [] };
  return { state: "silent", pid: process?.pid ?? null, stopped: process?.stopped ?? false };
}
