import type { StatisticsMap } from "@corosync/cmap/internal";
import type { IcmapValue } from "@corosync/icmap";
import { numberValue, stringValue } from "@corosync/icmap/internal";
import { type ReportedNode, reportMaker } from "./node-report.ts";
import type { NodePlatform } from "./platform.ts";
import { type SurveyedNode, Surveyor } from "./survey.ts";
import { encodeHistory } from "./survey-encoding.ts";

/** A client starts a survey by writing any value to this key. */
const SURVEY_TRIGGER = "runtime.survey";
const RESULTS = "stats.survey.";
/** The results are removed after this time, so that the map has the keys of a C node again. */
const RESULTS_KEPT_MS = 30_000;

/**
 * Lets clients survey the cluster, and answers the surveys of other nodes. The results are published in the stats map, as
 * docs/contributors/doctor.md describes.
 * @returns a function that stops it
 */
export function serveSurveys(
  nodeId: number,
  node: ReportedNode,
  statistics: StatisticsMap,
  platform: NodePlatform,
): () => void {
  const { loop } = platform;
  const { ring, map } = node;
  let cancelRemoval = (): void => undefined;
  let publishedSurveys = 0;

  const surveyor = new Surveyor({
    nodeId,
    loop,
    report: reportMaker(nodeId, node, statistics, platform),
    history: (bytesMax) => encodeHistory(node.history.lines, platform.time(), bytesMax),
    peers: () => ring.members.map((member) => member.nodeId).filter((id) => id !== nodeId),
    channel: ring.channel,
    pingLinks: (to) => ring.checkLinks(to),
  });

  const removeResults = () => {
    cancelRemoval();
    for (const key of statistics.keys(RESULTS)) statistics.remove(key);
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
    publishedSurveys++;
    add("number", numberValue("u32", publishedSurveys));
    cancelRemoval = loop.setTimer(RESULTS_KEPT_MS, removeResults);
  };
  const untrack = map.track(SURVEY_TRIGGER, { add: true, modify: true }, () => {
    // The key is removed again, so that the map keeps the keys of a C node.
    loop.schedule(() => map.delete(SURVEY_TRIGGER));
    surveyor.start(publish);
  });
  return () => {
    untrack();
    surveyor.close();
    cancelRemoval();
  };
}

/** A report from another node, with `?` for each character that is neither printable ASCII nor a newline. */
function printableValue(report: Uint8Array): IcmapValue {
  const text = new TextDecoder().decode(report);
  return stringValue(text.replace(/[^ -~\n]/g, "?"));
}
