import type { ConfigurationStore } from "@corosync/cfg/internal";
import type { NodeStatus } from "@corosync/cmap/internal";
import type { AuthkeyFile, ConfigMap, Configuration, LogSettings } from "@corosync/config";
import type { ConfigEnvironment, ConfigurationReading, ReloadPreview } from "@corosync/config/internal";
import type { EnvelopeOptions, PacketEnvelope } from "@corosync/crypto";
import type { ServiceEngine, ServiceStorage } from "@corosync/engine";
import type { PeerCredentials } from "@corosync/ipc";
import type { MonEnvironment, WdEnvironment } from "@corosync/resources";
import type {
  EventLoop,
  ProcessGroups,
  RingIdStore,
  TotemDriver,
  TotemDriverOptions,
} from "@corosync/totem/internal";
import type { PreviousExit } from "@corosync/virtual-synchrony/internal";
import type { ExpectedVotesStore } from "@corosync/votequorum/internal";
import type { AccessPolicy } from "../access-policy.ts";
import type { Listen } from "../executive.ts";
import type { ExecutiveLog } from "../rare-log.ts";
import type { StateDirectory } from "../system/state-directory.ts";

/**
 * Why a node must stop. After "shutdown" the platform calls `leave`, after the others `close`. The reason has been
 * logged, unless it is an error.
 * - "shutdown": a client has asked for it, or the node's `config_version` is older than the cluster's
 * - "killed": a client or another node has killed this node
 * - "loadTest": a pload run has ended that was started with the option to exit
 * - an error: the ring id could not be stored
 */
export type StopReason = "shutdown" | "killed" | "loadTest" | Error;

/** Watches the machine that a node runs on. */
export interface HostObserver {
  /** Returns the recent pauses of the node's thread, and the state of the interfaces that have these addresses. */
  measure(addresses: readonly (string | null)[]): Pick<NodeStatus, "pauses" | "cpuWaitMs" | "interfaces">;
  /** From now on reports the losses of carrier on the interfaces that have these addresses. */
  watchCarriers(addresses: readonly (string | null)[]): void;
  /** Stops watching. */
  close(): void;
}

/** Receives what a `HostObserver` notices by itself. */
export interface HostListener {
  /** The node's thread runs again, after a pause of this length. */
  paused(ms: number): void;
  /** The device that has this address has lost its carrier in the last seconds, and may have it again. */
  carrierLost(address: string, device: string): void;
}

/** The membership history that a node's earlier runs have left. */
export interface EarlierHistory {
  /** Valid records in JSON, the oldest first. */
  readonly lines: readonly string[];
  /** How the previous run ended, if that is known. */
  readonly exit: PreviousExit | null;
}

/** Keeps the membership history across restarts. The node never waits for it, and it reports its own errors. */
export interface HistoryStore {
  /** It never rejects, but stays pending while the disk is stalled. */
  readonly earlier: Promise<EarlierHistory>;
  /** Replaces the stored history soon, with what `lines` returns then. */
  save(lines: () => readonly string[]): void;
}

/** The files that a reload reads and the log settings that it changes. */
export interface ReloadPlatform {
  /** Reads corosync.conf as it is now. Returns a promise if it has names to resolve. Both ways may fail with a ConfigError. */
  readConfiguration(): ConfigurationReading | Promise<ConfigurationReading>;
  /** Reads a key file. A relative path is resolved against the state directory. @throws AuthkeyError */
  readKeyFile(path: string, stateDirectory: string): AuthkeyFile;
  /** Applies new log settings. Returns null, or the reason why the old ones stay in effect. */
  applyLogging(settings: LogSettings): string | null;
  /** Returns why the node could not start with these files, or null. */
  startError?(files: ConfigMap, environment: ConfigEnvironment): string | null;
  /** Called after each reload with the new configuration, or with null if the file was refused. */
  reloaded?(configuration: Configuration | null): void;
}

/** What the store of a node's corosync.conf uses of the node. */
export interface StoreHost {
  /** The configuration that the node runs with. */
  running(): Configuration;
  /** The `suiteFingerprint` of the cipher, hash and key that the node sends with. */
  fingerprint(): number;
  /** Returns what a reload of these files would do. */
  preview(files: ConfigMap, environment: ConfigEnvironment): ReloadPreview;
  /** Reloads this node alone, and calls `done` with null or with the reason for a failure. */
  reload(done: (error: string | null) => void): void;
  /** The names of the programs that want to be asked before this node shuts down. */
  dependents(): readonly string[];
  /** The numbers of the links that are connected and not lossy, by the id of the other node; null without knet. */
  workingLinks(): Record<string, number[]> | null;
}

/** What a node needs to take part in changes of corosync.conf on all nodes. */
export interface RolloutPlatform {
  /** Opens the files in which this node stages and commits a new corosync.conf. */
  openStore(host: StoreHost): ConfigurationStore;
}

/**
 * Everything that a node takes from outside: time, randomness, network, storage and clients. `systemPlatform` has the
 * parts that are the same for all nodes on a real machine.
 */
export interface NodePlatform {
  readonly log: ExecutiveLog;
  /** The clock, timers and random numbers of the services. */
  readonly loop: EventLoop;
  /** Returns the time of day in ISO 8601 format, for the membership history. */
  time(): string;
  /** The random source of encryption, and the calls to OpenSSL if there are any. */
  readonly crypto: Pick<EnvelopeOptions, "fillRandom" | "openssl">;
  /**
   * Opens the transport and returns a ring member on it that is not started yet, usually by `openTotem`.
   * @param envelope encrypts the packets and follows key changes; null if the configuration has no `crypto`
   */
  openRing(options: TotemDriverOptions, envelope: PacketEnvelope | null): TotemDriver | Promise<TotemDriver>;
  /** The local address of a udp or udpu ring, for the ring status. Default: this node's address in the member list. */
  readonly bindAddress?: string;
  /**
   * Returns the numeric addresses of a host name, of both families, and rejects if it has none. Without it, the `names`
   * of the members are not looked up.
   */
  lookup?(name: string): Promise<readonly string[]>;
  /** Receives the warnings that need action, about members' names, quarantines and services. They are logged too. */
  warn?(text: string): void;
  /**
   * Opens the store of ring sequences.
   * @param durable whether a stored sequence must survive a power cut, because a service depends on it
   */
  ringIds(durable: boolean): RingIdStore;
  readonly expectedVotes: ExpectedVotesStore;
  /** Returns what a service keeps across restarts, by its name. */
  serviceStorage(service: string): ServiceStorage;
  /** The directory of these stores, if they are files. The node publishes its stalls in the map. */
  readonly stateDirectory?: StateDirectory;
  /** Without it, the membership history ends with the node. */
  readonly history?: HistoryStore;
  /**
   * Replaces votequorum's count of votes, for an owner whose own service decides which nodes vote. The node then forms
   * no ring of its own after it has lost quorum.
   */
  readonly isQuorate?: () => boolean;
  /** Opens the server that the clients of a service connect to. */
  readonly listen: Listen;
  /** Decides which clients may connect. Default: all. */
  readonly access?: AccessPolicy;
  /** The user that the node runs as, who may administer it as root may. */
  readonly ownerUid?: number;
  /** Returns the name of a client's process for the statistics, or an empty string. */
  processName(pid: number): string;
  /** Memory and load of the machine. */
  readonly machine: MonEnvironment;
  /** The machine's watchdog. Without one, a failed resource stops the node instead of the machine. */
  readonly watchdog?: WdEnvironment;
  /** Returns the services to run beside the built-in ones. It is called before the transport is opened. */
  services?(builtIn: readonly ServiceEngine[]): readonly ServiceEngine[] | Promise<readonly ServiceEngine[]>;
  /** Without it, or without `file` in the configuration, a reload fails with CS_ERR_NOT_SUPPORTED on this node. */
  readonly reload?: ReloadPlatform;
  /** With it and `reload`, a node whose ring is authenticated from the start runs the rollout service. */
  readonly rollout?: RolloutPlatform;
  /**
   * Asks the owner of the node to stop it. It is called during a delivery, so stop the node in a later turn.
   * @param detail says why a "shutdown" is needed, unless a client has asked for it. For "killed", it names the node
   * that has asked.
   */
  stop(reason: StopReason, detail?: string): void;
  /** Starts to watch the machine, for the node's report and its membership history. */
  observeHost?(listener: HostListener): HostObserver;
  /**
   * Describes the files on disk for the node's report: how they differ from what the node runs with, and how its
   * earlier runs ended. It must not reject. It is called only if the node can reload, see `reload`.
   */
  describeFiles?(loaded: LoadedFile, keyFingerprint: number): Promise<Pick<NodeStatus, "file" | "exits">>;
  /** Reopens the log files after a rotation. */
  reopenLogFiles?(): void;
  /** Writes the flight recorder to a file. It resolves with whether that succeeded, and must not reject. */
  dumpFlightData?(): Promise<boolean>;
  /** Removes the file of a libcpg client's zero-copy buffer. */
  removeZeroCopyFile?(path: string, client: PeerCredentials): void;
  /** Finds out whether a client uses the libvotequorum of Corosync 3.2 or later. It must not reject. */
  readonly hasNewVotequorumLibrary?: (client: PeerCredentials) => Promise<boolean>;
  /** Wraps the process groups that the executive uses, so that a simulation can check what passes through them. */
  observeGroups?(groups: ProcessGroups): ProcessGroups;
}

/** The configuration that a node has loaded, and what a reload would make of another. */
export interface LoadedFile extends Pick<StoreHost, "preview"> {
  readonly running: Configuration;
  /** The keys that a reload has put into the map, but that take effect only at the next start. */
  readonly restartKeys: readonly string[];
}
