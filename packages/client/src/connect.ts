import { CfgClient } from "@corosync/cfg";
import { connectStream, serviceAddress } from "@corosync/ipc";
import { defaultSocketDirectory, START_THE_DAEMON } from "@corosync/ipc/internal";
import { Quorum } from "@corosync/quorum";
import type { MembershipRecord } from "@corosync/quorum/internal";
import { abortable, type ListenOptions, type ServiceClient } from "@corosync/service";
import type { EventOf, EventType } from "@corosync/service/internal";
import {
  BOOLEAN,
  checkArgument,
  checkOptions,
  expecting,
  FUNCTION,
  NUMBER,
  type OptionSchemas,
  SIGNAL,
  STRING,
  STRINGS,
} from "@corosync/support";
import { Votequorum } from "@corosync/votequorum";
import { BackOff, type ReconnectOptions } from "./back-off.ts";
import { Cmap } from "./cmap.ts";
import { type ClusterEvent, Connections, type OpenConnection } from "./connections.ts";
import { Cpg } from "./cpg.ts";
import { findExecutive, isRunning, waitForExecutive } from "./find-executive.ts";
import { Membership, type MembershipOptions } from "./membership/membership.ts";
import { readMembershipHistory } from "./membership/membership-history.ts";
import {
  type ClusterState,
  type Health,
  HealthMonitor,
  type HealthOptions,
  type ReadinessCheck,
} from "./monitoring/health.ts";
import { OptionalServices } from "./monitoring/optional-services.ts";
import { Pload } from "./pload.ts";

/** Services that every executive has: the first answer from one of them proves that it runs. */
const SERVICES = ["cpg", "cmap", "cfg", "quorum"] as const;

/** How to reach the engine. Leave everything out to connect to the daemon of this machine. */
export interface ConnectOptions {
  /**
   * Directory with the sockets of the services. Default: COROSYNC_SOCKET_DIR of the environment; without it,
   * the names that Corosync usually listens on.
   */
  readonly socketDirectory?: string;
  /** Whether `connect` waits for an executive that has no ring yet or, with `reconnect`, does not run. Default true. */
  readonly waitUntilReady?: boolean;
  /**
   * Whether to reconnect when the executive is lost. Groups are then rejoined and tracking resumes automatically. The
   * default is false, in which case groups and subscriptions end with CS_ERR_LIBRARY. If no executive runs at
   * the start, `connect` emits a process warning and waits for one, until `signal` aborts.
   */
  readonly reconnect?: boolean | ReconnectOptions;
  /** Opens the connections in another way, for example to an executive in the same process. */
  readonly open?: OpenConnection;
  /**
   * Services to try when looking for the executive; one that answers is enough. Default: those of Corosync.
   */
  readonly services?: readonly string[];
  readonly signal?: AbortSignal;
}

/** The cluster, as seen through the executive of this node. `connect` returns it. */
export interface Cluster extends AsyncDisposable {
  readonly cpg: Cpg;
  readonly cmap: Cmap;
  /** Shows the status of nodes and links; reloads the configuration, shuts down and kills nodes. */
  readonly cfg: CfgClient;
  /** Whether the node is quorate, and who the members are. */
  readonly quorum: Quorum;
  /** Shows and changes votes and expected votes, and registers a quorum device. */
  readonly votequorum: Votequorum;
  /** The load test of the ring. Use it only for tests, because it makes daemons exit. */
  readonly pload: Pload;
  /**
   * Tracks quorum, votequorum and groups together. Their events come in one order, which is the same on every
   * run.
   * @throws CsError; the signal's reason when it aborts
   */
  membership(options?: MembershipOptions): Promise<Membership>;
  /**
   * Returns the latest membership changes with their reasons, oldest first, including those of the daemon's earlier
   * runs. Returns null if the daemon keeps no history, as is the case with C Corosync.
   * @throws CsError; the signal's reason when it aborts
   */
  membershipHistory(signal?: AbortSignal): Promise<readonly MembershipRecord[] | null>;
  /**
   * Answers a liveness or readiness probe, within `timeoutMs`. It sends messages through the ring, and asks each
   * replicated state of this cluster object for a majority. Concurrent calls share one check.
   */
  health(options?: HealthOptions): Promise<Health>;
  /** Makes `health` depend on `check` too. Returns a function that removes the check. */
  addReadinessCheck(check: ReadinessCheck): () => void;
  /** False after `close`, from the loss of a connection until it is restored, and while the executive refuses all. */
  readonly connected: boolean;
  /** Longest delay between two attempts to reach a lost executive, in ms; 0 without the option `reconnect`. */
  readonly maxReconnectDelayMs: number;
  /** The options with which another thread reaches the same daemon; null if the connections are opened in another way. */
  readonly connectOptions: Pick<ConnectOptions, "socketDirectory" | "reconnect"> | null;
  /** The directory in which an embedded node keeps its files, and replicated states theirs. A daemon's cluster has none. */
  readonly stateDirectory?: string | undefined;
  /** Returns the client of a service that another package provides. It closes with the cluster. */
  service<Client>(service: ServiceClient<Client>): Client;
  /**
   * Calls `listener` when the executive is lost (`disconnected`) and, with the option `reconnect`, when all connections
   * are restored or permanently refused (`reconnected`). Returns a function that removes the listener.
   */
  on<T extends EventType<ClusterEvent>>(
    type: T,
    listener: (event: EventOf<ClusterEvent, T>) => void,
    options?: ListenOptions,
  ): () => void;
  /**
   * Has `close` wait for `hook` while the connections are still open, so that what was built on the cluster can end in
   * good order. It runs once, and its errors are ignored. Returns a function that removes the hook.
   */
  beforeClose(hook: () => Promise<void>): () => void;
  /** Closes what was opened on the cluster, leaves all groups and closes all connections. Further calls wait for the first. */
  close(): Promise<void>;
}

const OPTIONS: OptionSchemas<ConnectOptions> = {
  socketDirectory: STRING,
  waitUntilReady: BOOLEAN,
  reconnect: expecting(
    "true, false or { initialMs, maxMs }",
    (value) => typeof value === "boolean" || Object(value) === value,
  ),
  open: FUNCTION,
  services: STRINGS,
  signal: SIGNAL,
};
const SERVICE = expecting(
  'the export "service" of a service\'s module',
  (value) => typeof Object(value).createClient === "function",
);

/**
 * Connects to the executive of this node, which is the daemon unless `options` name another one.
 * @throws CsError CS_ERR_LIBRARY when none runs and `reconnect` is off (CS_ERR_NOT_EXIST when its socket directory has
 *   no socket), CS_ERR_ACCESS when this user may not connect, CS_ERR_TRY_AGAIN when it is not ready and `waitUntilReady`
 *   is false; the signal's reason when it aborts
 */
export async function connect(options: ConnectOptions = {}): Promise<Cluster> {
  checkOptions(options, OPTIONS);
  const { reconnect = false, waitUntilReady = true, signal } = options;
  const socketDirectory = options.socketDirectory ?? defaultSocketDirectory();
  const open = options.open ?? openSockets(socketDirectory);
  const serviceNames = options.services ?? SERVICES;
  const connections = new Connections({
    open,
    waitUntilReady,
    reconnect: reconnectOptions(reconnect),
  });
  const find = () => findExecutive(connections, serviceNames, signal);
  try {
    if (connections.reconnect === null || !waitUntilReady) await find();
    else await waitForExecutive(find, new BackOff(connections.reconnect), signal);
  } catch (error) {
    await abortable(connections.close(), signal);
    throw error;
  }
  const socketOptions = socketDirectory === undefined ? { reconnect } : { reconnect, socketDirectory };
  const optional = new OptionalServices((signal) => isRunning(open, serviceNames, signal));
  return createCluster(connections, optional, options.open ? null : socketOptions);
}

/** Creates the clients of all services, on connections to an executive that has answered. */
function createCluster(
  connections: Connections,
  optional: OptionalServices,
  connectOptions: Cluster["connectOptions"],
): Cluster {
  const cmap = new Cmap(connections.of("cmap"));
  const quorum = new Quorum(connections.of("quorum"));
  const votequorum = new Votequorum(connections.of("votequorum"));
  const cpg = new Cpg(connections.of("cpg"));
  let state: ClusterState = "open";
  const monitor = new HealthMonitor(
    { cpg, cmap, quorum, optional },
    { reconnects: connections.reconnect !== null, state: () => state },
  );
  const hooks = new Set<() => Promise<void>>();
  const runHooksAndClose = async () => {
    state = "closing";
    if (hooks.size > 0) await Promise.allSettled([...hooks].map(async (hook) => await hook()));
    await connections.close();
    state = "closed";
  };
  let closing: Promise<void> | undefined;
  const close = () => {
    closing ??= runHooksAndClose();
    return closing;
  };
  return {
    cpg,
    cmap,
    cfg: new CfgClient(connections.of("cfg")),
    quorum,
    votequorum,
    pload: new Pload(cmap),
    membership: (membership = {}) => Membership.open({ quorum, votequorum }, membership),
    membershipHistory: (signal) => readMembershipHistory(cmap.statistics, signal),
    health: (health) => monitor.check(health),
    addReadinessCheck: (check) => monitor.add(check),
    get connected() {
      return connections.connected;
    },
    maxReconnectDelayMs: connections.maxReconnectDelayMs,
    connectOptions,
    service: (service) => {
      checkArgument("service", service, SERVICE);
      return service.createClient(connections.of(service.ipcName));
    },
    on: (type, listener, listen) => connections.listeners.on(type, listener, listen),
    beforeClose: (hook) => {
      hooks.add(hook);
      return () => void hooks.delete(hook);
    },
    close,
    [Symbol.asyncDispose]: close,
  };
}

function reconnectOptions(reconnect: boolean | ReconnectOptions): ReconnectOptions | null {
  if (reconnect === false) return null;
  if (reconnect === true) return {};
  checkOptions(reconnect, { initialMs: NUMBER, maxMs: NUMBER });
  return reconnect;
}

function openSockets(directory: string | undefined): OpenConnection {
  return (service, signal) =>
    connectStream({
      address: serviceAddress(service, directory),
      operation: `connect to ${service}`,
      startAdvice: START_THE_DAEMON,
      ...(signal === undefined ? {} : { signal }),
    });
}
