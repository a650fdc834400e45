import type { LeftKind, NodesReason } from "@corosync/client";
import { describeLeft, describeObservation, seconds } from "@corosync/virtual-synchrony/internal";
import type { Account } from "./earlier-failures.ts";
import { type FailureFacts, type NodeFacts, type Observation, sinceLastJoin } from "./failure-facts.ts";
import { listed } from "./wording.ts";

type Name = (nodeId: number) => string;

/** One thing that a node has recorded, by its own clock. The time is null if it concerns no single moment. */
export interface Note {
  readonly nodeId: number;
  readonly time: Date | null;
  readonly text: string;
}

/** A line of evidence. Nodes that saw the same share one. */
export interface EvidenceLine {
  readonly nodeIds: readonly number[];
  /** The hosts that had these ids then. */
  readonly names: readonly string[];
  readonly time: Date | null;
  readonly text: string;
}

/** Returns what a node has recorded of a failure, the oldest first. Each text is about that node, unless it names another. */
export function notesOf(node: NodeFacts, account: Account, { survivors }: FailureFacts, name: Name): Note[] {
  const { nodeId, observations, missingMs, exit } = node;
  const { losses, restart, before } = account;
  const reasons = survivors.flatMap((one) => one.losses.flatMap(({ reason }) => reason.left));
  const notes: Omit<Note, "nodeId">[] = [];
  if (observations.some(({ kind }) => kind === "quorumLost") && losses.length === 0)
    for (const { time, reason } of sinceLastJoin(before))
      for (const { kind, nodeIds } of reason.left)
        if (kind === "shutDown") notes.push({ time, text: `${listed(nodeIds.map(name))} shut down` });
  const pauses = observations.filter((one) => one.kind === "paused");
  for (const one of observations) {
    if (one.kind !== "paused") notes.push(observationNote(one, account, name));
    else if (one === pauses.at(-1)) notes.push({ time: one.time, text: pausesText(pauses) });
  }
  for (const { time, reason } of losses)
    for (const left of reason.left) notes.push({ time, text: lossText(left, reasons, name) });
  if (missingMs > 0) {
    const text = `the machine was probably paused: its clocks measured an absence that was ${seconds(missingMs)} shorter than the other nodes measured`;
    notes.push({ time: losses[0]!.time, text });
  }
  notes.sort((a, b) => Number(a.time) - Number(b.time));
  if (restart !== null) {
    const how = exit === null ? "" : `; ${describeObservation({ kind: "previousExit", ...exit }, name)}`;
    notes.push({ time: restart.time, text: `the daemon started${how}` });
  }
  if (losses.length === 0 && exit === null)
    notes.push({ time: null, text: "the node left no record of the failure" });
  return notes.map((note) => ({ nodeId, ...note }));
}

/** Puts notes in the order of time, and joins equal ones. The notes of each node keep their order, whatever its clock did. */
export function evidenceLines(notes: readonly Note[], name: Name): EvidenceLine[] {
  const latestMs = new Map<number, number>();
  const ordered = notes.map((note) => {
    const atMs = Math.max(note.time?.getTime() ?? Number.MAX_VALUE, latestMs.get(note.nodeId) ?? 0);
    latestMs.set(note.nodeId, atMs);
    return { ...note, atMs };
  });
  const byText = new Map<string, { readonly time: Date | null; readonly nodeIds: Set<number> }>();
  for (const { nodeId, time, text } of ordered.sort((a, b) => a.atMs - b.atMs)) {
    if (!byText.has(text)) byText.set(text, { time, nodeIds: new Set() });
    byText.get(text)!.nodeIds.add(nodeId);
  }
  return [...byText].map(([text, line]) => {
    const nodeIds = [...line.nodeIds].sort((a, b) => a - b);
    return { nodeIds, names: nodeIds.map(name), time: line.time, text };
  });
}

function observationNote(one: Observation, { losses }: Account, name: Name): Omit<Note, "nodeId"> {
  // A spare link may have been dead for weeks, and must not pass for the reason why another node was lost.
  const hadOtherLink =
    "device" in one && one.kind !== "carrierLost" && losses.every(({ members }) => members.length > 1);
  return {
    time: one.kind === "carrierLost" ? new Date(one.time.getTime() - one.ms) : one.time,
    text: `${describeObservation(one, name)}${hadOtherLink ? ", but another link still worked" : ""}`,
  };
}

function pausesText(pauses: readonly Extract<Observation, { kind: "paused" }>[]): string {
  if (pauses.length === 1) return describeObservation(pauses[0]!);
  const longestMs = Math.max(...pauses.map(({ ms }) => ms));
  return `the daemon or its whole host had been paused ${pauses.length} or more times, for up to ${seconds(longestMs)}`;
}

/** @param reasons those of all nodes */
function lossText(
  left: NodesReason<LeftKind>,
  reasons: readonly NodesReason<LeftKind>[],
  name: Name,
): string {
  // Each node measures a slightly different silence. With the shortest one, they can share a line.
  const same = reasons.filter(
    ({ kind, nodeIds }) => kind === left.kind && `${nodeIds}` === `${left.nodeIds}`,
  );
  const ms = Math.min(...same.map((one) => one.ms));
  const who = listed(left.nodeIds.map(name));
  // The daemon's own words say "it" and "this node", which are ambiguous among the lines of several nodes.
  const texts: Partial<Record<LeftKind, string>> = {
    refused: "port unreachable",
    restarted: `the daemon on ${who} had been restarted`,
    oneWayLink: `one-way link: packets from ${who} arrived, but packets to ${who} did not`,
    otherRing: `${who} had formed another ring, or restarted`,
    ...(left.by.length === 0 && { partialPartition: "reachable, but no consensus" }),
    leftBehind: "the recording node left the ring after missing messages",
    quarantined: `${who} was quarantined`,
    thisNodeQuarantined: `the recording node was quarantined by ${who}`,
  };
  return `lost contact with ${who} (${texts[left.kind] ?? describeLeft({ ...left, ms }, name)})`;
}
