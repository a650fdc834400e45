import type { MessageHandler, RequestHandler, ServiceEngine, ServiceHost } from "@corosync/engine";
import type { ServerConnection } from "@corosync/ipc";
import type { ConfigurationChange } from "@corosync/virtual-synchrony";
import { CMAP_SERVICE_ID } from "../protocol/message-ids.ts";
import { StatisticsMap } from "../statistics/statistics-map.ts";
import { ClientRequests, FIRST_MAP } from "./client-requests.ts";
import { ConfigVersion } from "./config-version.ts";
import { ConfigurationMap, markReadOnlyKeys } from "./configuration-map.ts";
import { MapConnection } from "./map-connection.ts";

/** Options of `createCmapEngine`, which connect the service to other parts of the node. */
export interface CmapEngineOptions {
  /** The statistics that clients see as the map `stats`. The default is an empty map. */
  readonly statistics?: StatisticsMap;
  /**
   * Called once if this node must leave the cluster, because its `config_version` is lower than that of other nodes.
   */
  readonly outdated?: (reason: string) => void;
  /**
   * Called instead of `outdated`, for a node that may still receive the newer configuration from another node. The
   * function must call `exitIfOutdated` later, which compares the versions again. Without this option, the versions are
   * compared only once.
   */
  readonly deferExit?: (exitIfOutdated: () => void) => void;
  /** The history in which each new ring is recorded. By default, no history is kept. */
  readonly history?: {
    /** Records a newly formed ring. */
    add(change: ConfigurationChange): void;
  };
  /**
   * Called after a client has set a key. Returns a promise for the success of the action that the key triggers, or null
   * if the key triggers no action. The response to the client waits for the promise, and is CS_ERR_FAILED_OPERATION if
   * the promise resolves with false. The promise must not reject.
   */
  readonly pendingAction?: (key: string) => Promise<boolean> | null;
}

/**
 * Creates the engine of the configuration map service (cmap), through which clients read, write and track the node's
 * keys and statistics (spec quorum 4).
 */
export function createCmapEngine(options: CmapEngineOptions = {}): ServiceEngine {
  const { statistics = new StatisticsMap(), outdated = () => undefined, deferExit, history } = options;
  return new CmapEngine(statistics, history, outdated, deferExit, options.pendingAction);
}

class CmapEngine implements ServiceEngine {
  readonly id = CMAP_SERVICE_ID;
  readonly name = "corosync_cmap";
  readonly description = "configuration map (cmap)";
  readonly subsystem = "CMAP";
  readonly ipcName = "cmap";
  readonly unloadPriority = 1;
  requests: readonly RequestHandler[] = [];
  messages: readonly MessageHandler[] = [];
  sync: ConfigVersion | null = null;
  readonly #connections = new Map<number, MapConnection>();
  #open: ((server: ServerConnection) => MapConnection) | null = null;
  readonly #statistics: StatisticsMap;
  readonly #history: CmapEngineOptions["history"];
  readonly #outdated: (reason: string) => void;
  readonly #deferExit: CmapEngineOptions["deferExit"];
  readonly #pendingAction: CmapEngineOptions["pendingAction"];

  constructor(
    statistics: StatisticsMap,
    history: CmapEngineOptions["history"],
    outdated: (reason: string) => void,
    deferExit: CmapEngineOptions["deferExit"],
    pendingAction: CmapEngineOptions["pendingAction"],
  ) {
    this.#statistics = statistics;
    this.#history = history;
    this.#outdated = outdated;
    this.#deferExit = deferExit;
    this.#pendingAction = pendingAction;
  }

  start(host: ServiceHost): void {
    markReadOnlyKeys(host.map);
    this.#statistics.start((ms, expired) => host.setTimer(ms, expired));
    const maps = [new ConfigurationMap(host.map), this.#statistics];
    const version = new ConfigVersion(host, this.#outdated, this.#deferExit);
    this.sync = version;
    this.requests = new ClientRequests(this.#connections, maps, host, this.#pendingAction).handlers();
    this.messages = [(nodeId, message) => version.delivered(nodeId, message)];
    this.#open = (server) => new MapConnection(server, maps[FIRST_MAP]!, () => host.random());
  }

  configurationChanged(change: ConfigurationChange): void {
    if (change.kind === "regular") this.#history?.add(change);
  }

  connectionOpened(server: ServerConnection): void {
    if (this.#open !== null) this.#connections.set(server.id, this.#open(server));
  }

  connectionClosed(server: ServerConnection): void {
    this.#connections.get(server.id)?.close();
    this.#connections.delete(server.id);
  }
}
