import type { CfgEnvironment, ReloadOutcome } from "@corosync/cfg";
import {
  ConfigError,
  type ConfigMap,
  type Configuration,
  NodeReload,
  type PreparedChange,
  parseIpAddress,
  type ReloadTarget,
} from "@corosync/config";
import type { Icmap } from "@corosync/icmap";
import type { PloadEnvironment } from "@corosync/pload";
import type { MonEnvironment, WdEnvironment } from "@corosync/resources";
import type { ExpectedVotesStore } from "@corosync/votequorum";
import { addressOf } from "./configuration-text.ts";
import { machineOf, readFile } from "./node-configuration.ts";
import type { NodeDisk } from "./node-disk.ts";

const MEMORY_BYTES = 2 ** 30;

/** The node as its services can act on it. */
export interface MachineOwner {
  readonly nodeId: number;
  readonly disk: NodeDisk;
  /** The configuration that it started with. */
  readonly started: Configuration;
  readonly map: Icmap;
  nowMs(): number;
  /** Returns the candidates for the next ring, which in a stable ring are its members. */
  processors(): readonly number[];
  /** Applies a new configuration to the ring, from the next event on. */
  reconfigure(configuration: Configuration): void;
  /** Called after a reload with the new configuration, or with null if the file was invalid. */
  reloaded(configuration: Configuration | null): void;
  log(text: string): void;
  /** Stops the node after the current event, with or without a leave message. */
  stop(how: "leaves" | "dies"): void;
}

/** The machine that a node's service engines need, here provided by the simulation. */
export class NodeMachine
  implements CfgEnvironment, MonEnvironment, PloadEnvironment, WdEnvironment, ExpectedVotesStore, ReloadTarget
{
  readonly #owner: MachineOwner;
  readonly #reload: NodeReload;

  constructor(owner: MachineOwner) {
    this.#owner = owner;
    this.#reload = new NodeReload(owner.map, owner.started, this);
  }

  /** The configuration that the node runs with. */
  get running(): Configuration {
    return this.#reload.running;
  }

  ringStatus(): ReturnType<CfgEnvironment["ringStatus"]> {
    return [{ name: `0 ${addressOf(this.#owner.nodeId)}`, status: "OK" }];
  }

  nodeStatus(nodeId: number): ReturnType<CfgEnvironment["nodeStatus"]> {
    const reachable = this.#owner.processors().includes(nodeId);
    const onwire = { minimum: 0, maximum: 0, current: 0 };
    return { nodeId, reachable, remote: false, external: false, onwire, links: [] };
  }

  nodeAddresses(nodeId: number): ReturnType<CfgEnvironment["nodeAddresses"]> {
    const address = parseIpAddress(this.running.members.find((one) => one.nodeId === nodeId)?.address ?? "");
    return address === null ? null : { family: address.family, addresses: [address.bytes] };
  }

  reopenLogFiles(): void {}

  reload(done: (outcome: ReloadOutcome) => void): void {
    this.#reload.begin();
    const ok = this.#readAndReload();
    this.#owner.reloaded(ok ? this.running : null);
    done({ error: ok ? null : "CS_ERR_INVALID_PARAM", pendingSuite: null });
  }

  /** Does nothing, because simulated rings never change their key. */
  activateCrypto(): void {}

  cleanUpCrypto(): void {}

  shutDown(): void {
    this.#owner.stop("leaves");
  }

  die(): void {
    this.#owner.stop("dies");
  }

  endHard(): void {
    this.#owner.stop("dies");
  }

  prepare(next: Configuration): PreparedChange {
    return {
      apply: () => {
        this.#owner.reconfigure(next);
        return [];
      },
    };
  }

  log(subsystem: string, level: string, text: string): void {
    if (level === "warning" || level === "error") this.#owner.log(`${subsystem}: ${text}`);
  }

  load(): number {
    return this.#owner.disk.expectedVotes;
  }

  save(expectedVotes: number): void {
    this.#owner.disk.expectedVotes = expectedVotes;
  }

  memory(): ReturnType<MonEnvironment["memory"]> {
    return { total: MEMORY_BYTES, free: MEMORY_BYTES / 2 };
  }

  load15(): number {
    return 0.5;
  }

  monotonicNs(): bigint {
    return BigInt(Math.trunc(this.#owner.nowMs() * 1e6));
  }

  openWatchdog(): "missing" {
    return "missing";
  }

  endMachine(how: "reboot" | "shutdown"): void {
    this.#owner.log(`the machine is to ${how}`);
    this.#owner.stop("dies");
  }

  #readAndReload(): boolean {
    let files: ConfigMap;
    try {
      files = readFile(this.#owner.disk.configuration);
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      return this.#reload.unreadable(error.message).ok;
    }
    return this.#reload.reload(files, machineOf(this.#owner.nodeId)).ok;
  }
}
