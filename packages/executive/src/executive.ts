import type { ByteSpan } from "@corosync/codec";
import {
  type DetailedServiceStatus,
  QuorumState,
  type ServiceEngine,
  type ServiceHost,
  type ServiceStorage,
  type SyncCallbacks,
} from "@corosync/engine";
import {
  checkMissingStorage,
  isAdministrator,
  memoryStorage,
  statusOfEngines,
} from "@corosync/engine/internal";
import { Icmap } from "@corosync/icmap";
import type { ConnectionHandler, PeerCredentials, TransportServer } from "@corosync/ipc";
import { ACCEPTED, Errno } from "@corosync/ipc/internal";
import {
  abortable,
  checkOptions,
  expecting,
  FUNCTION,
  invariantViolated,
  LogLimiter,
  OBJECT,
  type OptionSchemas,
  whenAborted,
} from "@corosync/support";
import type { ConfigurationChange, ProcessGroups, TotemGroup } from "@corosync/virtual-synchrony";
import type { AccessPolicy } from "./access-policy.ts";
import { ClientFlow } from "./client-flow.ts";
import { MemberKeys } from "./map-keys.ts";
import { MessageRouter } from "./message-router.ts";
import { type ExecutiveLog, RareLog } from "./rare-log.ts";
import { type ClientObserver, ServiceEndpoint } from "./service-endpoint.ts";
import { ServiceLoadError } from "./service-load-error.ts";
import { ServiceTimers, type SetTimer } from "./service-timers.ts";
import { warnOfSlowSync } from "./slow-sync-warning.ts";
import { EMPTY_ROUND, LAST_ROUND_ID, SyncEngine } from "./sync-engine.ts";

/** The names of C's process groups for the services' messages and for their synchronization. */
const SERVICES_GROUP = "a";
const SYNC_GROUP = "sync";

/** Options of `createExecutive`. */
export interface ExecutiveOptions {
  readonly totem: ProcessGroups;
  /** The engines of the services to run, in the order in which they are started. */
  readonly services: readonly ServiceEngine[];
  readonly log: ExecutiveLog;
  /** Called with each text that a service passes to `host.warn`. By default, such texts are ignored. */
  readonly warn?: (text: string) => void;
  /** Returns 32 random bits. */
  readonly random: () => number;
  /** Returns the time of a monotonic clock, in milliseconds. */
  readonly nowMs: () => number;
  /** Starts a timer on the clock of `nowMs`. Base this function on `setTimeout`, or on a simulator's timers. */
  readonly setTimer: SetTimer;
  /** Returns the wall-clock time, in milliseconds since 1970. Defaults to `nowMs`. */
  readonly timeOfDayMs?: () => number;
  /**
   * Returns the storage in which the service with this name keeps data across restarts. With `false`, the data is kept
   * in memory, and does not survive a restart. The option is required if a service has `requireQuorum`, and otherwise
   * defaults to `false`.
   */
  readonly storage?: ((service: string) => ServiceStorage) | false;
  /** The node's configuration map, which holds the keys that the services read and write. Defaults to an empty map. */
  readonly map?: Icmap;
  /** Decides which clients may connect. By default, all clients may. */
  readonly access?: AccessPolicy;
  /** The user that may restore and force services besides root. Defaults to no other user. */
  readonly ownerUid?: number | undefined;
  /**
   * Returns a node's addresses as text for the key `runtime.members.N.ip`, such as `r(0) ip(192.0.2.1) `. By default,
   * the text is empty.
   */
  readonly interfaces?: (nodeId: number) => string;
  /** An observer that is notified when clients connect and disconnect. */
  readonly clients?: ClientObserver;
  /** Carries the services' datagrams between nodes. By default, services cannot send datagrams. */
  readonly datagrams?: {
    /** Sends a datagram to a node. Returns false if that is not possible. */
    send(nodeId: number, bytes: Uint8Array): boolean;
    /** Sets the function that handles the datagrams from other nodes. */
    onReceive(handler: (nodeId: number, bytes: Uint8Array) => void): void;
  };
}

const OPTIONS: OptionSchemas<ExecutiveOptions> = {
  totem: OBJECT,
  services: expecting("a list of engines", Array.isArray),
  log: FUNCTION,
  warn: FUNCTION,
  random: FUNCTION,
  nowMs: FUNCTION,
  setTimer: FUNCTION,
  timeOfDayMs: FUNCTION,
  storage: expecting(
    "a function, or false for temporary data",
    (value) => value === false || typeof value === "function",
  ),
  map: OBJECT,
  access: FUNCTION,
  ownerUid: expecting("a user id", Number.isInteger),
  interfaces: FUNCTION,
  clients: OBJECT,
  datagrams: OBJECT,
};

/**
 * A function that starts a server for the clients of one service. `service` is the name that clients connect to, such
 * as `cpg`, and `handler` handles their connections.
 */
export type Listen = (
  service: string,
  handler: ConnectionHandler,
) => TransportServer | Promise<TransportServer>;

/**
 * A running executive: the component that hosts services on a ring and serves their clients. `createExecutive` returns
 * it.
 */
export interface Executive {
  readonly nodeId: number;
  /** The configuration map that all services share. */
  readonly map: Icmap;
  /** The quorum state of this node, as reported by the quorum provider. */
  readonly quorum: QuorumState;
  /**
   * True while the services are not synchronized with the other nodes. That is the case from the start until the first
   * synchronization ends, and again from each membership change until the following synchronization ends.
   */
  readonly synchronizing: boolean;
  /**
   * The send queue to specify when you multicast to a group of the same ring other than the executive's own groups. The
   * value is `normal` from this node's last barrier message of a synchronization until that synchronization ends, and
   * `current` at all other times.
   */
  readonly serviceQueue: "current" | "normal";
  /**
   * Starts accepting clients through an additional transport. Calls `listen` once for each service that clients can
   * connect to.
   */
  serve(listen: Listen): Promise<void>;
  /** Returns the status of each service whose engine has the method `status`, sorted by name. */
  serviceStatus(): DetailedServiceStatus[];
  /** Calls `listener` after each completed synchronization. Returns a function that removes the listener. */
  onSynchronized(listener: (ring: ConfigurationChange) => void): () => void;
  /**
   * Tells the executive that the ring is stalled, and that the other nodes may continue without this node. The node is
   * then inquorate until it is in a new ring. Clients may connect to find out why, even if the node has never been in a
   * ring.
   */
  ringStalled(): void;
  /** Resolves when the services have synchronized for the first time. From then on, clients may connect. */
  readonly ready: Promise<void>;
  /**
   * Lets the services save their state before a clean stop. Stops waiting for the services when `signal` aborts.
   * Resolves with null on success, or with an error that names the services whose state was not saved.
   */
  prepareClose(signal?: AbortSignal): Promise<Error | null>;
  /**
   * Unloads all services, which disconnects their clients. Resolves when the other nodes are certain to learn that
   * these clients have left, or when `signal` aborts. The caller should leave the ring only after that.
   */
  close(signal?: AbortSignal): Promise<void>;
}

/**
 * Creates an executive, which runs services on a ring. The executive routes the services' messages, synchronizes the
 * services after each membership change, and serves their clients.
 *
 * The caller supplies the clock, the timers and the client transports. `startExecutive` uses those of the system, and
 * is simpler for most programs.
 *
 * @throws ServiceLoadError if a service refuses to start
 */
export function createExecutive(options: ExecutiveOptions): Executive {
  checkOptions(options, OPTIONS, ["totem", "services", "log", "random", "nowMs", "setTimer"]);
  if (options.storage === undefined)
    checkMissingStorage(options.services, "Pass the option storage, or storage: false for temporary data.");
  return new RunningExecutive(options);
}

class RunningExecutive implements Executive {
  readonly ready: Promise<void>;
  readonly map: Icmap;
  readonly quorum = new QuorumState();
  readonly #timers = new Map<ServiceEngine, ServiceTimers>();
  readonly #options: ExecutiveOptions;
  readonly #rareLog: RareLog;
  readonly #refusalLimiter = new LogLimiter({ backsOff: true });
  readonly #members: MemberKeys;
  readonly #router: MessageRouter;
  readonly #sync: SyncEngine;
  readonly #flow: ClientFlow;
  /** The loaded engines, sorted by id. */
  readonly #engines: ServiceEngine[] = [];
  readonly #endpoints: ServiceEndpoint[] = [];
  readonly #listeners = new Set<(ring: ConfigurationChange) => void>();
  #synchronizing = true;
  #cancelSyncWarning: (() => void) | null = null;
  /** Whether clients may connect. That begins with the first synchronization, or when the ring stalls before it. */
  #admitting = false;
  /** The latest regular configuration. */
  #ring: ConfigurationChange | null = null;
  readonly #whenReady = Promise.withResolvers<void>();
  #closed: Promise<void> | null = null;

  constructor(options: ExecutiveOptions) {
    this.#options = options;
    this.map = options.map ?? new Icmap();
    const { totem, log, nowMs } = options;
    this.#rareLog = new RareLog(log, nowMs);
    this.#members = new MemberKeys(this.map, options.interfaces ?? (() => ""));
    this.#flow = new ClientFlow(totem, this.#endpoints, () => this.#synchronizing);
    this.ready = this.#whenReady.promise;
    const services: TotemGroup = totem.join(SERVICES_GROUP, {
      deliver: (nodeId, message) => this.#router.deliver(nodeId, message),
      configurationChanged: (change) => this.#configurationChanged(change),
      ringProposed: (proposal) => {
        if (this.#closed === null) for (const engine of this.#engines) engine.ringProposed?.(proposal);
      },
    });
    // The services are added below, because they have their callbacks only once they have started.
    const callbacks = new Map<number, SyncCallbacks>([[LAST_ROUND_ID, EMPTY_ROUND]]);
    const group = totem.join(SYNC_GROUP, {
      deliver: (nodeId, message) => this.#sync.deliver(nodeId, message),
    });
    this.#sync = new SyncEngine(
      {
        multicast: (message: ByteSpan) => group.multicast(message),
        afterToken: (work) => totem.afterToken(work),
        completed: () => this.#synchronized(),
        malformed: (nodeId, reason) =>
          this.#rareLog.write(
            "SYNC",
            "warning",
            `node ${nodeId}`,
            `Malformed message from node ${nodeId}: ${reason}`,
          ),
      },
      callbacks,
    );
    this.#router = new MessageRouter(totem, this.#rareLog, this.map, {
      multicast: (header, payload) => services.multicast(header, payload, this.serviceQueue),
    });
    try {
      for (const engine of options.services) this.#start(engine);
    } catch (error) {
      // The services that have started are stopped here, because the caller gets no executive to close.
      for (const engine of this.#engines) engine.stop?.();
      for (const timers of this.#timers.values()) timers.cancelAll();
      throw error;
    }
    this.#engines.sort((a, b) => a.id - b.id);
    for (const { id, sync } of this.#engines) if (sync !== null) callbacks.set(id, sync);
    // The first byte of a datagram is the id of its service.
    options.datagrams?.onReceive((nodeId, bytes) =>
      this.#engines.find(({ id }) => id === bytes[0])?.datagram?.(nodeId, bytes.subarray(1)),
    );
    totem.onQueueLevel(() => this.#flow.update());
    this.#flow.update();
  }

  get nodeId(): number {
    return this.#options.totem.nodeId;
  }

  get synchronizing(): boolean {
    return this.#synchronizing;
  }

  get serviceQueue(): "current" | "normal" {
    return this.#sync.serviceQueue;
  }

  async serve(listen: Listen): Promise<void> {
    for (const endpoint of this.#endpoints) {
      const server = await listen(endpoint.name, endpoint);
      if (this.#closed !== null) await server.close();
      else endpoint.attach(server);
    }
  }

  serviceStatus(): DetailedServiceStatus[] {
    return statusOfEngines(this.#engines);
  }

  onSynchronized(listener: (ring: ConfigurationChange) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  ringStalled(): void {
    this.#admitting = true;
    this.quorum.suspend();
  }

  async prepareClose(signal?: AbortSignal): Promise<Error | null> {
    if (this.#closed !== null) return null;
    const failures: string[] = [];
    const prepare = async (engine: ServiceEngine) => {
      try {
        if (engine.prepareStop) await abortable(engine.prepareStop(), signal);
      } catch (error) {
        if (engine.isDurable) return;
        const cause = signal?.aborted ? "the node could not wait any longer" : (error as Error).message;
        failures.push(`The state of the service ${engine.name} was not saved on this node: ${cause}`);
      }
    };
    await Promise.all(this.#engines.map(prepare));
    return failures.length === 0 ? null : new Error(failures.join("; "));
  }

  close(signal?: AbortSignal): Promise<void> {
    this.#cancelSyncWarning?.();
    this.#closed ??= this.#unload(signal);
    return this.#closed;
  }

  #start(engine: ServiceEngine): void {
    try {
      this.#router.add(engine, () => engine.start(this.#hostOf(engine)));
    } catch (error) {
      throw new ServiceLoadError(engine.name, error);
    }
    this.#engines.push(engine);
    this.#options.log("SERV", "notice", `Service started: ${engine.description} [${engine.id}]`);
    if (engine.ipcName === null) return;
    const endpoint = new ServiceEndpoint(engine.ipcName, engine, {
      isRingBusy: () => this.#flow.isRingBusy,
      accept: (credentials) => this.#accept(credentials),
      requestWaits: () => this.#flow.requestWaits(),
      clients: this.#options.clients ?? null,
    });
    this.#endpoints.push(endpoint);
  }

  #hostOf(engine: ServiceEngine): ServiceHost {
    const { totem, log, random, nowMs, setTimer, timeOfDayMs = nowMs, storage } = this.#options;
    const timers = new ServiceTimers(setTimer);
    this.#timers.set(engine, timers);
    const { subsystem } = engine;
    const isSynchronizing = () => this.#synchronizing;
    return {
      nodeId: totem.nodeId,
      get synchronizing() {
        return isSynchronizing();
      },
      maxMessageBytes: totem.maxMessageBytes,
      multicast: (fn, header, payload) => this.#router.multicast(engine.id, fn, header, payload),
      sendDatagram: (nodeId, bytes) =>
        this.#options.datagrams?.send(nodeId, Uint8Array.of(engine.id, ...bytes)) ?? false,
      afterToken: (work) => totem.afterToken(work),
      whenSafe: (done) => totem.whenSafe(done),
      storage: (storage || memoryStorage())(engine.name),
      timeOfDayMs,
      load: (below) => this.#start(below),
      serviceStatus: () => this.serviceStatus(),
      isAdministrator: (credentials) => isAdministrator(credentials, this.#options.ownerUid),
      map: this.map,
      quorum: this.quorum,
      nowMs,
      setTimer: (ms, expired) => timers.set(ms, expired),
      random,
      log: (level, text) => log(subsystem, level, text),
      warn: (text) => this.#options.warn?.(text),
      logRarely: (level, subject, text) => this.#rareLog.write(subsystem, level, subject, text),
    };
  }

  /** Returns `ACCEPTED` if a client may connect, or a negative errno (spec ipc 3.4). */
  #accept(credentials: PeerCredentials | null): number {
    if (!this.#admitting) return -Errno.EAGAIN;
    const isAllowed = this.#options.access?.(credentials) ?? true;
    if (isAllowed) return ACCEPTED;
    const who =
      credentials === null ? "an unidentified peer" : `uid ${credentials.uid}, gid ${credentials.gid}`;
    const why =
      credentials === null
        ? "its uid and gid could not be determined"
        : "no uidgid section admits this client";
    const line = this.#refusalLimiter.admit(
      who,
      `Refused a connection from ${who}, because ${why}`,
      this.#options.nowMs(),
    );
    if (line !== null) this.#options.log("MAIN", "error", line);
    return -Errno.EACCES;
  }

  /** Notifies the services and the map of a new configuration, in the order of spec services-cpg-sam 1.6. */
  #configurationChanged(change: ConfigurationChange): void {
    this.#synchronizing = true;
    this.#flow.update();
    this.#members.configurationChanged(change);
    for (const engine of this.#engines) engine.configurationChanged?.(change);
    this.#cancelSyncWarning?.();
    if (change.kind === "transitional") {
      this.#sync.transitionalConfiguration(change.members);
      return;
    }
    this.#ring = change;
    if (this.#closed === null)
      this.#cancelSyncWarning = warnOfSlowSync(this.#sync, this.#engines, this.#options);
    this.#sync.regularConfiguration(change.members, change.ringId);
  }

  #synchronized(): void {
    const { log, totem } = this.#options;
    log("MAIN", "notice", "Completed service synchronization, ready to provide service.");
    this.#cancelSyncWarning?.();
    this.#synchronizing = false;
    this.#admitting = true;
    totem.acknowledgeTransition();
    for (const engine of this.#engines) engine.synchronized?.();
    this.#flow.update();
    this.#flow.offerAgain();
    this.#whenReady.resolve();
    const ring = this.#ring ?? invariantViolated("the services have synchronized without a ring");
    for (const listener of this.#listeners) listener(ring);
  }

  async #unload(signal: AbortSignal | undefined): Promise<void> {
    const order = [...this.#engines].sort((a, b) => b.unloadPriority - a.unloadPriority || a.id - b.id);
    const closing: Promise<unknown>[] = [];
    for (const engine of order) {
      const endpoint = this.#endpoints.find((candidate) => candidate.engine === engine);
      if (endpoint !== undefined) closing.push(endpoint.close());
      engine.stop?.();
      this.#timers.get(engine)?.cancelAll();
      this.#options.log("SERV", "notice", `Service stopped: ${engine.description}`);
    }
    const aborted = new Promise<void>((resolve) => whenAborted(signal, resolve));
    await Promise.race([this.#router.returned(), aborted]);
    for (const engine of order) this.#router.remove(engine);
    await Promise.race([Promise.all(closing), aborted]);
  }
}
