import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { type NodeVote, type RolloutState, supersedes } from "@corosync/cfg/internal";
import type { ConfigMap } from "@corosync/config";
import { listNodes } from "@corosync/config";
import {
  acceptsRemoteConfig,
  clusterIdentitiesOf,
  configVersion,
  deviceRestartKeys,
  inlineKey,
  mayKeepServiceFiles,
  sbdDeviceWarnings,
  timerConflictsInFile,
  withConfigVersion,
} from "@corosync/config/internal";
import type { VoteSituation } from "@corosync/votequorum";
import { PROXMOX_FILE } from "../proxmox.ts";
import { planLinks } from "./link-plan.ts";
import { planQuorum, type QuorumPlan } from "./quorum-plan.ts";
import { ACCEPT_REMOTE_CONFIG } from "./remote-config.ts";
import { isNode, parseText, type SettingChange, settingChanges, textDifference } from "./setting-changes.ts";

/** What a change means for one node of the present nodelist. */
export interface NodePlan {
  readonly name: string;
  readonly nodeId: number;
  /**
   * - `accepts`, `refuses`: the node has checked the file
   * - `stops`: it runs and is removed
   * - `by-hand`: it runs a daemon that cannot take the file, such as C Corosync
   * - `away`: it is not in the ring, and gets the file when it returns if its own is one that it has committed
   * - `cut-off`: it is not in the ring, and the change may keep it from returning with its old file
   * - `removed`: it is not in the ring and is removed, so it keeps its old file
   */
  readonly state: "accepts" | "refuses" | "stops" | "by-hand" | "away" | "cut-off" | "removed";
  readonly error: string | null;
  readonly warnings: readonly string[];
}

/** What a change of corosync.conf would do. */
export interface ChangePlan {
  /** Whether any node that can take the file has another. */
  readonly changed: boolean;
  /** The text of the new file, with its `config_version`. */
  readonly text: string;
  /** The path of the file on this node. */
  readonly path: string;
  /** The changed lines, in the unified format. */
  readonly difference: string;
  readonly changes: readonly (SettingChange & { readonly needsRestart: boolean })[];
  readonly nodes: readonly NodePlan[];
  readonly quorum: QuorumPlan["figures"];
  /** The reasons for which the change is made only by force. */
  readonly hazards: readonly string[];
  readonly warnings: readonly string[];
}

/** What the caller of a change knows or wants. */
export interface PlanOptions {
  /**
   * Whether the edit ignores the cluster's file and returns another. That one also replaces the file of a member that
   * has another if the text stays the same.
   */
  readonly isWholeFile?: boolean;
  /** Whether the nodes outside the ring are known not to be quorate. */
  readonly areAbsentNodesDown?: boolean;
  /** Whether the nodes also get a new authkey. */
  readonly rotatesKey?: boolean;
}

/** What a plan is made from. */
export interface PlanInput extends PlanOptions {
  readonly state: RolloutState;
  /** The result of the edit, and the same with the `config_version` and `highest_nodeid` that were proposed. */
  readonly edited: string;
  readonly text: string;
  readonly next: ConfigMap;
  readonly votes: readonly NodeVote[];
  readonly situation: VoteSituation | null;
  /** Whether the cluster's file has changed since a whole file was given. */
  readonly isOvertaken: boolean;
  /** Whether this host has `PROXMOX_FILE`. */
  readonly isProxmox: boolean;
  /** The watchdog timeout of diskless sbd on this host, in seconds, or null. */
  readonly sbdWatchdogS: number | null;
}

/** The keys that follow from the number of nodes. */
const VOTE_KEYS: readonly string[] = [
  "quorum.two_node",
  "quorum.auto_tie_breaker_node",
  "quorum.device.net.tie_breaker",
  "quorum.expected_votes",
];
/** The keys in which the daemons must agree in order to hear each other. */
const NETWORK_KEY = /^totem\.(transport|interface\.\d+\.(mcastport|mcastaddr|broadcast))$/;

/** A new key in the key file, among the changes of a plan. */
export const NEW_KEY: SettingChange = {
  key: "authkey",
  before: "(hidden)",
  after: "(hidden)",
  meaning: null,
};

/** Describes a change, from the votes of a dry run. */
export function planChange(input: PlanInput): ChangePlan {
  const { state, edited, text, next, votes, situation } = input;
  const [before, after] = [listNodes(state.text), listNodes(text)];
  const nameOf = (id: number) => {
    const node = [...before, ...after].find(({ nodeId }) => nodeId === id);
    return node?.name ?? node?.addresses[0] ?? `node ${id}`;
  };
  const names = (ids: readonly number[]) => ids.map(nameOf).join(", ");
  const isRemoved = (id: number) =>
    before.some(({ nodeId }) => nodeId === id) && !after.some(({ nodeId }) => nodeId === id);
  const ids = [...new Set([...before.flatMap(({ nodeId }) => nodeId ?? []), ...state.members])];
  const old = parseText(state.text);
  const links = planLinks(old, next, state.members, votes, names);
  // A node that returns gets the file over the network, with the key and links of its old one.
  const barrier = changesCrypto(old, next) ? "with its old cipher, hash or key" : links.barrier;
  const nodes = ids.map((nodeId): NodePlan => {
    const vote = votes.find((one) => one.nodeId === nodeId);
    if (vote !== undefined) return { name: nameOf(nodeId), nodeId, ...voteOf(vote, input) };
    const absent = isRemoved(nodeId) ? "removed" : barrier === null ? "away" : "cut-off";
    const present = state.members.includes(nodeId);
    return { name: nameOf(nodeId), nodeId, state: present ? "by-hand" : absent, error: null, warnings: [] };
  });

  const isSameText = withConfigVersion(text, 0n) === withConfigVersion(state.text, 0n);
  const replacesFile =
    input.isWholeFile &&
    votes.some(({ running, diskDigest }) =>
      [running.digest, diskDigest].some((one) => one !== state.stamp.digest),
    );
  const differing = votes.filter((vote) => hasOtherFile(vote, input)).map(({ nodeId }) => nodeId);
  const base = { path: state.path, nodes, quorum: null, hazards: [], warnings: [] };
  if (isSameText && !replacesFile && !input.rotatesKey && configVersion(edited) <= configVersion(state.text))
    return { ...base, changed: false, text: state.text, difference: "", changes: [] };

  const restartKeys = [...votes.flatMap((vote) => vote.restartKeys), ...deviceRestartKeys(old, next)];
  const changes = [...settingChanges(old, next), ...(input.rotatesKey ? [NEW_KEY] : [])].map((change) => ({
    ...change,
    needsRestart: restartKeys.some((key) => change.key === key || change.key.startsWith(`${key}.`)),
  }));
  const plan = { ...base, changed: true, text, difference: textDifference(state.text, text), changes };
  if (nodes.some((node) => node.state === "refuses")) return plan;

  const quorum = planQuorum(situation, next, names, {
    areAbsentNodesDown: input.areAbsentNodesDown ?? false,
    hasDisklessSbd: input.sbdWatchdogS !== null,
  });
  const hazards = [
    ...overwrittenChanges(input, names(differing)),
    ...links.hazards,
    ...quorum.hazards,
    ...lostProtections(old, next),
    ...abandonedServiceFiles(old, next),
    ...newTimerConflicts(old, next, input),
  ];
  const warnings = [...links.warnings, ...quorum.warnings, ...restartWarnings(changes)];
  const away = nodes.filter((node) => node.state === "away").map(({ nodeId }) => nodeId);
  if (away.length > 0 && state.stamp.sequence === 0)
    warnings.push(
      `The current corosync.conf was written outside a corosync-cluster rollout, so an unreachable node will not replace it automatically. Copy the new file to ${names(away)}.`,
    );
  for (const { name } of nodes.filter((node) => node.state === "cut-off"))
    hazards.push(
      `${name} is unreachable, and will not be able to rejoin ${barrier}. Start that node first, or copy the new file to it afterwards.`,
    );
  for (const { nodeId, nodeIds, dependents } of votes) {
    if (nodeIds !== null || dependents.length === 0) continue;
    const programs = [...new Set(dependents)].join(", ");
    hazards.push(
      `${nameOf(nodeId)} is running ${programs}, which would be left without a Corosync daemon. Stop ${programs} on that node first.`,
    );
  }
  const unstoppable = state.members.filter((id) => isRemoved(id) && !state.participants.includes(id));
  if (unstoppable.length > 0)
    hazards.push(
      `The daemon on ${names(unstoppable)} cannot be stopped remotely. Stop that daemon on its own host first.`,
    );
  if (state.members.some(isRemoved) && !changesOnlyNodes(changes))
    hazards.push(
      "A change that removes a running node cannot be rolled back. Remove the node in a separate change, without changing other settings.",
    );
  return { ...plan, quorum: quorum.figures, hazards, warnings };
}

/** Returns the reasons why the cluster cannot get a new key. No force overrides them, because it would split the cluster. */
export function keyRotationErrors({ nodes, text }: ChangePlan): readonly string[] {
  const errors = nodes.flatMap(({ name, state }) => {
    if (state === "away" || state === "cut-off")
      return `${name} is unreachable, and would not be able to rejoin with the old key. Start or remove that node first.`;
    if (state !== "by-hand") return [];
    return `${name} runs C Corosync or an incompatible release, and cannot receive a key. Copy a new key to all nodes by hand; see corosync-cluster(8).`;
  });
  const listed = listNodes(text).length;
  if (listed === 0)
    errors.push(
      "corosync.conf has no nodelist, so this command cannot tell whether all nodes are reachable. Copy a new key to all nodes by hand; see corosync-cluster(8).",
    );
  // The plan has a node without a nodeid only while it is a member.
  else if (listed > nodes.length)
    errors.push(
      "A node is unreachable, and would not be able to rejoin with the old key. Start or remove that node first.",
    );
  const settings = parseText(text);
  if (settings.get("totem.key") !== undefined && settings.get("totem.keyfile") === undefined)
    errors.push(
      'The key of the cluster is stored in corosync.conf, not in a key file. Change totem.key with "corosync-cluster apply".',
    );
  return errors;
}

/** Whether the change would replace a file that is not the cluster's, an earlier one of the cluster's, or the new one. */
function hasOtherFile({ diskDigest, running }: NodeVote, { state, edited }: PlanInput): boolean {
  if (diskDigest === running.digest && supersedes(state.stamp, running)) return false;
  return (
    diskDigest !== state.stamp.digest && diskDigest !== createHash("sha256").update(edited).digest("hex")
  );
}

/** The ways in which the change could undo somebody else's, or be undone. @param differing names of nodes */
function overwrittenChanges(
  { state, edited, isOvertaken, isProxmox }: PlanInput,
  differing: string,
): string[] {
  const hazards: string[] = [];
  const [given, current] = [configVersion(edited), configVersion(state.text)];
  const undoes = `so applying the file may undo later changes. Edit a new copy of ${state.path}.`;
  if (given < current)
    hazards.push(
      `The new file has ${given === 0n ? "no config_version" : `config_version ${given}`} and the cluster has ${current}, ${undoes}`,
    );
  else if (isOvertaken)
    hazards.push(`The new file is older than another change that was made just now, ${undoes}`);
  if (differing !== "")
    hazards.push(
      `corosync.conf on ${differing} differs from the file that this node has loaded, and would be replaced. Compare the files first.`,
    );
  if (isProxmox)
    hazards.push(
      `Proxmox VE manages corosync.conf on this host, and would either undo this change or miss later changes. Edit ${PROXMOX_FILE} instead.`,
    );
  return hazards;
}

/** The ring holds without these settings, so the trial of a file does not show that they are missing. */
function lostProtections(old: ConfigMap, next: ConfigMap): readonly string[] {
  const hazards: string[] = [];
  if (old.string("quorum.provider") !== undefined && next.string("quorum.provider") === undefined)
    hazards.push("Without quorum.provider, every part of the cluster would be quorate after a restart.");
  if (cryptoOf(old).hash !== "none" && cryptoOf(next).hash === "none")
    hazards.push(
      "Without totem.crypto_hash, anyone on the network could pose as a node, and this command could not undo the change.",
    );
  if (acceptsRemoteConfig(old) && !acceptsRemoteConfig(next))
    hazards.push(
      `Without system.accept_remote_config, the nodes would accept no further change from corosync-cluster, and this command could not undo the change. Keep "${ACCEPT_REMOTE_CONFIG}" in the system section.`,
    );
  return hazards;
}

/** The trial of a file can be too short to show these. One that the cluster already has does not block other changes. */
function newTimerConflicts(old: ConfigMap, next: ConfigMap, { sbdWatchdogS }: PlanInput): readonly string[] {
  const conflicts = (map: ConfigMap) => [
    ...timerConflictsInFile(map),
    ...sbdDeviceWarnings(map, sbdWatchdogS),
  ];
  const known = conflicts(old).map(({ text }) => text);
  return conflicts(next)
    .filter(({ text }) => !known.includes(text))
    .map(({ text, reason }) => `${text}. ${reason}`);
}

/** A change of the cluster identity takes effect only at a restart, so the trial of a file does not show this hazard. */
function abandonedServiceFiles(old: ConfigMap, next: ConfigMap): readonly string[] {
  const [identity] = clusterIdentitiesOf(old);
  if (!mayKeepServiceFiles(old) || identity === undefined || clusterIdentitiesOf(next).includes(identity))
    return [];
  const key = old.string("totem.cluster_uuid") ? "totem.cluster_uuid" : "totem.cluster_name";
  return [
    `The files of the services are named after ${key}, so a daemon that restarts with the new file would not use their data. Keep "${identity}" as the value of that key, or back up each service with corosync-service, and restore it after the change.`,
  ];
}

function changesCrypto(old: ConfigMap, next: ConfigMap): boolean {
  return !isDeepStrictEqual(cryptoOf(old), cryptoOf(next));
}

/** The settings in which two daemons must agree in order to read each other's packets. */
function cryptoOf(settings: ConfigMap) {
  const isSecure = settings.string("totem.secauth") === "on";
  return {
    cipher: settings.string("totem.crypto_cipher") ?? (isSecure ? "aes256" : "none"),
    hash: settings.string("totem.crypto_hash") ?? (isSecure ? "sha256" : "none"),
    key: settings.string("totem.keyfile") ?? inlineKey(settings),
  };
}

function restartWarnings(changes: ChangePlan["changes"]): readonly string[] {
  return changes
    .filter(({ key, needsRestart }) => needsRestart && NETWORK_KEY.test(key))
    .map(
      ({ key }) =>
        `A daemon that restarts with a different ${key} cannot reach the other daemons until they restart too. Restart all daemons at once.`,
    );
}

/** Whether a change does nothing but add and remove nodes. */
export function changesOnlyNodes(changes: readonly SettingChange[]): boolean {
  return changes.every(({ key }) => isNode(key) || VOTE_KEYS.includes(key));
}

function voteOf(vote: NodeVote, input: PlanInput): Pick<NodePlan, "state" | "error" | "warnings"> {
  const { error, nodeIds } = vote;
  const { path } = input.state;
  const kept = hasOtherFile(vote, input)
    ? [
        `the node's corosync.conf differs from the file shown, and a copy will be kept in the same directory as ${path}`,
      ]
    : [];
  const accepts = nodeIds === null ? "stops" : "accepts";
  return { state: error === null ? accepts : "refuses", error, warnings: [...kept, ...vote.warnings] };
}
