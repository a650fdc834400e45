import { randomInt } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type EmbeddedCluster, openCluster } from "@corosync/embedded";
import { waitFor } from "@corosync/lab-process";
import { type Lock, leader } from "@corosync/lock";
import { type ReplicatedMap, replicatedMap } from "@corosync/replica";
import { expect } from "vitest";

const SECRET = "a secret for tests, which is long enough";

interface Instance {
  readonly cluster: EmbeddedCluster;
  readonly stopped: AbortController;
  readonly maps: Promise<readonly ReplicatedMap<boolean>[]>;
  readonly working: Promise<unknown>;
}

/** Up to five instances of a service on loopback addresses. Each writes all the time, and competes to be the leader. */
export class PeerInstances implements AsyncDisposable {
  /** What must never happen. */
  readonly faults: string[] = [];
  readonly #directory = mkdtempSync(join(tmpdir(), "peers-"));
  readonly #network = `127.${randomInt(1, 255)}.${randomInt(255)}`;
  readonly #port = randomInt(10_000, 30_000);
  readonly #running = new Map<number, Instance>();
  readonly #acknowledged: string[] = [];
  readonly #leases: Lock[] = [];
  #keys = 0;

  list(count: number): string[] {
    return Array.from({ length: count }, (_, at) => `${this.#network}.${at + 1}:${this.#port}`);
  }

  cluster(at: number): EmbeddedCluster {
    return this.#running.get(at)!.cluster;
  }

  /** Starts or restarts an instance with the first `count` instances as its list. */
  async start(at: number, count: number): Promise<void> {
    await this.stop(at);
    const stateDirectory = join(this.#directory, `${at}`);
    mkdirSync(stateDirectory, { recursive: true });
    const peers = this.list(count);
    const cluster = await openCluster({
      self: this.list(at + 1)[at]!,
      peers,
      secret: SECRET,
      stateDirectory,
    });
    const stopped = new AbortController();
    const { signal } = stopped;
    const maps = Promise.all([replicatedMap<boolean>(cluster, "disk", { signal })]);
    const working = Promise.all([this.#write(maps, signal), this.#lead(cluster, signal)]).catch((error) => {
      if (!signal.aborted) this.faults.push(`instance ${at}: ${error.message}`);
    });
    this.#running.set(at, { cluster, stopped, maps, working });
  }

  async stop(at: number): Promise<void> {
    const instance = this.#running.get(at);
    this.#running.delete(at);
    instance?.stopped.abort();
    await instance?.working;
    await instance?.cluster.close();
  }

  /** Checks that the first `count` instances vote, that writes go on, and that each has every acknowledged one. */
  async expectSettled(count: number): Promise<void> {
    const before = this.#acknowledged.length;
    await waitFor(() => expect(this.faults.length > 0 || this.#acknowledged.length > before).toBe(true));
    expect(this.faults.join("; ")).toBe("");
    for (const { cluster, maps } of this.#running.values()) {
      await waitFor(async () => {
        expect(await cluster.votequorum.information()).toMatchObject({
          highestExpected: count,
          totalVotes: count,
        });
        expect(await cluster.health()).toMatchObject({ ready: true });
        for (const map of await maps) expect(map.replicated.voters).toHaveLength(count);
      });
      const keys = [...this.#acknowledged];
      for (const map of await maps) {
        await map.sync();
        expect(keys.filter((key) => !map.has(key))).toEqual([]);
      }
    }
    await waitFor(() => expect(this.#leases.some(({ held }) => held)).toBe(true));
    expect(this.faults.join("; ")).toBe("");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const at of [...this.#running.keys()]) await this.stop(at);
    rmSync(this.#directory, { recursive: true });
  }

  async #write(opening: Instance["maps"], signal: AbortSignal): Promise<void> {
    const maps = await opening;
    // biome-ignore lint/plugin: paces the load
    for (; ; await sleep(20, undefined, { signal })) {
      const key = `${this.#keys++}`;
      try {
        await Promise.all(maps.map((map) => map.set(key, true, { signal })));
        this.#acknowledged.push(key);
      } catch (error) {
        // A member that has caught up by a snapshot does not know whether its write was applied.
        if (signal.aborted || !`${error}`.includes("may or may not be applied")) throw error;
      }
    }
  }

  async #lead(cluster: EmbeddedCluster, signal: AbortSignal): Promise<void> {
    for (;;) {
      const lease = await leader(cluster, "job", { signal }).catch((error) => {
        // The ring lost its quorum between the grant and its confirmation.
        if (error.code === "CS_ERR_INTERRUPT") return null;
        throw error;
      });
      if (lease === null) continue;
      if (this.#leases.some(({ held, token }) => held || token >= lease.token))
        this.faults.push(`the lease ${lease.token} overlaps or precedes another`);
      this.#leases.push(lease);
      // biome-ignore lint/plugin: how long each leader holds its lease
      await sleep(300, undefined, { signal }).finally(() => lease.release().catch(() => undefined));
    }
  }
}
