import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { MessagePort } from "node:worker_threads";
import type { Cluster } from "@corosync/client";
import { setUsesThreadPool } from "@corosync/support/system";
import { onTestFinished, vi } from "vitest";
import { replicatedMap } from "../../src/index.ts";
import { TICK_MS } from "../../src/protocol/replica.ts";
import { StoreDirectory } from "../../src/storage/directory.ts";
import { LogStorage } from "../../src/storage/log-storage.ts";
import { Store } from "../../src/store/store.ts";
import type { StoreOptions } from "../../src/store/store-settings.ts";
import { withStoreInThread } from "../store-in-thread.ts";
import { TestClock } from "./test-clock.ts";

interface Joined {
  readonly nodeId: number;
  readonly pid: number;
  readonly receiver: Record<"message" | "membership" | "configuration", (...event: unknown[]) => void>;
}

/** Whole stores with their clients and files, in this thread and on the test's clock. Their group delivers at once. */
export class StoreGroup {
  readonly clock = new TestClock();
  readonly folder = mkdtempSync(join(tmpdir(), "stores-"));
  readonly warnings: string[] = [];
  joined: Joined[] = [];
  /** Called before a message is delivered. */
  onMessage: (bytes: Uint8Array) => void = () => undefined;
  readonly #started = vi.spyOn(Store.prototype, "start").mock;
  readonly #opened = vi.spyOn(StoreDirectory, "open").mock;
  readonly #commits = vi.spyOn(LogStorage.prototype, "commit").mock;
  readonly #posts = vi.spyOn(MessagePort.prototype, "postMessage").mock;

  constructor() {
    // A group closes every port that has sent a message, which would include the port of a file thread.
    setUsesThreadPool(true);
    onTestFinished(() => setUsesThreadPool(false));
    vi.spyOn(process, "emitWarning").mockImplementation((text) => void this.warnings.push(`${text}`));
    onTestFinished(async () => {
      for (const port of new Set(this.#posts.contexts as MessagePort[])) port.close();
      await this.settle().finally(() => vi.restoreAllMocks());
      rmSync(this.folder, { recursive: true });
    });
  }

  /** The last store that was started on a node. */
  store(nodeId = 1): Store {
    return (this.#started.contexts as Store[]).findLast(({ node }) => node.nodeId === nodeId)!;
  }

  file(name = "store.db", nodeId = 1): string {
    return join(this.folder, `${nodeId}`, name);
  }

  /** Opens a map. By default node 1 is the only voter. */
  async open(nodeId = 1, options: StoreOptions = {}) {
    let check!: (signal: AbortSignal) => Promise<unknown>;
    const ignore = () => undefined;
    const engine = {
      maxReconnectDelayMs: 0,
      service: ignore,
      beforeClose: () => ignore,
      addReadinessCheck: (added: typeof check) => {
        check = added;
        return ignore;
      },
      cmap: {
        entries: () => [],
        get: async () => undefined,
        track: () => ({ batches: () => [], close: ignore }),
      },
      cpg: {
        localNodeId: () => nodeId,
        join: (_name: string, joining: Joined) => this.#join({ ...joining, nodeId }),
      },
    };
    const defaults = {
      storage: this.file("", nodeId),
      nodes: [1],
      tcpPort: false,
      maxStoreBytes: 2 ** 20,
    } as const;
    const cluster = withStoreInThread(engine as unknown as Cluster, { ...defaults, ...options }, this.clock);
    const map = await this.run(replicatedMap(cluster, "m"));
    return { map, cluster, health: () => this.run(check(new AbortController().signal)) };
  }

  /** Resolves when no message is on its way, and no disk is in use. */
  async settle(): Promise<void> {
    const activity = () => this.#posts.calls.length + this.#commits.calls.length;
    const start = activity();
    for (let quietTurns = 0; quietTurns < 4;) {
      const before = activity();
      if (before - start > 5000) throw new Error("the stores do not come to rest");
      await nextTurn();
      await Promise.allSettled([
        ...this.#opened.results.map(({ value }) => value),
        ...[...new Set(this.#commits.contexts as LogStorage[])].map((storage) => storage.idle()),
        ...(this.#started.contexts as Store[]).map(({ stopped, released }) => stopped.aborted && released),
      ]);
      quietTurns = activity() === before ? quietTurns + 1 : 0;
    }
  }

  async pass(ms: number): Promise<void> {
    await this.settle();
    for (let passedMs = 0; passedMs < ms; passedMs += TICK_MS) {
      this.clock.advance(TICK_MS);
      await this.settle();
    }
  }

  /** Lets time pass until a call has ended, and returns its result. */
  async run<Result>(call: Promise<Result>, limitMs = 10_000): Promise<Result> {
    let hasEnded = false;
    void Promise.allSettled([call]).then(() => {
      hasEnded = true;
    });
    await this.settle();
    for (let passedMs = 0; !hasEnded; passedMs += TICK_MS) {
      if (passedMs >= limitMs) throw new Error(`the call has not ended after ${limitMs} ms`);
      await this.pass(TICK_MS);
    }
    return await call;
  }

  #join(member: Joined) {
    const setMembers = (members: Joined[]) => {
      this.joined = members;
      for (const { receiver } of members) receiver.membership({ members });
    };
    setMembers([...this.joined, member]);
    member.receiver.configuration({ ringId: { representative: 1, sequence: 1 }, members: [1, 2, 3] });
    return {
      closed: new Promise(() => undefined),
      on: () => undefined,
      close: async () => setMembers(this.joined.filter((other) => other !== member)),
      multicast: async (bytes: Uint8Array) => {
        this.onMessage(bytes);
        for (const { receiver } of this.joined) receiver.message(member.nodeId, member.pid, bytes);
      },
    };
  }
}
