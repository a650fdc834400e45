import type { Cluster } from "../src/cluster.ts";
import type { ServiceDisk } from "../src/node/service-disk.ts";

const POLL_MS = 5;
const CALL = /call#(\d+)/g;

/**
 * Finds out which disks have each acknowledged call, by looking for the call's text in the writes to the journals. A
 * disk that has received a call only in a state transfer is not counted, because a transfer is compressed.
 */
export class CallHolders {
  /** The number of snapshots that were taken while entries continued. */
  snapshots = 0;
  /** The number of compressed lines of missed entries that were appended. */
  missedLines = 0;
  #cluster!: Cluster;
  /** The calls that each disk has stored, without the unacknowledged calls of journals that have been replaced. */
  readonly #calls = new Map<ServiceDisk, Set<number>>();
  readonly #acknowledged = new Set<number>();

  /** Returns the argument for a call, padded to `length` characters. */
  static textOf(callId: number, length: number): string {
    return `call#${callId}`.padEnd(length);
  }

  static idOf(text: string): number {
    return Number.parseInt(text.slice("call#".length), 10);
  }

  /** @param allLost called repeatedly while no node has a record */
  start(cluster: Cluster, allLost: () => void): void {
    this.#cluster = cluster;
    for (const disk of this.#disks) if (!this.#calls.has(disk)) this.#watch(disk);
    if (this.#disks.every(({ isEmpty }) => isEmpty) && cluster.context.counts.amnesias > 0) allLost();
    cluster.context.scheduler.queue.after(POLL_MS, () => this.start(cluster, allLost));
  }

  acknowledged(callId: number): void {
    this.#acknowledged.add(callId);
  }

  /** Called when a disk's files are gone for good, although the node keeps that disk. */
  emptied(disk: ServiceDisk): void {
    this.#calls.get(disk)?.clear();
  }

  /** Returns true if a node still has a disk that has stored this call. */
  remain(callId: number): boolean {
    return this.#disks.some((disk) => this.#calls.get(disk)?.has(callId));
  }

  get #disks(): ServiceDisk[] {
    return this.#cluster.ids.map((nodeId) => this.#cluster.disk(nodeId).services);
  }

  #watch(disk: ServiceDisk): void {
    const calls = new Set<number>();
    this.#calls.set(disk, calls);
    disk.watchers.add({
      appended: (bytes) => {
        if (!bytes.includes("{".charCodeAt(0))) this.missedLines++;
        for (const [, callId] of new TextDecoder().decode(bytes).matchAll(CALL)) calls.add(Number(callId));
      },
      replaced: (_old, _next, isSnapshot) => {
        if (isSnapshot) this.snapshots++;
        else for (const callId of calls) if (!this.#acknowledged.has(callId)) calls.delete(callId);
      },
    });
  }
}
