import { ITERATION_TYPE } from "../protocol/message-ids.ts";
import type { Group, Process } from "./group.ts";
import type { IterationEntry } from "./iteration.ts";
import type { ProcessList } from "./process-list.ts";

/** The node id and pid that C reports in an iteration over names only. */
const OMITTED_ID = 0;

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
  /** The snapshots of one group by that group, and the others by their type. */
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
