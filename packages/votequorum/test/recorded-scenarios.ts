import { readFileSync } from "node:fs";
import type { Icmap } from "@corosync/icmap";
import { addedActions, type RecordedAction, type RecordedSettings } from "./added-actions.ts";

/** The state of a node at one step, as the C daemon's tools showed it. */
export interface RecordedNode {
  readonly quorate: boolean;
  readonly expected_votes: number;
  readonly highest_expected: number;
  readonly total_votes: number;
  readonly quorum: number;
  readonly flags: readonly string[];
  readonly members_votes: Readonly<Record<string, number>>;
  readonly "runtime.votequorum": Readonly<Record<string, number>>;
}

export interface RecordedStep {
  readonly step: string;
  /** Missing or null where the record does not say how the step is played. */
  readonly actions?: readonly RecordedAction[] | null;
  readonly nodes: Readonly<Record<string, RecordedNode>>;
}

export interface RecordedScenario {
  readonly scenario: string;
  readonly steps: readonly RecordedStep[];
}

/** The scenarios as corosync 3.1.7 went through them (spec services-quorum-cmap-cfg 8). */
const scenarios: readonly RecordedScenario[] = JSON.parse(
  readFileSync(new URL("vectors/scenarios.json", import.meta.url), "utf8"),
).scenarios;

/** All scenarios, with our added actions for the steps that have none. */
export const playable = scenarios.map(({ scenario, steps }) => ({
  scenario,
  steps: steps.map(({ step, actions, nodes }) => ({
    step,
    saysHow: Boolean(actions),
    actions: actions ?? addedActions(scenario, step),
    nodes,
  })),
}));

/** Node ids by host number, from 1. One scenario uses other ids, to show how ids are compared. */
export function nodeIdsOf(scenario: string, hosts: number): readonly number[] {
  if (scenario.includes("nodeids 5 and 3000000000")) return [5, 3_000_000_000];
  return Array.from({ length: hosts }, (_, i) => i + 1);
}

/** Writes the configuration of a host as the daemon does. */
export function writeKeys(
  map: Icmap,
  settings: RecordedSettings,
  nodeIds: readonly number[],
  host: number,
): void {
  const { conf, votes, qdevice_votes: deviceVotes } = settings;
  map.setString("quorum.provider", "corosync_votequorum");
  nodeIds.forEach((nodeId, position) => {
    map.setNumber(`nodelist.node.${position}.nodeid`, "u32", nodeId);
    if (votes !== null) map.setNumber(`nodelist.node.${position}.quorum_votes`, "u32", votes[position]!);
  });
  map.setNumber("nodelist.local_node_pos", "u32", host - 1);
  const flag = (key: string, value: number | undefined) => {
    if (value !== undefined) map.setNumber(`quorum.${key}`, "u8", value);
  };
  flag("two_node", conf.two_node);
  flag("wait_for_all", conf.wfa);
  flag("last_man_standing", conf.lms);
  flag("expected_votes_tracking", conf.evt);
  flag("allow_downscale", conf.downscale);
  if (conf.atb !== undefined) {
    flag("auto_tie_breaker", 1);
    const node = typeof conf.atb === "string" ? conf.atb : conf.atb.join(" ");
    map.setString("quorum.auto_tie_breaker_node", node);
  }
  if (conf.atb_node !== undefined) map.setString("quorum.auto_tie_breaker_node", conf.atb_node);
  if (deviceVotes === null) return;
  map.setString("quorum.device.model", "net");
  if (deviceVotes !== "auto") map.setNumber("quorum.device.votes", "u32", deviceVotes);
}
