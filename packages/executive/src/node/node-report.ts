import type { NodeStatus, StatisticsMap } from "@corosync/cmap/internal";
import { sharedSettings } from "@corosync/config/internal";
import type { TotemConfig } from "@corosync/totem";
import type { HistoryRecorder } from "./history-recorder.ts";
import { ownStatus, type StatusSources } from "./own-status.ts";
import type { HostObserver, NodePlatform } from "./platform.ts";
import type { Reloader } from "./reload.ts";
import { KEYLESS_FINGERPRINT, type RingCrypto } from "./ring-crypto.ts";
import { REPORT_BYTES_MAX, type SurveyHost } from "./survey.ts";
import { encodeStatus } from "./survey-encoding.ts";

/** The longest wait for facts from the machine's disks. After it, the report is made without them. */
const FILES_TIMEOUT_MS = 500;

/** The parts of a node that its report describes. */
export interface ReportedNode extends StatusSources {
  readonly ringConfig: TotemConfig;
  readonly crypto: RingCrypto | null;
  readonly host: HostObserver | null;
  readonly history: HistoryRecorder;
  readonly reloader: Reloader | null;
}

/** Returns a function that makes this node's report for a survey. A report is a `NodeStatus` in JSON. */
export function reportMaker(
  nodeId: number,
  node: ReportedNode,
  statistics: StatisticsMap,
  platform: NodePlatform,
): SurveyHost["report"] {
  const { loop } = platform;
  const { map, reloader } = node;
  const startedMs = loop.now();

  const encode = (ofHost: Partial<NodeStatus>) => {
    const nowMs = loop.now();
    const status = ownStatus(nodeId, node, statistics, { nowMs, time: platform.time() });
    const pending = reloader ? { started: reloader.started.cmap, keys: reloader.restartKeys } : undefined;
    status.effectiveSettings = sharedSettings({ map, totem: node.ringConfig, file: node.file, pending });
    return encodeStatus({ ...status, ...ofHost, uptimeMs: Math.round(nowMs - startedMs) }, REPORT_BYTES_MAX);
  };
  return (done) => {
    const addresses = node.ring.members.find((member) => member.nodeId === nodeId)?.addresses ?? [];
    const measured = node.host?.measure(addresses) ?? {};
    if (reloader === null || platform.describeFiles === undefined) {
      done(encode(measured));
      return;
    }
    const timeout = Promise.withResolvers<null>();
    const cancelTimeout = loop.setTimer(FILES_TIMEOUT_MS, () => timeout.resolve(null));
    const described = platform.describeFiles(reloader, node.crypto?.fingerprint ?? KEYLESS_FINGERPRINT);
    void Promise.race([described, timeout.promise]).then((files) => {
      cancelTimeout();
      done(encode({ ...measured, ...files }));
    });
  };
}
