import { CsError } from "@corosync/client";
import type { ProcessKeyValue, ProcessMap, SamCluster } from "../src/cluster/sam-cluster.ts";

/** A fake daemon that the test can stop and start. The test sets its quorum and reads its map. */
export class FakeCluster implements SamCluster {
  readonly map = new Map<string, ProcessKeyValue>();
  /** Changes of the map, as `key = value` and `delete key`, the pid left out. */
  readonly trace: string[] = [];
  /** The error with which writes fail, or null if they succeed. */
  refusal: number | null = null;
  /** For each watcher, a function that reports the current state to it. */
  readonly #quorumWatches = new Set<() => void>();
  readonly #mapWatches = new Set<() => void>();
  readonly #waiters = new Set<() => void>();
  #quorate: boolean;
  /** Identifies the current run of the daemon, so that writes to an earlier one fail. Null while it is stopped. */
  #daemon: object | null = {};

  constructor(quorate = true) {
    this.#quorate = quorate;
  }

  set quorate(quorate: boolean) {
    this.#quorate = quorate;
    for (const notify of this.#quorumWatches) notify();
  }

  /** Stops the daemon, which loses its map and its connections. */
  stop(): void {
    this.#change(null);
    this.map.clear();
  }

  restart(): void {
    this.#change({});
  }

  /** The number of open watches. */
  get connections(): number {
    return this.#quorumWatches.size + this.#mapWatches.size;
  }

  async watchQuorum(changed: (quorate: boolean) => void): Promise<() => Promise<void>> {
    return this.#watch(this.#quorumWatches, () => changed(this.#daemon !== null && this.#quorate));
  }

  async openMap(changed: (map: ProcessMap | null) => void): Promise<() => Promise<void>> {
    return this.#watch(this.#mapWatches, () => {
      const map = this.#daemon === null ? null : this.#mapOf(this.#daemon);
      changed(map);
    });
  }

  /** Resolves once the condition on the map is true. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition()) {
      await new Promise<void>((resolve) => {
        const wake = () => {
          this.#waiters.delete(wake);
          resolve();
        };
        this.#waiters.add(wake);
      });
    }
  }

  value(key: string, pid = process.pid): string | undefined {
    return this.map.get(`resources.process.${pid}.${key}`)?.value.toString();
  }

  #change(daemon: object | null): void {
    this.#daemon = daemon;
    for (const notify of [...this.#quorumWatches, ...this.#mapWatches]) notify();
  }

  #watch(watches: Set<() => void>, notify: () => void): () => Promise<void> {
    if (this.#daemon === null) throw new CsError("CS_ERR_TRY_AGAIN", "connect");
    watches.add(notify);
    notify();
    return async () => void watches.delete(notify);
  }

  #mapOf(daemon: object): ProcessMap {
    const written = async (text: string, change: () => void) => {
      await Promise.resolve();
      if (daemon !== this.#daemon) throw new CsError("CS_ERR_LIBRARY", "cmap");
      if (this.refusal !== null) throw new CsError(this.refusal, "cmap");
      change();
      this.trace.push(text.replace(/resources\.process\.\d+\./, ""));
      for (const wake of [...this.#waiters]) wake();
    };
    return {
      set: (key, value) => written(`${key} = ${value.value}`, () => void this.map.set(key, value)),
      delete: (key) => written(`delete ${key}`, () => void this.map.delete(key)),
    };
  }
}
