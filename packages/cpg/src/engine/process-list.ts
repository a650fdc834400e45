import { ITERATION_TYPE } from "../protocol/message-ids.ts";
import type { Group, Process } from "./group.ts";
import type { IterationEntry } from "./iteration.ts";

/** The node id and pid that C reports in an iteration over names only. */
const OMITTED_ID = 0;

/**
 * The processes of all groups and nodes, sorted by node id, pid and order of arrival. This determines the order of
 * every member list (spec services-cpg-sam 3). The class also maintains each group's own list.
 */
export class ProcessList {
  #all: Process[] = [];
  /** Increases with each change, so that data derived from the list can be cached. */
  version = 0;

  /** All processes, in order. The caller must not change the array. */
  get all(): readonly Process[] {
    return this.#all;
  }

  find(nodeId: number, pid: number, group: Group): Process | null {
    const list = group.processes;
    const at = positionAfter(list, nodeId, pid) - 1;
    const process = list[at];
    return process !== undefined && process.nodeId === nodeId && process.pid === pid ? process : null;
  }

  add(nodeId: number, pid: number, group: Group): Process {
    const process: Process = { nodeId, pid, group, listedIn: null };
    this.version++;
    this.#all.splice(positionAfter(this.#all, nodeId, pid), 0, process);
    group.processes.splice(positionAfter(group.processes, nodeId, pid), 0, process);
    const count = group.processesOfNode.get(nodeId) ?? 0;
    group.processesOfNode.set(nodeId, count + 1);
    return process;
  }

  remove(process: Process): void {
    this.removeAll([process]);
  }

  removeAll(processes: readonly Process[]): void {
    if (processes.length === 0) return;
    this.version++;
    const gone = new Set(processes);
    const groups = new Set<Group>();
    for (const { group, nodeId } of this.#all.filter((process) => gone.has(process))) {
      groups.add(group);
      const count = group.processesOfNode.get(nodeId) ?? 0;
      if (count > 1) group.processesOfNode.set(nodeId, count - 1);
      else group.processesOfNode.delete(nodeId);
    }
    this.#all = this.#all.filter((process) => !gone.has(process));
    for (const group of groups) group.processes = group.processes.filter((process) => !gone.has(process));
  }

  ofNode(nodeId: number): Process[] {
    return this.#all.filter((process) => process.nodeId === nodeId);
  }
}

/** Returns the index of the first entry that sorts after (nodeId, pid), or the list's length. */
function positionAfter(list: readonly Process[], nodeId: number, pid: number): number {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const other = list[middle]!;
    const sortsBeforeOrEqual = other.nodeId < nodeId || (other.nodeId === nodeId && other.pid <= pid);
    if (sortsBeforeOrEqual) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * The entries in C's order (spec services-cpg-sam 6, "Iteration"): groups in reverse order of their
 * first process, and inside a group the first process, then the others backwards.
 * @param group the group to list if `type` is `oneGroup`
 */
function snapshot(
  processes: readonly Process[],
  type: number,
  group: Group | null,
): readonly IterationEntry[] {
  const firstOf = new Map<Group, { first: IterationEntry; rest: IterationEntry[] }>();
  for (const process of processes) {
    if (type === ITERATION_TYPE.oneGroup && process.group !== group) continue;
    const nameOnly = type === ITERATION_TYPE.nameOnly;
    const entry: IterationEntry = {
      name: process.group.name,
      nodeId: nameOnly ? OMITTED_ID : process.nodeId,
      pid: nameOnly ? OMITTED_ID : process.pid,
    };
    const taken = firstOf.get(process.group);
    if (taken === undefined) firstOf.set(process.group, { first: entry, rest: [] });
    else if (!nameOnly) taken.rest.push(entry);
  }
  const lastGroupFirst = [...firstOf.values()].reverse();
  return lastGroupFirst.flatMap(({ first, rest }) => [first, ...rest.reverse()]);
}

/**
 * Caches one snapshot of the process list for each kind of iteration, until the list changes. So a client that opens
 * many iterations does not cause many copies of the list.
 */
export class Snapshots {
  readonly #kept = new Map<Group | number, readonly IterationEntry[]>();
  #version: number | null = null;

  constructor(readonly processes: ProcessList) {}

  /** @param group the group to list if `type` is `oneGroup`; null if it is unknown */
  of(type: number, group: Group | null): readonly IterationEntry[] {
    const { all, version } = this.processes;
    if (version !== this.#version) this.#kept.clear();
    this.#version = version;
    const isOfKnownGroup = type === ITERATION_TYPE.oneGroup && group !== null;
    const key = isOfKnownGroup ? group : type;
    const entries = this.#kept.get(key) ?? snapshot(all, type, group);
    this.#kept.set(key, entries);
    return entries;
  }
}
