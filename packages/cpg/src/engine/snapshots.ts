import type { Group, Process } from "./group.ts";
import type { IterationEntry } from "./iteration.ts";
import type { ProcessList } from "./process-list.ts";

/** What an iteration lists: the name of each group, all processes, or the processes of one group. */
type IterationScope = "names" | "all" | Group;

/** The node id and pid that C reports in an iteration over names only. */
const OMITTED_ID = 0;

/**
 * The entries in C's order (spec services-cpg-sam 6, "Iteration"): groups in reverse order of their
 * first process, and inside a group the first process, then the others backwards.
 */
function snapshot(processes: readonly Process[], scope: IterationScope): readonly IterationEntry[] {
  const nameOnly = scope === "names";
  const firstOf = new Map<Group, { first: IterationEntry; rest: IterationEntry[] }>();
  for (const process of processes) {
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
 * Caches one snapshot of the process list for each scope, until the list changes. So a client that opens
 * many iterations does not cause many copies of the list.
 */
export class Snapshots {
  readonly #kept = new Map<IterationScope, readonly IterationEntry[]>();
  #version: number | null = null;

  constructor(readonly processes: ProcessList) {}

  of(scope: IterationScope): readonly IterationEntry[] {
    const { version } = this.processes;
    if (version !== this.#version) this.#kept.clear();
    this.#version = version;
    const entries =
      this.#kept.get(scope) ??
      snapshot(typeof scope === "string" ? this.processes.all : scope.processes, scope);
    this.#kept.set(scope, entries);
    return entries;
  }
}
