import { setImmediate as nextTurn } from "node:timers/promises";
import { BusNode, type GroupMessage, type OrderedRing, TotalOrderBus } from "@corosync/engine/testing";
import { createExecutive, type Executive, type ExecutiveOptions } from "@corosync/executive";
import {
  type ConnectionHandler,
  type MemoryTransport,
  type MemoryTransportOptions,
  memoryTransport,
} from "@corosync/ipc";

/** The options in which a test's executive differs from one whose log is ignored and whose timers never expire. */
type NodeOptions = Pick<ExecutiveOptions, "services"> &
  Partial<Omit<ExecutiveOptions, "totem">> & {
    /** The size of the node's send queue, in bytes. */
    readonly queueBytes?: number | undefined;
  };

interface Served {
  readonly transport: MemoryTransport;
  readonly handler: ConnectionHandler;
}

/** Executives that exchange their messages over a totally ordered bus in memory instead of a network. */
export class BusCluster {
  readonly bus = new TotalOrderBus();
  readonly executives = new Map<number, Executive>();
  readonly #transports = new Map<number, Map<string, Served>>();
  /** The rotations that `during`, `until` and `turns` have made. */
  rounds = 0;

  /** Starts an executive, which is in no ring and has no clients yet. */
  add(nodeId: number, { queueBytes, ...options }: NodeOptions): Executive {
    const executive = createExecutive({
      totem: this.bus.add(new BusNode(nodeId, queueBytes)),
      log: () => undefined,
      random: () => 7,
      nowMs: () => 0,
      setTimer: () => () => undefined,
      storage: false,
      ...options,
    });
    this.executives.set(nodeId, executive);
    return executive;
  }

  /** Offers a node's services to clients in memory. */
  async serve(nodeId: number, options: MemoryTransportOptions = {}): Promise<void> {
    const transports = new Map<string, Served>();
    this.#transports.set(nodeId, transports);
    await this.executive(nodeId).serve((service, handler) => {
      const transport = memoryTransport(handler, options);
      transports.set(service, { transport, handler });
      return transport.server;
    });
  }

  executive(nodeId: number): Executive {
    const executive = this.executives.get(nodeId);
    if (executive === undefined) throw new Error(`node ${nodeId} is not running`);
    return executive;
  }

  ringOf(nodeId: number): OrderedRing<GroupMessage> {
    const { ring } = this.bus.node(nodeId);
    if (ring === null) throw new Error(`node ${nodeId} is in no ring`);
    return ring;
  }

  transport(nodeId: number, service = "cpg"): MemoryTransport {
    return this.#served(nodeId, service).transport;
  }

  /** The service's side of its connections, for clients that need no transport. */
  handler(nodeId: number, service: string): ConnectionHandler {
    return this.#served(nodeId, service).handler;
  }

  #served(nodeId: number, service: string): Served {
    const served = this.#transports.get(nodeId)?.get(service);
    if (served === undefined) throw new Error(`node ${nodeId} does not serve ${service}`);
    return served;
  }

  /** Forms these rings and lets them run until they are idle. */
  form(...rings: readonly (readonly number[])[]): void {
    for (const ring of rings) this.bus.install(ring);
    this.bus.settle();
  }

  /** The daemon dies: its clients lose their connections, and the others notice when they form their next ring. */
  kill(nodeId: number): void {
    this.bus.remove(nodeId);
    this.executives.delete(nodeId);
    for (const { transport } of this.#transports.get(nodeId)?.values() ?? []) void transport.server.close();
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
