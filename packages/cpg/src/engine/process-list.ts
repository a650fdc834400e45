import type { Group, Process } from "./group.ts";

/**
 * The processes of all groups and nodes, sorted by node id, pid and order of arrival. This determines the order of
 * every member list (spec services-cpg-sam 3). The class also maintains each group's own list.
 */
export class ProcessList {
  /** All processes, in the order of their arrival. */
  readonly #arrived = new Set<Process>();
  /** The result of `all`, or null if the list has changed since. Only synchronizations and iterations need it. */
  #sorted: readonly Process[] | null = null;
  #version = 0;

  /** Increases with each change, so that data derived from the list can be cached. */
  get version(): number {
    return this.#version;
  }

  get size(): number {
    return this.#arrived.size;
  }

  /** All processes, in order. */
  get all(): readonly Process[] {
    this.#sorted ??= [...this.#arrived].sort((a, b) => a.nodeId - b.nodeId || a.pid - b.pid);
    return this.#sorted;
  }

  find(nodeId: number, pid: number, group: Group): Process | null {
    const list = group.processes;
    const at = positionAfter(list, nodeId, pid) - 1;
    const process = list[at];
    return process !== undefined && process.nodeId === nodeId && process.pid === pid ? process : null;
  }

  add(nodeId: number, pid: number, group: Group): Process {
    const process: Process = { nodeId, pid, group, listedIn: null };
    this.#changed();
    this.#arrived.add(process);
    group.processes.splice(positionAfter(group.processes, nodeId, pid), 0, process);
    const count = group.processesOfNode.get(nodeId) ?? 0;
    group.processesOfNode.set(nodeId, count + 1);
    return process;
  }

  /** Removes processes, each of which must be in the list. */
  remove(processes: readonly Process[]): void {
    for (const [group, leaving] of Map.groupBy(processes, ({ group }) => group)) {
      this.#changed();
      for (const process of leaving) {
        this.#arrived.delete(process);
        const count = group.processesOfNode.get(process.nodeId) ?? 0;
        if (count > 1) group.processesOfNode.set(process.nodeId, count - 1);
        else group.processesOfNode.delete(process.nodeId);
      }
      const { nodeId, pid } = leaving[0]!;
      if (leaving.length === 1) group.processes.splice(positionAfter(group.processes, nodeId, pid) - 1, 1);
      else group.processes = group.processes.filter((process) => this.#arrived.has(process));
    }
  }

  ofNode(nodeId: number): Process[] {
    return this.all.filter((process) => process.nodeId === nodeId);
  }

  #changed(): void {
    this.#version++;
    this.#sorted = null;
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
