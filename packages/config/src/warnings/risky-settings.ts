import { TOTEM_DEFAULTS } from "@corosync/support/defaults";
import { mayKeepServiceFiles } from "../cluster-identity.ts";
import type { ReadonlyConfigMap } from "../config-map.ts";
import { isRingAddress, nodeKeys, nodePositions, votesOfAllNodes } from "../evaluation/node-keys.ts";
import { NO_FAILURE_TIMEOUT } from "../evaluation/totem/totem-timers.ts";
import { overruledSetting } from "./overruled-settings.ts";
import { timerConflictsInFile } from "./timer-conflicts.ts";

/** The longest advisable time without a ring. Common watchdogs fire after 60 s, and the new ring needs time too. */
const STALL_MAX_MS = 45_000;

/** A valid setting that takes effect and puts the cluster at risk. */
export interface RiskySetting {
  /** The name of the key in cmap. The file need not contain it, because a default can be risky too. */
  readonly key: string;
  /** What can happen. */
  readonly text: string;
  /** Why it can happen, and what to change. */
  readonly reason: string;
}

/** Returns the risky settings of an evaluated configuration. */
export function riskySettings(map: ReadonlyConfigMap): readonly RiskySetting[] {
  return [...quorumRisks(map), ...shortConsensus(map), ...missingCoefficient(map), ...conflictingTimers(map)];
}

/**
 * Returns the settings of an evaluated configuration that are right or wrong depending on what the file does not show,
 * such as the cluster's fencing.
 */
export function notableSettings(map: ReadonlyConfigMap): readonly RiskySetting[] {
  return [...settingsThatNeedFencing(map), ...longStall(map), ...missingClusterUuid(map)];
}

function missingClusterUuid(map: ReadonlyConfigMap): readonly RiskySetting[] {
  if (!mayKeepServiceFiles(map) || map.string("totem.cluster_uuid")) return [];
  return [
    {
      key: "service.name",
      text: "a service is loaded, but totem.cluster_uuid is not set",
      reason:
        'Without a uuid, the files of a service are tied only to cluster_name. A host from a cluster with the same name can then replace the data, and a renamed cluster does not find its files. Create one value with "openssl rand -hex 16", set it on all nodes, and restart the nodes one at a time. Do not change cluster_name in the same step.',
    },
  ];
}

/** Returns a timer in effect. Evaluation publishes all of them, so the map must be the `cmap` of a configuration. */
function timerMs(map: ReadonlyConfigMap, name: string): number {
  return map.number(`runtime.config.totem.${name}`, "u32") ?? 0;
}

/**
 * C's manual requires `consensus` to be 1.2 times `token` in clusters of three or more nodes. Vendors apply that factor
 * to `token` as it is written, before `token_coefficient` is added. That is accepted as long as `consensus` is still no
 * shorter than the token timeout in effect.
 */
function shortConsensus(map: ReadonlyConfigMap): readonly RiskySetting[] {
  const key = "totem.consensus";
  const writtenMs = map.number("totem.token", "u32") || TOTEM_DEFAULTS.token;
  const [tokenMs, consensusMs] = [timerMs(map, "token"), timerMs(map, "consensus")];
  const isLongEnough = consensusMs >= Math.max(Math.floor(1.2 * writtenMs), tokenMs);
  const nodeCount = nodePositions(map).length;
  // Without a nodelist, the size of the cluster is unknown.
  const isSmallCluster = nodeCount === 1 || nodeCount === 2;
  if (isLongEnough || !map.number(key, "u32") || isSmallCluster) return [];
  return [
    {
      key,
      text: `${key} (${consensusMs} ms) is less than 1.2 times the token timeout (${tokenMs} ms): a membership change can exclude a node that pauses for less than the token timeout`,
      reason:
        "Remove consensus on all nodes, and reload. The consensus timeout is then derived from the token timeout.",
    },
  ];
}

function conflictingTimers(map: ReadonlyConfigMap): readonly RiskySetting[] {
  return timerConflictsInFile(map).map(({ shorter, longer, text, reason }) => ({
    key: map.position(shorter) === undefined ? longer : shorter,
    text,
    reason,
  }));
}

function quorumRisks(map: ReadonlyConfigMap): readonly RiskySetting[] {
  if (map.string("quorum.provider") !== "corosync_votequorum") return [];
  const risks = [...twoNodeWithMoreNodes(map), ...lowExpectedVotes(map)];
  return risks.filter(({ key }) => overruledSetting(map, key) === null);
}

function lowExpectedVotes(map: ReadonlyConfigMap): readonly RiskySetting[] {
  const key = "quorum.expected_votes";
  const expected = map.number(key, "u32") ?? 0;
  const deviceVotes = map.string("quorum.device.model") ? (map.number("quorum.device.votes", "u32") ?? 0) : 0;
  const total = votesOfAllNodes(map) + deviceVotes;
  const quorum = Math.floor(expected / 2) + 1;
  if (expected === 0 || nodePositions(map).length < 2 || 2 * quorum > total) return [];
  return [
    {
      key,
      text: `${key} is ${expected}, but there are ${total} votes: two parts of the cluster can be quorate at once`,
      reason: `Nodes that start without contact with the rest of the cluster reach quorum with a vote count of only ${quorum}. Remove expected_votes on all nodes, and reload when all nodes are members.`,
    },
  ];
}

/** Returns the options with which quorum depends on a node's earlier rings, so that two partitions can disagree. */
function settingsThatNeedFencing(map: ReadonlyConfigMap): readonly RiskySetting[] {
  if (map.string("quorum.provider") !== "corosync_votequorum") return [];
  const isOn = (name: string) => Boolean(map.number(`quorum.${name}`, "u8"));
  const isList = /^\d+\s+\d/.test(map.string("quorum.auto_tie_breaker_node") ?? "");
  const options = [
    { name: "last_man_standing", detail: "", applies: isOn("last_man_standing") },
    {
      name: "auto_tie_breaker_node",
      detail: " with several ids",
      applies: isOn("auto_tie_breaker") && isList,
    },
    {
      name: "auto_tie_breaker",
      detail: " with wait_for_all",
      applies: isOn("auto_tie_breaker") && isOn("wait_for_all"),
    },
  ];
  return options
    .filter(({ name, applies }) => applies && overruledSetting(map, `quorum.${name}`) === null)
    .map(({ name, detail }) => ({
      key: `quorum.${name}`,
      text: `quorum.${name}${detail} is safe only with fencing`,
      reason:
        "After several failures, two parts of the cluster can be quorate at once. A quorum device is recommended instead; see votequorum(5), also for the timeouts that sbd requires.",
    }));
}

function twoNodeWithMoreNodes(map: ReadonlyConfigMap): readonly RiskySetting[] {
  const key = "quorum.two_node";
  const nodeCount = nodePositions(map).length;
  if (!map.number(key, "u8") || nodeCount <= 2) return [];
  return [
    {
      key,
      text: `quorum.two_node is set and the nodelist has ${nodeCount} nodes: two parts of the cluster can be quorate at once`,
      reason:
        "With two_node, a node that is cut off is quorate by itself. Remove two_node on all nodes, and reload.",
    },
  ];
}

function longStall(map: ReadonlyConfigMap): readonly RiskySetting[] {
  const [tokenMs, consensusMs] = [timerMs(map, "token"), timerMs(map, "consensus")];
  const failureTimeoutMs = map.number("totem.failure_timeout", "u32") ?? NO_FAILURE_TIMEOUT;
  const hasFailureTimeout = failureTimeoutMs !== NO_FAILURE_TIMEOUT;
  const stallMs = hasFailureTimeout ? failureTimeoutMs : tokenMs + consensusMs;
  if (stallMs <= STALL_MAX_MS) return [];
  const mainKey = hasFailureTimeout ? "totem.failure_timeout" : "totem.token";
  const otherKeys = hasFailureTimeout ? [] : ["totem.token_coefficient", "totem.consensus"];
  const keyInFile = [mainKey, ...otherKeys].find((key) => map.position(key) !== undefined);
  const cause = hasFailureTimeout
    ? "failure_timeout"
    : `token (${tokenMs} ms for this number of nodes) plus consensus (${consensusMs} ms)`;
  return [
    {
      key: keyInFile ?? mainKey,
      text: `a host that goes silent stops the ring for ${Math.round(stallMs / 1000)} s, which comes close to or exceeds the 60 s after which common watchdogs reset the other hosts`,
      reason: `The length of the outage is ${cause}. This matters where a watchdog depends on the ring, as with sbd or the HA of Proxmox VE.`,
    },
  ];
}

/**
 * Warns if the token timeout does not grow with the cluster because link 0 is unused. Only nodes on link 0 are counted,
 * so that the timeout equals that of C nodes (spec config 4.1).
 */
function missingCoefficient(map: ReadonlyConfigMap): readonly RiskySetting[] {
  const keys = [...nodeKeys(map)].filter(({ name }) => isRingAddress(name));
  const nodeCount = nodePositions(map).length;
  const hasLink0 = keys.some(({ name }) => name === "ring0_addr");
  const isDisabled = map.number("totem.token_coefficient", "u32") === 0;
  const firstAddress = keys[0];
  if (firstAddress === undefined || hasLink0 || nodeCount <= 2 || isDisabled) return [];
  return [
    {
      key: firstAddress.key,
      text: `token_coefficient is not applied, because no node has a ring0_addr: the token timeout is ${timerMs(map, "token")} ms for ${nodeCount} nodes`,
      reason: "token_coefficient counts only the nodes that have an address on link 0.",
    },
  ];
}
