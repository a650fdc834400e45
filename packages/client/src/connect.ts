import { CfgClient } from "@corosync/cfg";
import { readServiceStatus } from "@corosync/cmap/internal";
import {
  abortable,
  type DetailedServiceStatus,
  type ListenOptions,
  type ServiceClient,
} from "@corosync/engine";
import type { EventOf, EventType } from "@corosync/engine/internal";
import { connectStream, serviceAddress } from "@corosync/ipc";
import { defaultSocketDirectory, START_THE_DAEMON } from "@corosync/ipc/internal";
import { Quorum } from "@corosync/quorum";
import type { MembershipRecord } from "@corosync/quorum/internal";
import {
  BOOLEAN,
  checkArgument,
  checkNestedOptions,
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

/** Options of `connect`. Without any options, `connect` connects to the daemon on this machine. */
export interface ConnectOptions {
  /**
   * The directory that contains the daemon's sockets. Defaults to the environment variable COROSYNC_SOCKET_DIR. If that
   * is not set either, the standard socket names of Corosync are used.
   */
  readonly socketDirectory?: string;
  /**
   * Whether `connect` waits for a daemon that is running but has not formed a ring yet. With the option `reconnect`,
   * `connect` then also waits for a daemon that is not running. Defaults to true.
   */
  readonly waitUntilReady?: boolean;
  /**
   * Whether to reconnect when the connection to the daemon is lost. Pass an object to set the delays between attempts.
   * Defaults to false.
   *
   * With reconnection, groups are rejoined and subscriptions resume automatically. If no daemon is running at the
   * start, `connect` emits a process warning and waits for a daemon until `signal` aborts.
   *
   * Without reconnection, groups and subscriptions end with CS_ERR_LIBRARY when the daemon is lost.
   */
  readonly reconnect?: boolean | ReconnectOptions;
  /**
   * A function that opens the connections instead of the default Unix sockets, for example to reach an executive in the
   * same process.
   */
  readonly open?: OpenConnection;
  /**
   * The names of the services that `connect` tries in order to find out whether the daemon is running. An answer from
   * one service is enough. Defaults to `cpg`, `cmap`, `cfg` and `quorum`.
   */
  readonly services?: readonly string[];
  readonly signal?: AbortSignal;
}

/**
 * A program's connection to the cluster through the local node, with a client for each service. `connect` returns it.
 */
export interface Cluster extends AsyncDisposable {
  /** The client for process groups, whose members exchange messages in one total order. */
  readonly cpg: Cpg;
  /** The client for the local node's configuration map and statistics. */
  readonly cmap: Cmap;
  /**
   * The administration client. It reads the status of nodes and links, reloads the configuration, and shuts down or
   * kills nodes.
   */
  readonly cfg: CfgClient;
  /** The quorum client, which reports whether this node is quorate and which nodes are members. */
  readonly quorum: Quorum;
  /** The votequorum client, which reads and changes votes and expected votes, and registers a quorum device. */
  readonly votequorum: Votequorum;
  /**
   * The client for the ring's load test. Use it only on test clusters, because daemons exit when the load test ends.
   */
  readonly pload: Pload;
  /**
   * Subscribes to the events of quorum, votequorum and the given process groups as a single stream. The events are
   * merged in a deterministic order, which does not depend on when each connection delivers them.
   *
   * @throws CsError if tracking cannot start, or the signal's reason if `options.signal` aborts
   */
  membership(options?: MembershipOptions): Promise<Membership>;
  /**
   * Returns the latest membership changes with their reasons, oldest first, including those of the daemon's earlier
   * runs. Returns null if the daemon keeps no history, as is the case with C Corosync.
   *
   * @throws CsError if the request fails, or the signal's reason if `signal` aborts
   */
  membershipHistory(signal?: AbortSignal): Promise<readonly MembershipRecord[] | null>;
  /**
   * Returns the status and the statistics of each service on this node that was created with `defineService`, sorted by
   * name. The call needs none of the services' code, and does not wait for the ring or for a service.
   *
   * Returns null if the daemon does not report such a status, as is the case with C Corosync.
   *
   * @throws CsError if the request fails, or the signal's reason if `signal` aborts
   */
  serviceStatus(signal?: AbortSignal): Promise<DetailedServiceStatus[] | null>;
  /**
   * Checks the health of this program's node, for a liveness or readiness probe. Resolves within `timeoutMs`.
   *
   * The check sends messages through the ring, and verifies that each replicated state that was opened on this object
   * can reach a majority. Concurrent calls share one check.
   */
  health(options?: HealthOptions): Promise<Health>;
  /**
   * Adds a custom check that `health` runs in addition to its own checks. Returns a function that removes the check.
   */
  addReadinessCheck(check: ReadinessCheck): () => void;
  /**
   * Whether this object is connected to the daemon. The value is false after `close`, from the loss of a connection
   * until it is restored, and while the daemon refuses all of this object's connections.
   */
  readonly connected: boolean;
  /**
   * The maximum delay in milliseconds between two attempts to reconnect to the daemon, or 0 without the option
   * `reconnect`.
   */
  readonly maxReconnectDelayMs: number;
  /**
   * The options that another thread can pass to `connect` to reach the same daemon. Null if the connections are opened
   * by a custom `open` function.
   */
  readonly connectOptions: Pick<ConnectOptions, "socketDirectory" | "reconnect"> | null;
  /**
   * The directory in which an embedded node and its replicated states keep their files. Undefined for a connection to a
   * daemon.
   */
  readonly stateDirectory?: string | undefined;
  /**
   * Returns a client for a service that another package provides, such as the result of `defineService`. The client's
   * connections are closed when this object is closed.
   */
  service<Client>(service: ServiceClient<Client>): Client;
  /**
   * Adds a listener for a connection event, and returns a function that removes the listener.
   *
   * - `disconnected` is emitted when the connection to the daemon is lost.
   * - `reconnected` is emitted, with the option `reconnect`, when every connection has been either restored or
   *   permanently refused.
   */
  on<T extends EventType<ClusterEvent>>(
    type: T,
    listener: (event: EventOf<ClusterEvent, T>) => void,
    options?: ListenOptions,
  ): () => void;
  /**
   * Registers a hook that `close` calls and awaits while the connections are still open, so that objects built on the
   * cluster can shut down cleanly. The hook runs once, and its errors are ignored. Returns a function that removes the
   * hook.
   */
  beforeClose(hook: () => Promise<void>): () => void;
  /**
   * Closes everything that was opened on this object, leaves all groups, and closes all connections. Further calls wait
   * for the first call to finish.
   */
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
 * Connects to the Corosync daemon on this machine, or to another executive (host of services) that `options` specify.
 *
 * @example
 * ```ts
 * import { connect } from "@corosync/client";
 *
 * const cluster = await connect();
 * console.log("quorate:", await cluster.quorum.isQuorate());
 *
 * const group = await cluster.cpg.join("orders");
 * await group.multicast(Buffer.from("order 42 is paid"));
 * for await (const event of group) {
 *   if (event.type !== "message") continue;
 *   console.log(`node ${event.nodeId}: ${Buffer.from(event.data)}`);
 *   break;
 * }
 * await cluster.close();
 * ```
 *
 * @throws CsError with one of these codes:
 * - CS_ERR_LIBRARY: no daemon is running, and `reconnect` or `waitUntilReady` is false.
 * - CS_ERR_NOT_EXIST: the socket directory contains no socket, and `reconnect` or `waitUntilReady` is false.
 * - CS_ERR_ACCESS: this user may not connect. Or the daemon uses the standard socket names, and runs as neither root,
 *   nor this user, nor the user whose id is in the environment variable COROSYNC_SERVER_UID.
 * - CS_ERR_TRY_AGAIN: the daemon is not ready yet, and `waitUntilReady` is false.
 * @throws the signal's reason if `options.signal` aborts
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
  const cmapConnector = connections.of("cmap");
  const cmap = new Cmap(cmapConnector);
  const serviceStatus = (signal?: AbortSignal) => readServiceStatus(cmapConnector, signal);
  const quorum = new Quorum(connections.of("quorum"));
  const votequorum = new Votequorum(connections.of("votequorum"));
  const cpg = new Cpg(connections.of("cpg"));
  let state: ClusterState = "open";
  const monitor = new HealthMonitor(
    { cpg, cmap, quorum, optional, serviceStatus },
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
    serviceStatus,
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
  checkNestedOptions("reconnect", reconnect, { initialMs: NUMBER, maxMs: NUMBER });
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
