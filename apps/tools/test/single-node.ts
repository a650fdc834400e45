import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type CfgEnvironment, createCfgEngine } from "@corosync/cfg";
import { createCpgEngine } from "@corosync/cpg";
import { createExecutive, type Executive, LocalRing } from "@corosync/executive";
import { Icmap } from "@corosync/icmap";
import { listenStream, serviceAddress } from "@corosync/ipc";
import type { ServiceEngine } from "@corosync/service";

export interface SingleNodeOptions {
  /** The services to load. The default is cfg and CPG. */
  readonly services?: readonly ServiceEngine[];
  readonly map?: Icmap;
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

/** An executive of one node whose clients connect to sockets in a directory of its own. */
export class SingleNode implements AsyncDisposable {
  readonly ring: LocalRing;
  readonly executive: Executive;
  private constructor(
    readonly socketDirectory: string,
    { services = [cfgEngine(), createCpgEngine()], map = new Icmap() }: SingleNodeOptions,
  ) {
    this.ring = new LocalRing({ nodeId: 1, schedule: (turn) => setImmediate(turn) });
    this.executive = createExecutive({
      totem: this.ring,
      services,
      map,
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
    return node;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.executive.close();
    this.ring.leave();
    await rm(this.socketDirectory, { recursive: true });
  }
}
