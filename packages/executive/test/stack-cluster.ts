import { setImmediate as nextTurn } from "node:timers/promises";
import { CpgGroup, type CpgServiceEngine, createCpgEngine, type JoinOptions } from "@corosync/cpg";
import { createExecutive, type Executive } from "@corosync/executive";
import { type MemoryTransport, type MemoryTransportOptions, memoryTransport } from "@corosync/ipc";
import { soleConnection } from "@corosync/service";
import { BusNode, TotalOrderBus } from "@corosync/service/testing";

/** Executives on a bus, with clients over memory transports: everything but the network. */
export class StackCluster {
  readonly bus = new TotalOrderBus();
  readonly executives = new Map<number, Executive>();
  readonly engines = new Map<number, CpgServiceEngine>();
  readonly #transports = new Map<number, MemoryTransport>();
  readonly log: string[] = [];
  #nextPid = 1;
  /** Rounds of the ring until now. */
  rounds = 0;

  constructor(readonly transportOptions: MemoryTransportOptions = {}) {}

  async start(...ids: number[]): Promise<void> {
    for (const id of ids) {
      const engine = createCpgEngine();
      this.engines.set(id, engine);
      const executive = createExecutive({
        totem: this.bus.add(new BusNode(id)),
        services: [engine],
        log: (subsystem, level, text) => this.log.push(`${id} ${subsystem} ${level} ${text}`),
        random: () => 7,
        nowMs: () => performance.now(),
        setTimer: (ms, expired) => {
          const timer = setTimeout(expired, ms);
          return () => clearTimeout(timer);
        },
      });
      await executive.serve((_service, handler) => {
        const transport = memoryTransport(handler, this.transportOptions);
        this.#transports.set(id, transport);
        return transport.server;
      });
      this.executives.set(id, executive);
    }
  }

  /** The daemon dies: clients lose their connections, the ring notices at the next `install`. */
  kill(id: number): void {
    this.bus.remove(id);
    this.executives.delete(id);
    void this.#transports.get(id)?.server.close();
  }

  transport(nodeId: number): MemoryTransport {
    return this.#transports.get(nodeId)!;
  }

  async join(nodeId: number, name: string, options: Partial<JoinOptions> = {}): Promise<CpgGroup> {
    const connection = await this.transport(nodeId).connect();
    return this.during(CpgGroup.join(soleConnection(connection), name, { pid: this.#nextPid++, ...options }));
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

  async until(condition: () => boolean): Promise<void> {
    for (let turns = 0; !condition(); turns++) {
      if (turns > 50_000) throw new Error("what was waited for did not happen");
      this.bus.rotate(1 + (turns % 3));
      this.rounds++;
      await nextTurn();
    }
  }

  async turns(count: number): Promise<void> {
    let done = 0;
    await this.until(() => done++ === count);
  }
}
