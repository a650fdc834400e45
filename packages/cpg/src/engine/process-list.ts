import type { Group, Process } from "./group.ts";

/**
 * The processes of all groups and nodes, sorted by node id, pid and order of arrival. This determines the order of
 * every member list (spec services-cpg-sam 3). The class also maintains each group's own list.
 */
export class ProcessList {
  #all: Process[] = [];
  #version = 0;

  /** Increases with each change, so that data derived from the list can be cached. */
  get version(): number {
    return this.#version;
  }

  /** All processes, in order. */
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
    this.#version++;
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
    this.#version++;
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
