import { readFileSync } from "node:fs";
import type { ConfigOptions, DaemonKind, VoteView } from "../src/index.ts";
import type { Mix } from "./interop-cluster.ts";

interface RecordedSettings {
  readonly conf: {
    readonly two_node?: number;
    readonly wfa?: number;
    readonly atb?: "lowest" | "highest" | readonly number[];
    readonly lms?: number;
    readonly evt?: number;
    readonly file?: number;
    readonly downscale?: number;
  };
  readonly votes: readonly number[] | null;
  readonly qdevice_votes: number | "auto" | null;
}

export type Action =
  | ["new_cluster", number, RecordedSettings]
  | ["membership", number[]]
  | ["start" | "kill" | "clean_shutdown" | "cancel_wait_for_all", number]
  | ["qdevice_register_poll_vote_master_wins" | "qdevice_timeout", number]
  | ["lms_timer_expires_everywhere"]
  | ["later nodes start without the file"];

export interface Step {
  readonly step: string;
  readonly actions: readonly Action[];
  /** What the tools of the C daemon showed, by host. */
  readonly nodes: Readonly<Record<string, VoteView>>;
}

interface Scenario {
  readonly scenario: string;
  readonly steps: readonly {
    readonly step: string;
    /** Null for steps that were recorded but cannot be replayed. */
    readonly actions?: readonly Action[] | null;
    readonly nodes: Readonly<Record<string, VoteView & { readonly activity_blocked: boolean }>>;
  }[];
}

/** A sequence of steps that begins with fresh hosts. */
export interface RecordedCluster {
  readonly mix: Mix;
  readonly config: ConfigOptions;
  /** Node ids of hosts 1, 2, 3, … */
  readonly nodeIds: readonly number[];
  /** The value to write to the file of tracked expected votes before a node starts. */
  readonly barrierFile: number | null;
  readonly steps: readonly Step[];
}

/** The last_man_standing window in milliseconds, long enough to observe the steps before it ends. */
export const WINDOW_MS = 6000;
/** Long enough for several polls of the device. */
const DEVICE_TIMEOUT_MS = 3000;

/** Longest time for one scenario. */
export const SCENARIO_LIMIT_MS = 180_000;

/** Scenarios of corosync 3.1.7 (spec services-quorum-cmap-cfg 8). */
const recorded: readonly Scenario[] = JSON.parse(
  readFileSync(new URL("../../../packages/votequorum/test/vectors/scenarios.json", import.meta.url), "utf8"),
).scenarios;

/** The titles of all scenarios that can be replayed. */
export const scenarioTitles: readonly string[] = recorded
  .filter(({ steps }) => steps.some(({ actions }) => actions))
  .map(({ scenario }) => scenario);

/** Counts the values in views. The flags count as one, and so do each member's votes and each key. */
export function valueCount(views: Step["nodes"]): number {
  return Object.values(views)
    .flatMap((view) => [
      ...Object.values(view),
      ...Object.values(view.members_votes),
      ...Object.values(view["runtime.votequorum"]),
    ])
    .filter((value) => Array.isArray(value) || typeof value !== "object").length;
}

/** How many values a scenario has to compare. */
export function recordedValueCount(title: string): number {
  const steps = recordedClusters(title, "ts").flatMap((cluster) => cluster.steps);
  return steps.reduce((sum, { nodes }) => sum + valueCount(nodes), 0);
}

/** The clusters of a scenario, one after the other. @param first which daemon runs on host 1 */
export function recordedClusters(title: string, first: DaemonKind): readonly RecordedCluster[] {
  const found = recorded.find(({ scenario }) => scenario === title);
  if (found === undefined) throw new Error(`no scenario ${title}`);
  const parts: Step[][] = [];
  for (const { step, actions, nodes } of found.steps) {
    if (!actions) continue;
    if (actions[0]?.[0] === "new_cluster") parts.push([]);
    parts.at(-1)!.push({ step, actions, nodes: comparableNodes(nodes) });
  }
  return parts.map((steps) => {
    const [, hostCount, settings] = steps[0]!.actions[0] as ["new_cluster", number, RecordedSettings];
    // One scenario uses special node ids to show how ids are compared.
    const nodeIds = title.includes("nodeids 5 and 3000000000")
      ? [5, 3_000_000_000]
      : Array.from({ length: hostCount }, (_, i) => i + 1);
    return {
      steps,
      nodeIds,
      mix: mixFor(hostCount, first),
      config: { ...configuration(settings), nodeIds },
      barrierFile: settings.conf.file ?? null,
    };
  });
}

/** Drops "Activity blocked", which only means that the flag "Quorate" is missing. */
function comparableNodes(nodes: Scenario["steps"][number]["nodes"]): Step["nodes"] {
  const entries = Object.entries(nodes);
  return Object.fromEntries(
    entries.map(([host, { activity_blocked: _, ...view }]) => [host, comparable(view)]),
  );
}

/**
 * Drops the lowest and highest node id from a view without quorum. They date from the node's last quorate moment, which
 * may have been in an intermediate ring: when three nodes merge, two of them meet first.
 */
export function comparable(view: VoteView): VoteView {
  if (view.quorate) return view;
  const { lowest_node_id: _lowest, highest_node_id: _highest, ...keys } = view["runtime.votequorum"];
  return { ...view, "runtime.votequorum": keys };
}

/** A mix in which the two kinds of daemon alternate. */
function mixFor(hostCount: number, first: DaemonKind): Mix {
  return Array.from({ length: hostCount }, (_, i) => ((i % 2 === 0) === (first === "ts") ? "ts" : "c"));
}

function configuration({ conf, votes, qdevice_votes: deviceVotes }: RecordedSettings): ConfigOptions {
  const quorum: Record<string, string | number> = { provider: "corosync_votequorum" };
  const set = (key: string, value: number | undefined) => {
    if (value !== undefined) quorum[key] = value;
  };
  set("two_node", conf.two_node);
  set("wait_for_all", conf.wfa);
  set("last_man_standing", conf.lms);
  if (conf.lms !== undefined) quorum["last_man_standing_window"] = WINDOW_MS;
  set("expected_votes_tracking", conf.evt);
  set("allow_downscale", conf.downscale);
  if (conf.atb !== undefined) {
    quorum["auto_tie_breaker"] = 1;
    quorum["auto_tie_breaker_node"] = typeof conf.atb === "string" ? conf.atb : conf.atb.join(" ");
  }
  const device = { model: "net", timeout: DEVICE_TIMEOUT_MS, sync_timeout: 6000 };
  const device_votes = deviceVotes === "auto" || deviceVotes === null ? {} : { votes: deviceVotes };
  return {
    tokenTimeoutMs: 1000,
    quorum,
    ...(deviceVotes === null ? {} : { quorumDevice: { ...device, ...device_votes } }),
    ...(votes === null ? {} : { quorumVotes: votes }),
  };
}
