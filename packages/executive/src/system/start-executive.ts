import { clusterIdentitiesOf } from "@corosync/config/internal";
import type { ServiceStorage } from "@corosync/engine";
import { checkMissingStorage, memoryStorage } from "@corosync/engine/internal";
import { Icmap, nodeKey } from "@corosync/icmap";
import { listenStream, serviceAddress } from "@corosync/ipc";
import { defaultSocketDirectory } from "@corosync/ipc/internal";
import {
  abortable,
  CHECKED_LATER,
  checkOptions,
  expecting,
  FUNCTION,
  OBJECT,
  type OptionSchemas,
  SIGNAL,
  STRING,
} from "@corosync/support";
import { files } from "@corosync/support/system";
import { type JoinedRing, type Logger, RingError } from "@corosync/totem";
import { LOGGER, subsystemLogs, takeUnstartedRing, type UnstartedRing } from "@corosync/totem/internal";
import { type AccessPolicy, accessPolicy } from "../access-policy.ts";
import { createExecutive, type Executive, type ExecutiveOptions, type Listen } from "../executive.ts";
import { LEAVE_TIMEOUT_MS, serviceEnvironment, stopServices } from "../node/host-services.ts";
import type { ExecutiveLog } from "../rare-log.ts";
import { serviceFile } from "./service-file.ts";
import type { FileOwner } from "./service-file-names.ts";
import { StateDirectory } from "./state-directory.ts";
import { SYSTEM_CLOCKS } from "./system-platform.ts";

/** Options of `startExecutive`. */
export interface StartExecutiveOptions extends Pick<ExecutiveOptions, "services"> {
  /**
   * The node's configuration map. Services count votes according to the nodelist in this map. Defaults to a map whose
   * nodelist follows the ring's member list automatically.
   *
   * If you pass your own map, its nodelist may contain names and votes, so you must update that nodelist yourself after
   * `setMemberList`. The map's `totem.cluster_uuid`, or else its `totem.cluster_name`, becomes part of the names of the
   * services' files.
   */
  readonly map?: Icmap;
  /**
   * The ring to run the services on, as returned by `createRing` with `forExecutive: true`. The executive starts the
   * ring, and leaves the ring when the executive is closed.
   */
  readonly ring: JoinedRing;
  /**
   * The directory for the Unix sockets that clients connect to. A missing directory is created with access for this
   * user only. Defaults to the environment variable `COROSYNC_SOCKET_DIR`. If that is not set either, the executive
   * listens on the socket names of a Corosync daemon.
   */
  readonly socketDirectory?: string;
  /**
   * Decides which clients may connect. By default, a client may connect if it runs as root, with group id 0, or as the
   * same user as this process.
   */
  readonly access?: AccessPolicy;
  /** A pino logger. The executive creates a child logger for each subsystem. By default, nothing is logged. */
  readonly logger?: Logger;
  /** Aborts the wait for the first synchronization. */
  readonly signal?: AbortSignal;
}

/**
 * A running executive (the host of the services) that owns its ring and its client sockets. `startExecutive` returns
 * it.
 */
export interface StartedExecutive
  extends Pick<Executive, "nodeId" | "map" | "quorum" | "onSynchronized">,
    AsyncDisposable {
  /**
   * Resolves when the ring has ended and the services are unloaded. The value is the error that ended the ring, or null
   * if there was no error.
   */
  readonly closed: Promise<RingError | null>;
  /**
   * Stops the executive: lets the services save their state in the ring's `ringIdDirectory`, unloads the services, and
   * leaves the ring.
   *
   * @throws Error if the state of a service was not saved. All steps are still completed first.
   */
  close(): Promise<void>;
}

const NO_DIRECTORY_ADVICE =
  "Give createRing a ringIdDirectory that persists across restarts, or ringIdDirectory: false for temporary data.";

const OPTIONS: OptionSchemas<StartExecutiveOptions> = {
  ring: CHECKED_LATER,
  services: expecting(
    "a list of engines, as createEngine returns them",
    (value) => Array.isArray(value) && value.every((engine) => typeof engine?.start === "function"),
  ),
  map: OBJECT,
  socketDirectory: STRING,
  access: FUNCTION,
  logger: LOGGER,
  signal: SIGNAL,
};

/**
 * Starts an executive, which runs services on a ring, and opens a Unix socket for the clients of each service. The
 * executive uses the system's clock, timers and random numbers. Resolves when the services have synchronized for the
 * first time, at which point this node may still be the only member of the ring.
 *
 * @example
 * ```ts
 * import { createCpgEngine, joinGroup } from "@corosync/cpg";
 * import { startExecutive } from "@corosync/executive";
 * import { createRing, udpu } from "@corosync/totem";
 *
 * const members = [1, 2].map((nodeId) => ({ nodeId, addresses: [`127.0.0.${nodeId}`] }));
 * const ring = await createRing({ nodeId: 1, members, transport: udpu({ port: 5405 }), forExecutive: true });
 * const executive = await startExecutive({ ring, services: [createCpgEngine()], socketDirectory: "sockets" });
 *
 * const group = await joinGroup("orders", { socketDirectory: "sockets" });
 * await group.close();
 * await executive.close();
 * ```
 *
 * @throws TypeError for an invalid option, such as a ring that was created without `forExecutive` or already has an
 *   executive; TypeError if a service has `requireQuorum`, but the ring has no `ringIdDirectory`
 * @throws ServiceLoadError, AddressInUseError, RingIdFileError, RingError, or the signal's reason. After any of these
 *   errors, the ring is closed.
 */
export async function startExecutive(options: StartExecutiveOptions): Promise<StartedExecutive> {
  checkOptions(options, OPTIONS, ["services"]);
  const { ring, services, map, signal } = options;
  const unstarted = takeUnstartedRing(ring);
  const log = subsystemLogs(options.logger);
  const owner = { nodeId: ring.nodeId, clusterIdentities: map === undefined ? [] : clusterIdentitiesOf(map) };
  const platform = {
    log,
    ...SYSTEM_CLOCKS,
    serviceStorage: storageIn(unstarted.directory, owner, log),
  };
  // A ring throws its error if nobody listens for it. During the start, this function rejects with the error instead.
  const stopHandlingErrors = ring.on("error", () => undefined);
  let executive: Executive;
  try {
    signal?.throwIfAborted();
    if (unstarted.directory === undefined) checkMissingStorage(services, NO_DIRECTORY_ADVICE);
    // Without a listener, the ring would queue its events for a reader that never comes.
    ring.on("membership", () => undefined);
    executive = createExecutive({
      totem: unstarted.groups,
      services,
      map: map ?? mapWithNodelist(unstarted),
      access: options.access ?? accessPolicy({ daemonUid: process.geteuid?.() ?? 0, unidentified: "refuse" }),
      ...serviceEnvironment(platform),
    });
  } catch (error) {
    await ring.close();
    throw error;
  }

  const ringEnded = new AbortController();
  const closed = ring.closed.then(async (error) => {
    ringEnded.abort(error ?? new RingError("CS_ERR_BAD_HANDLE", "this node has left the ring"));
    await executive.close(ringEnded.signal);
    return error;
  });
  let stopping: Promise<Error | null> | undefined;
  const close = async () => {
    stopping ??= stopServices(executive, platform);
    const notSaved = await stopping;
    await ring.leave({ timeoutMs: LEAVE_TIMEOUT_MS });
    if (notSaved !== null) throw notSaved;
  };

  try {
    await executive.serve(await socketListener(options.socketDirectory, log));
    ringEnded.signal.throwIfAborted();
    unstarted.start(() => executive.ringStalled());
    const readyOrEnded = abortable(executive.ready, ringEnded.signal);
    await abortable(readyOrEnded, signal);
  } catch (error) {
    await ring.leave({ timeoutMs: 0 });
    await closed;
    throw error;
  }
  stopHandlingErrors();
  return {
    nodeId: executive.nodeId,
    map: executive.map,
    quorum: executive.quorum,
    onSynchronized: (listener) => executive.onSynchronized(listener),
    closed,
    close,
    [Symbol.asyncDispose]: close,
  };
}

/** Returns the storage of each service by its name: files in the ring's directory, or memory if it has none. */
function storageIn(
  path: string | false | undefined,
  owner: FileOwner,
  log: ExecutiveLog,
): (service: string) => ServiceStorage {
  if (path === undefined || path === false) return memoryStorage();
  const directory = new StateDirectory(path, log);
  return (service) => serviceFile(directory, service, owner, log);
}

/** Returns a map whose nodelist follows the ring's member list, because services count their votes by it. */
function mapWithNodelist(ring: UnstartedRing): Icmap {
  const map = new Icmap();
  const idKey = (position: number) => nodeKey(position, "nodeid");
  ring.followMemberList((members) => {
    for (const [position, { nodeId }] of members.entries()) map.setNumber(idKey(position), "u32", nodeId);
    for (let position = members.length; map.has(idKey(position)); position++) map.delete(idKey(position));
  });
  return map;
}

async function socketListener(socketDirectory: string | undefined, log: ExecutiveLog): Promise<Listen> {
  const directory = socketDirectory ?? defaultSocketDirectory();
  if (directory !== undefined) await files.mkdir(directory, { recursive: true, mode: 0o700 });
  return (service, handler) =>
    listenStream({
      service,
      handler,
      address: serviceAddress(service, directory),
      log: (level, text) => log("MAIN", level, text),
    });
}
