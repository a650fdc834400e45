import type { StatisticsMap } from "@corosync/cmap";
import type { Configuration } from "@corosync/config";
import { type Icmap, type IcmapValue, numberValue, plainValue, stringValue } from "@corosync/icmap";
import type { TotemDriver } from "@corosync/totem";
import { isKnet } from "./link-status.ts";
import type { NodePlatform, ReportKeys } from "./platform.ts";
import type { RingCrypto } from "./ring-crypto.ts";
import { REPORT_BYTES_MAX, type SurveyedNode, Surveyor } from "./survey.ts";

/** A client starts a survey by writing any value to this key. */
const SURVEY_TRIGGER = "runtime.survey";
const RESULTS = "stats.survey.";
/** The results are removed after this time, so that the map has the keys of a C node again. */
const RESULTS_KEPT_MS = 30_000;
/** The longest wait for facts from the machine's disks. */
const HOST_TIMEOUT_MS = 500;
const RINGS_MAX = 24;

const MAP_PREFIXES = [
  "totem.",
  "quorum.",
  "runtime.config.totem.",
  "runtime.state_dir.",
  "runtime.problems.",
  "nodelist.",
];
const SECRET_KEY = "totem.key";
const LINK_STATISTIC =
  /\.(connected|mtu|ping_loss|latency_ave|tx_ping_packets|rx_pong_packets|.x_total_bytes)$/;

/** The parts of a node that its report describes. */
interface ReportedNode {
  readonly map: Icmap;
  readonly ring: TotemDriver;
  readonly crypto: RingCrypto | null;
  readonly file: Configuration | null;
}

/**
 * Lets clients survey the cluster, and answers the surveys of other nodes. A report is one JSON object of strings and
 * numbers: keys of the node's two maps, and further facts under `report.`. docs/doctor.md describes the results.
 * @returns a function that stops it
 */
export function serveReports(
  nodeId: number,
  node: ReportedNode,
  statistics: StatisticsMap,
  platform: NodePlatform,
): () => void {
  const { loop } = platform;
  const { ring, map } = node;
  const startedMs = loop.now();
  const host = platform.observeHost?.();
  let cancelRemoval = (): void => undefined;
  let surveys = 0;

  const report = (done: (report: Uint8Array) => void) => {
    let isDone = false;
    const finish = (hostKeys: ReportKeys) => {
      if (isDone) return;
      isDone = true;
      cancelTimeout();
      const own = { "report.time": platform.time(), "report.uptime_ms": Math.round(loop.now() - startedMs) };
      done(encodeReport({ ...own, ...hostKeys, ...ringKeys(node, loop.now()), ...mapKeys(map, statistics) }));
    };
    const addresses = ring.members.find((member) => member.nodeId === nodeId)?.addresses ?? [];
    const measured = host?.measure(addresses) ?? {};
    const cancelTimeout = loop.setTimer(HOST_TIMEOUT_MS, () => finish(measured));
    const { file, crypto } = node;
    if (file === null || platform.describeFiles === undefined) finish(measured);
    else
      void platform
        .describeFiles(file, crypto?.fingerprint ?? 0)
        .then((keys) => finish({ ...measured, ...keys }));
  };
  const surveyor = new Surveyor({
    nodeId,
    loop,
    report,
    peers: () => ring.members.map((member) => member.nodeId).filter((id) => id !== nodeId),
    channel: ring.channel,
    pingLinks: (to) => ring.checkLinks(to),
  });

  const removeResults = () => {
    cancelRemoval();
    for (const key of keysOf(statistics, RESULTS)) statistics.remove(key);
  };
  const publish = (nodes: ReadonlyMap<number, SurveyedNode>) => {
    removeResults();
    const add = (name: string, value: IcmapValue) =>
      statistics.add(RESULTS + name, { type: value.type, read: () => value });
    const text = (bytes: Uint8Array) => stringValue(new TextDecoder().decode(bytes).replace(/[^ -~]/g, "?"));
    for (const [id, { first, last, echoes, roundTripsMs }] of nodes) {
      if (first !== null) add(`node${id}.first`, text(first));
      if (last !== null) add(`node${id}.last`, text(last));
      add(`node${id}.echoes`, numberValue("u32", echoes));
      add(`node${id}.round_trips`, stringValue(roundTripsMs.map((ms) => ms.toFixed(1)).join(" ")));
    }
    add("number", numberValue("u32", ++surveys));
    cancelRemoval = loop.setTimer(RESULTS_KEPT_MS, removeResults);
  };
  const untrack = map.track(SURVEY_TRIGGER, { add: true, modify: true }, () => {
    loop.schedule(() => map.delete(SURVEY_TRIGGER));
    surveyor.start(publish);
  });
  return () => {
    untrack();
    surveyor.close();
    cancelRemoval();
    host?.close();
  };
}

/** What the ring and its transport know, and the maps do not have. Times are given as ages, in ms. */
function ringKeys({ ring, file }: ReportedNode, nowMs: number): ReportKeys {
  const { totem, transport } = ring;
  const keys: Record<string, string | number> = {
    "report.state": totem.state,
    "report.members": totem.members.join(" "),
  };
  for (const { nodeId, addresses, port } of ring.members)
    for (const [link, address] of addresses.entries()) {
      const linkPort = isKnet(transport)
        ? file?.links.find((one) => one.linkNumber === link)?.port
        : undefined;
      const at = port ?? linkPort ?? transport.port ?? 0;
      if (address !== null) keys[`report.address.${nodeId}.${link}`] = `${address} ${at}`;
    }
  for (const [nodeId, cause] of totem.excluded) keys[`report.excluded.${nodeId}`] = cause;
  const knet = isKnet(transport) ? transport.knet.core : null;
  for (const { peer, reason, atMs } of [...ring.refusals, ...(knet?.refusals ?? [])])
    keys[`report.refused.${peer}`] = `${Math.round(nowMs - atMs)} ${reason}`;
  for (const { links } of knet?.hosts.values() ?? [])
    for (const link of links)
      if (link !== undefined && link.failuresMs.length > 0)
        keys[`report.link_failures.${link.hostId}.${link.number}`] = link.failuresMs
          .map((atMs) => Math.round(nowMs - atMs))
          .join(" ");
  return keys;
}

/** The settings and the statistics, the least important last. */
function mapKeys(map: Icmap, statistics: StatisticsMap): ReportKeys {
  const keys: Record<string, string | number> = {};
  const add = (key: string, value: IcmapValue) => {
    const plain = plainValue(value);
    if (typeof plain === "number" || typeof plain === "string") keys[key] = plain;
    else if (typeof plain === "bigint") keys[key] = String(plain);
  };
  for (const prefix of MAP_PREFIXES)
    for (const key of map.keys(prefix)) if (key !== SECRET_KEY) add(key, map.get(key)!);
  // The clients that are behind in reading, or whose requests had to wait.
  const waitingClients = keysOf(statistics, "stats.ipcs.service")
    .filter((key) => /\.(queued|overload)$/.test(key) && Number(plainValue(statistics.get(key)!)) > 0)
    .flatMap((key) => ["procname", "queued", "sent", "overload"].map((name) => key.replace(/\w+$/, name)));
  for (const key of [
    ...keysOf(statistics, "stats.srp."),
    ...keysOf(statistics, "stats.pg."),
    ...keysOf(statistics, "stats.knet.node").filter((one) => LINK_STATISTIC.test(one)),
    ...waitingClients,
    ...keysOf(statistics, "stats.membership.").slice(-RINGS_MAX).reverse(),
  ])
    add(key, statistics.get(key)!);
  return keys;
}

function keysOf(statistics: StatisticsMap, prefix: string): string[] {
  const keys: string[] = [];
  for (let key = statistics.nextKey(prefix, null); key !== undefined; key = statistics.nextKey(prefix, key))
    keys.push(key);
  return keys;
}

/** Encodes a report as ASCII. If it is too long, it ends with `report.truncated`, which names the first key left out. */
function encodeReport(keys: ReportKeys): Uint8Array {
  const ascii = (value: string | number) =>
    JSON.stringify(value).replace(
      /[^ -~]/g,
      (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`,
    );
  const fields: string[] = [];
  // A key has at most 255 characters.
  let room = REPORT_BYTES_MAX - 2000;
  for (const [key, value] of Object.entries(keys)) {
    const field = `${ascii(key)}:${ascii(value)}`;
    room -= field.length + 1;
    fields.push(room < 0 ? `"report.truncated":${ascii(key)}` : field);
    if (room < 0) break;
  }
  return new TextEncoder().encode(`{${fields.join(",")}}`);
}
