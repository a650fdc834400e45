import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type CfgEnvironment, createCfgEngine } from "@corosync/cfg";
import type { OpenConnection } from "@corosync/client/internal";
import { createCpgEngine } from "@corosync/cpg";
import type { ServiceEngine } from "@corosync/engine";
import { createExecutive, type Executive, LocalRing } from "@corosync/executive";
import { Icmap } from "@corosync/icmap";
import { CsError, listenStream, type MemoryTransport, memoryTransport, serviceAddress } from "@corosync/ipc";

export interface SingleNodeOptions {
  /** The services to load. The default is cfg and CPG. */
  readonly services?: readonly ServiceEngine[];
  readonly map?: Icmap;
  readonly nodeId?: number;
}

const nothing = () => undefined;

/** A stub machine with one link that ignores all commands. */
const environment: CfgEnvironment = {
  ringStatus: () => [],
  nodeStatus: () => "CS_ERR_FAILED_OPERATION",
  nodeAddresses: (nodeId) =>
    nodeId === 1 ? { family: "ipv4", addresses: [Uint8Array.of(192, 0, 2, 1)] } : null,
  reopenLogFiles: nothing,
  reload: (done) => done({ error: null, pendingSuite: null }),
  cryptoBlocked: nothing,
  activateCrypto: nothing,
  cleanUpCrypto: nothing,
  shutDown: nothing,
  die: nothing,
};

/** The configuration service of a node 1 with the address 192.0.2.1. */
export const cfgEngine = () => createCfgEngine(environment);

/** An executive of one node whose clients connect to sockets in a directory of its own, or through `open`. */
export class SingleNode implements AsyncDisposable {
  readonly ring: LocalRing;
  readonly executive: Executive;
  readonly #transports = new Map<string, MemoryTransport>();

  readonly open: OpenConnection = (service) =>
    this.#transports.get(service)?.connect() ??
    Promise.reject(new CsError("CS_ERR_LIBRARY", `connect to ${service}`));

  private constructor(
    readonly socketDirectory: string,
    { services = [cfgEngine(), createCpgEngine()], map = new Icmap(), nodeId = 1 }: SingleNodeOptions,
  ) {
    this.ring = new LocalRing({ nodeId, schedule: (turn) => setImmediate(turn) });
    this.executive = createExecutive({
      totem: this.ring,
      services,
      map,
      storage: false,
      log: () => {},
      random: () => 1,
      nowMs: () => performance.now(),
      setTimer: (ms, expired) => {
        const timer = setTimeout(expired, ms);
        return () => clearTimeout(timer);
      },
    });
  }

  static async start(options: SingleNodeOptions = {}): Promise<SingleNode> {
    const node = new SingleNode(await mkdtemp(join(tmpdir(), "corosync-")), options);
    await node.executive.serve((service, handler) =>
      listenStream({ service, address: serviceAddress(service, node.socketDirectory), handler }),
    );
    await node.executive.serve((service, handler) => {
      const transport = memoryTransport(handler);
      node.#transports.set(service, transport);
      return transport.server;
    });
    return node;
  }

  /** Stops the executive cleanly, as SIGTERM would. The signal ends its wait for the ring. */
  async stop(signal?: AbortSignal): Promise<void> {
    this.#transports.clear();
    await this.executive.close(signal);
    this.ring.leave();
    await rm(this.socketDirectory, { recursive: true, force: true });
  }

  /** Breaks the connections of `open` before the executive can tell them anything, as SIGKILL would. */
  async kill(): Promise<void> {
    this.ring.leave();
    await Promise.all([...this.#transports.values()].map(({ server }) => server.close()));
    await this.stop(AbortSignal.abort());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}
