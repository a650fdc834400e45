import { setImmediate as nextTurn } from "node:timers/promises";
import { CpgGroup, type CpgServiceEngine, createCpgEngine, type JoinOptions } from "@corosync/cpg";
import type { MemoryTransportOptions } from "@corosync/ipc";
import { soleConnection } from "@corosync/service";
import { BusCluster } from "./bus-cluster.ts";

/** Executives with CPG and real timers, for the clients of @corosync/cpg. */
export class StackCluster extends BusCluster {
  readonly engines = new Map<number, CpgServiceEngine>();
  readonly log: string[] = [];
  #nextPid = 1;
  /** Rounds of the ring until now. */
  rounds = 0;

  constructor(readonly transportOptions: MemoryTransportOptions = {}) {
    super();
  }

  async start(...ids: number[]): Promise<void> {
    for (const id of ids) {
      const engine = createCpgEngine();
      this.engines.set(id, engine);
      this.add(id, {
        services: [engine],
        log: (subsystem, level, text) => this.log.push(`${id} ${subsystem} ${level} ${text}`),
        nowMs: () => performance.now(),
        setTimer: (ms, expired) => {
          const timer = setTimeout(expired, ms);
          return () => clearTimeout(timer);
        },
      });
      await this.serve(id, this.transportOptions);
    }
  }

  engine(nodeId: number): CpgServiceEngine {
    const engine = this.engines.get(nodeId);
    if (engine === undefined) throw new Error(`node ${nodeId} is not running`);
    return engine;
  }

  async join(nodeId: number, name: string, options: Partial<JoinOptions> = {}): Promise<CpgGroup> {
    const connection = await this.transport(nodeId).connect();
    const pid = this.#nextPid++;
    const joining = CpgGroup.join(soleConnection(connection), name, { pid, ...options });
    return this.during(joining);
  }

  /** Rotates the tokens until `promise` settles. */
  async during<T>(promise: Promise<T>): Promise<T> {
    let settled = false;
    const settle = () => {
      settled = true;
    };
    promise.then(settle, settle);
    await this.until(() => settled);
    return promise;
  }

  /** Rotates the tokens until every executive has completed its first synchronization. */
  async untilReady(): Promise<void> {
    const executives = [...this.executives.values()];
    const allReady = Promise.all(executives.map(({ ready }) => ready));
    await this.during(allReady);
  }

  async until(condition: () => boolean): Promise<void> {
    for (let turns = 0; !condition(); turns++) {
      if (turns > 50_000) throw new Error("what was waited for did not happen");
      await this.#rotate(turns);
    }
  }

  async turns(count: number): Promise<void> {
    for (let turn = 0; turn < count; turn++) await this.#rotate(turn);
  }

  /** Runs one round, which nodes 1 to 3 begin in turn, and yields to the event loop so that the clients can run. */
  #rotate(turn: number): Promise<void> {
    const firstNode = 1 + (turn % 3);
    this.bus.rotate(firstNode);
    this.rounds++;
    return nextTurn();
  }
}
