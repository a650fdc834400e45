import type { NodeStatus, StatisticsMap } from "@corosync/cmap/internal";
import { sharedSettings } from "@corosync/config/internal";
import type { IcmapValue } from "@corosync/icmap";
import { numberValue, stringValue } from "@corosync/icmap/internal";
import type { TotemConfig } from "@corosync/totem";
import type { HistoryRecorder } from "./history-recorder.ts";
import { encodeStatus, keysOf, ownStatus, type StatusSources } from "./own-status.ts";
import type { HostObserver, NodePlatform } from "./platform.ts";
import type { Reloader } from "./reload.ts";
import { KEYLESS_FINGERPRINT, type RingCrypto } from "./ring-crypto.ts";
import { REPORT_BYTES_MAX, type SurveyedNode, Surveyor } from "./survey.ts";

/** A client starts a survey by writing any value to this key. */
const SURVEY_TRIGGER = "runtime.survey";
const RESULTS = "stats.survey.";
/** The results are removed after this time, so that the map has the keys of a C node again. */
const RESULTS_KEPT_MS = 30_000;
/** The longest wait for facts from the machine's disks. */
const HOST_TIMEOUT_MS = 500;

/** A report from another node, with `?` for each character that is neither printable ASCII nor a newline. */
function printableValue(report: Uint8Array): IcmapValue {
  const text = new TextDecoder().decode(report);
  return stringValue(text.replace(/[^ -~\n]/g, "?"));
}

/** The parts of a node that its report describes. */
interface ReportedNode extends StatusSources {
  readonly ringConfig: TotemConfig;
  readonly crypto: RingCrypto | null;
  readonly host: HostObserver | null;
  readonly history: HistoryRecorder;
}

/**
 * Lets clients survey the cluster, and answers the surveys of other nodes. A report is a `NodeStatus` in JSON.
 * docs/administrators/doctor.md describes the results.
 * @returns a function that stops it
 */
export function serveReports(
  nodeId: number,
  node: ReportedNode,
  statistics: StatisticsMap,
  platform: NodePlatform,
  reloader: Reloader | null,
): () => void {
  const { loop } = platform;
  const { ring, map, host } = node;
  const startedMs = loop.now();
  let cancelRemoval = (): void => undefined;
  let surveys = 0;

  const report = (done: (report: Uint8Array) => void) => {
    let isDone = false;
    const finish = (ofHost: Partial<NodeStatus>) => {
      if (isDone) return;
      isDone = true;
      cancelTimeout();
      const nowMs = loop.now();
      const status = ownStatus(nodeId, node, statistics, { nowMs, time: platform.time() });
      const pending = reloader ? { started: reloader.started.cmap, keys: reloader.restartKeys } : undefined;
      status.effectiveSettings = sharedSettings({ map, totem: node.ringConfig, file: node.file, pending });
      done(encodeStatus({ ...status, ...ofHost, uptimeMs: Math.round(nowMs - startedMs) }, REPORT_BYTES_MAX));
    };
    const addresses = ring.members.find((member) => member.nodeId === nodeId)?.addresses ?? [];
    const measured = host?.measure(addresses) ?? {};
    const cancelTimeout = loop.setTimer(HOST_TIMEOUT_MS, () => finish(measured));
    if (reloader === null || platform.describeFiles === undefined) finish(measured);
    else
      void platform
        .describeFiles(reloader, node.crypto?.fingerprint ?? KEYLESS_FINGERPRINT)
        .then((files) => finish({ ...measured, ...files }));
  };
  const surveyor = new Surveyor({
    nodeId,
    loop,
    report,
    history: (bytesMax) => node.history.encodeRecent(bytesMax),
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
    for (const [id, { first, last, history, echoes, roundTripsMs }] of nodes) {
      if (first !== null) add(`node${id}.first`, printableValue(first));
      if (last !== null) add(`node${id}.last`, printableValue(last));
      if (history) add(`node${id}.history`, printableValue(history));
      add(`node${id}.echoes`, numberValue("u32", echoes));
      const roundTrips = roundTripsMs.map((ms) => ms.toFixed(1)).join(" ");
      add(`node${id}.round_trips`, stringValue(roundTrips));
    }
    surveys++;
    add("number", numberValue("u32", surveys));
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
  };
}
