import { resolve } from "node:path";
import { checkSecrets } from "@corosync/crypto/internal";
import type { ServiceEngine } from "@corosync/engine";
import { checkMissingStorage, memoryStorage } from "@corosync/engine/internal";
import { CsError } from "@corosync/ipc";
import { storeDirectory, storeSettings } from "@corosync/replica/internal";
import {
  BOOLEAN,
  CHECKED_LATER,
  checkOptions,
  type OptionSchemas,
  SIGNAL,
  STRING,
  secretWarnings,
} from "@corosync/support";
import { emitWarning } from "@corosync/support/system";
import type { Logger, TotemSettings } from "@corosync/totem";
import * as v from "valibot";
import { holdDirectory } from "./directory-hold.ts";
import { connectNode, type EmbeddedCluster } from "./embedded-cluster.ts";
import { checkServices, type ServiceModule, type ServiceOption } from "./load-services.ts";
import { connectThread } from "./node-thread.ts";
import { parsePeer, parsePeers } from "./peer-list.ts";
import type { NodeOptions, NodeOverrides } from "./start-node.ts";
import { refusal } from "./state-directory.ts";
import { portWaitMs } from "./wait-for-port.ts";
import { watchLoop } from "./watch-loop.ts";

/**
 * The options of `openCluster` for one instance of an application that forms a cluster with its other instances, the
 * peers.
 */
export interface PeerOptions {
  /**
   * The host name or address of this instance, with an optional port, spelled as in `peers`. The node listens on that
   * address and UDP port.
   */
  readonly self: string;
  /**
   * The instances to contact. When a new cluster is created, these instances also become its voters, which count
   * towards a majority. After that, only `setPeers` or `corosync-peers` changes the voters.
   *
   * Each entry is a host name or an address, with an optional port that defaults to 5405: `web-0.web`, `10.0.0.1:5406`,
   * `[fd00::1]:5405`. The entry is the node's identity, so a different name for the same host counts as a different
   * node.
   */
  readonly peers: readonly string[];
  /**
   * The cluster's shared secret: at least 32 random characters, the same on all instances. `openssl rand -hex 32`
   * generates a suitable value. Packets are encrypted and authenticated with a key that is derived from the secret. The
   * secret is required unless `insecure` is set.
   *
   * To change the secret, restart the instances one at a time with `[new, old]`, and then again with only `new`. Always
   * follow this procedure if you use `services`: their files are named after a digest of the secret, and only this
   * procedure renames the files.
   */
  readonly secret?: string | readonly string[] | undefined;
  /**
   * If true, the node runs without a secret. Anyone who can reach its port can then read and change all data. Defaults
   * to false.
   */
  readonly insecure?: boolean;
  /**
   * The directory in which this instance keeps its replicated data. The directory must already exist, must persist
   * across restarts, and must not be shared with another instance.
   */
  readonly stateDirectory: string;
  /**
   * The size limit for all maps together, in bytes on disk; at least 1 MiB. The option applies only when the cluster is
   * created; after that, use `setLimit`. The volume needs a little more than twice the limit. Defaults to 1 GiB, or
   * less if the volume is too small for that.
   */
  readonly maxStoreBytes?: number;
  /**
   * The TCP port on which this instance sends its store to an instance that is catching up, if more than 1 MiB has to
   * be sent. With `false`, the data goes through the ring instead, which is slower. Defaults to the port number of
   * `self`.
   */
  readonly tcpPort?: number | false;
  /**
   * The lease duration of this program's locks, in milliseconds. A lock holder may block its event loop for about two
   * thirds of the lease without losing the lock. If a holder hangs, the next holder waits for the whole lease. Defaults
   * to 2200 with the default `settings`.
   */
  readonly leaseMs?: number;
  /**
   * The modules of your own services. Each service runs in a child process that imports the module, so the module must
   * be JavaScript.
   */
  readonly services?: readonly ServiceOption<ServiceModule>[];
  /**
   * Timeouts and other settings of the ring; see `NodeOptions.settings`. Here `netMtuBytes` defaults to 1280, and
   * the window begins with a `windowScale` of 3.
   */
  readonly settings?: TotemSettings;
  /**
   * A pino logger for the node's log messages. Each subsystem logs to a child logger, with bindings such as
   * `{ subsys: "TOTEM" }`.
   */
  readonly logger?: Logger;
  /**
   * A directory in which the node creates sockets for the command-line tools; see `NodeOptions.socketDirectory`. By
   * default the node creates no such sockets.
   */
  readonly socketDirectory?: string | undefined;
  /**
   * How long to wait for another process to release the port of `self`, in milliseconds. During a reload, for example,
   * the old worker still has the port. Defaults to 30,000 in a worker of node:cluster or of pm2's cluster mode, and to
   * 0 otherwise.
   */
  readonly waitForPortMs?: number;
  /**
   * Aborts `openCluster` while the node is starting. Without a signal, the call waits indefinitely for this host to get
   * the address of `self`.
   */
  readonly signal?: AbortSignal;
}

/**
 * The options of `openCluster` for a node whose id, member list and transport you choose yourself. `signal` aborts the
 * call while the node is starting.
 */
export interface OpenClusterOptions extends NodeOptions {
  /**
   * The shared secret with which packets are encrypted and authenticated, as in `createRing` of `@corosync/totem`: at
   * least 32 random characters, the same on all nodes. To change the secret, restart the nodes one at a time with
   * `[new, old]`, and then again with only `new`.
   *
   * The secret is required unless all addresses are loopback addresses, `insecure` is set, or the transport protects
   * its packets itself. Daemons cannot use a secret; to share their ring, give the transport an `envelope` instead.
   */
  readonly secret?: string | readonly string[] | undefined;
  /**
   * If true, the node may send clear text to other machines. Anyone who can reach its port can then read and change all
   * data. Defaults to false.
   */
  readonly insecure?: boolean;
  readonly signal?: AbortSignal;
}

/** The `ringIdDirectory` of a node whose ring ids and service states are kept in memory. It is never opened. */
const NO_DIRECTORY = "";
const INITIAL_RING_SEQUENCE = 0;
const LEASE_MIN_MS = 100;
const LEASE_MAX_MS = 9_999_999;

/** The options of a cluster of one. */
type AloneOptions = Pick<OpenClusterOptions, keyof typeof OF_ANY_NODE> & {
  readonly stateDirectory?: string | false;
};

/** The kinds of node that `openCluster` describes, each with its options. */
type NodeKind =
  | { readonly kind: "peer"; readonly options: PeerOptions }
  | { readonly kind: "alone"; readonly options: AloneOptions }
  | { readonly kind: "inThisThread"; readonly options: OpenClusterOptions };

/** `checkDirectory` refuses an empty path, and `false` where a node needs a directory. */
const STATE_DIRECTORY = v.message(v.union([STRING, v.literal(false)]), "a string");

const OF_ANY_NODE = {
  services: CHECKED_LATER,
  settings: CHECKED_LATER,
  logger: v.message(v.object({ child: v.function() }), "a pino logger"),
  socketDirectory: STRING,
  signal: SIGNAL,
};

const WITH_PEERS: OptionSchemas<PeerOptions> = {
  self: CHECKED_LATER,
  peers: CHECKED_LATER,
  secret: CHECKED_LATER,
  insecure: BOOLEAN,
  stateDirectory: STATE_DIRECTORY,
  maxStoreBytes: CHECKED_LATER,
  tcpPort: CHECKED_LATER,
  leaseMs: CHECKED_LATER,
  waitForPortMs: CHECKED_LATER,
  ...OF_ANY_NODE,
};

const ALONE: OptionSchemas<AloneOptions> = { stateDirectory: STATE_DIRECTORY, ...OF_ANY_NODE };

const WITH_MEMBERS: OptionSchemas<OpenClusterOptions> = {
  nodeId: v.number("a number"),
  members: v.message(
    v.array(v.object({ nodeId: v.number(), addresses: v.array(v.nullable(v.string())) })),
    "a list of { nodeId, addresses }",
  ),
  transport: v.function("a transport, such as udpu()"),
  ringIdDirectory: STRING,
  secret: CHECKED_LATER,
  insecure: BOOLEAN,
  ...OF_ANY_NODE,
};

/**
 * Starts a cluster node inside this program, so that no daemon is needed. Resolves when the node is a member of a ring,
 * which may not include any other node yet. Call `close` on the result to leave the cluster.
 *
 * The options select one of three kinds of node:
 *
 * - With `PeerOptions`, the node runs in its own thread, with encryption and the lock service.
 * - With no options, or only `services`, `settings`, `logger`, `socketDirectory` and `signal`, the node is a
 *   single-node cluster for development, with the lock service. This node uses no port, and keeps no data after it
 *   exits unless it is also given a `stateDirectory`. If `NODE_ENV` is `production`, a service with `requireQuorum`
 *   needs that directory, or an explicit `stateDirectory: false`.
 * - With `OpenClusterOptions`, the node shares the program's thread. If the program blocks that thread for longer than
 *   the failure timeout (0.8 s by default), the other nodes consider this node dead, and a process warning is emitted.
 * @throws TypeError or RangeError if an option is invalid; RingIdFileError if the file with the last ring id cannot be
 *   used; the transport's error if the transport cannot be opened; the signal's reason if the signal aborts
 * @example
 * ```ts
 * import { hostname } from "node:os";
 * import { openCluster } from "@corosync/embedded";
 *
 * const cluster = await openCluster({
 *   self: `${hostname()}.web`,
 *   peers: ["web-0.web", "web-1.web", "web-2.web"],
 *   secret: process.env["CLUSTER_SECRET"],
 *   stateDirectory: "/var/lib/web",
 * });
 * process.once("SIGTERM", () => cluster.close());
 * console.log(await cluster.health());
 * ```
 */
export async function openCluster(
  options:
    | PeerOptions
    | OpenClusterOptions
    | (Pick<OpenClusterOptions, "services" | "settings" | "logger" | "socketDirectory" | "signal"> & {
        readonly stateDirectory?: string | false;
      }) = {},
): Promise<EmbeddedCluster> {
  const node = classify(options);
  switch (node.kind) {
    case "peer":
      return await openPeer(node.options);
    case "alone":
      return await openAlone(node.options);
    case "inThisThread":
      return await openInThisThread(node.options);
  }
}

/** Decides which kind of node the options describe. @throws TypeError for an option that this kind does not have */
function classify(options: NodeKind["options"]): NodeKind {
  if (hasMembers(options)) {
    checkOptions(options, WITH_MEMBERS);
    return { kind: "inThisThread", options };
  }
  // These include the options of a cluster of one, so the error for a misspelled option lists those of both kinds.
  checkOptions(options, WITH_PEERS);
  return hasPeerOption(options) ? { kind: "peer", options } : { kind: "alone", options };
}

/** The argument has not been checked yet, so it may not even be an object. */
function hasMembers(options: NodeKind["options"]): options is OpenClusterOptions {
  return "members" in Object(options);
}

/** An option that is present but undefined counts, so that an unset variable never starts a separate cluster of one. */
function hasPeerOption(options: PeerOptions | AloneOptions): options is PeerOptions {
  return Object.keys(WITH_PEERS).some((name) => name in options && !(name in ALONE));
}

async function openPeer(options: PeerOptions): Promise<EmbeddedCluster> {
  const self = parsePeer(options.self, "self");
  const peers = parsePeers(options.peers);
  const secret = checkSecrets(options.secret, options.insecure);
  for (const text of secretWarnings(secret)) emitWarning(text, "ClusterWarning");
  const stateDirectory = checkDirectory(options.stateDirectory);
  const { settings = {}, socketDirectory, leaseMs, maxStoreBytes, tcpPort = self.port } = options;
  if (leaseMs !== undefined) checkLease(leaseMs);
  const storeOptions = { tcpPort, ...(maxStoreBytes !== undefined && { maxStoreBytes }) };
  const store = storeSettings(storeOptions, storeDirectory(stateDirectory));
  const services = checkServices(options.services, "own");
  const waitForPortMs = portWaitMs(options.waitForPortMs);
  return await connectThread(
    {
      self,
      peers,
      secret,
      stateDirectory,
      store,
      services,
      leaseMs,
      settings,
      socketDirectory,
      waitForPortMs,
    },
    options,
  );
}

function checkDirectory(path: string | false | undefined, option = "stateDirectory"): string {
  if (typeof path === "string" && path !== "") return resolve(path);
  const fault = path === false ? "may be false only in a cluster of one" : "is missing";
  throw new TypeError(`${option}: ${fault}. Name a directory that persists when this instance restarts.`);
}

function checkLease(leaseMs: number): void {
  if (Number.isInteger(leaseMs) && leaseMs >= LEASE_MIN_MS && leaseMs <= LEASE_MAX_MS) return;
  throw new RangeError(
    `leaseMs: must be an integer from ${LEASE_MIN_MS} to ${LEASE_MAX_MS}, but is ${leaseMs}.`,
  );
}

async function openAlone(common: AloneOptions): Promise<EmbeddedCluster> {
  const { createMemoryNetwork } = await import("@corosync/totem");
  const { service: lockService } = await import("@corosync/lock");
  const options = {
    ...common,
    nodeId: 1,
    members: [{ nodeId: 1, addresses: ["127.0.0.1"] }],
    transport: createMemoryNetwork().transport,
    ringIdDirectory: NO_DIRECTORY,
  };
  const engines = [lockService.createEngine(new Map())];
  const isOmitted = !("stateDirectory" in common);
  if (isOmitted || common.stateDirectory === false) {
    const ringIds = () => ({ load: () => INITIAL_RING_SEQUENCE, store: () => undefined });
    const platform = { ringIds, serviceStorage: memoryStorage() };
    return await openInThisThread(
      options,
      { engines, platform, ...(isOmitted && { checkEngines: checkInProduction }) },
      { isTemporary: true },
    );
  }
  const path = checkDirectory(common.stateDirectory);
  const lost = () => {
    emitWarning(
      `The cluster is closing, because its directory ${path} was emptied or removed, and another instance now uses that path.`,
      "ClusterWarning",
    );
    opening.then((cluster) => cluster.close()).catch(() => undefined);
  };
  const unlock = await holdDirectory(path, lost).catch((error) => Promise.reject(refusal(path, error)));
  if (unlock === null) throw refusal(path, new CsError("CS_ERR_BUSY", `storage ${path}`));
  const opening = openInThisThread({ ...options, ringIdDirectory: path }, { engines }, { path, unlock });
  await opening.catch(unlock);
  return await opening;
}

/** A cluster of one without a directory is meant for development, so it may forget its services, except in production. */
function checkInProduction(engines: readonly ServiceEngine[]): void {
  if (process.env["NODE_ENV"] !== "production") return;
  checkMissingStorage(
    engines,
    "NODE_ENV is production, so give openCluster a stateDirectory that persists across restarts, or stateDirectory: false for temporary data.",
  );
}

async function openInThisThread(
  options: OpenClusterOptions,
  overrides?: NodeOverrides,
  state: { readonly path?: string; readonly unlock?: () => Promise<void>; readonly isTemporary?: true } = {},
): Promise<EmbeddedCluster> {
  // Imported on demand, so that a program whose node has its own thread does not load the engine in both threads.
  const { startNode } = await import("./start-node.ts");
  const { checkMembers, protectedTransport, warnWhileAlone, wrongSecretWarner } = await import(
    "@corosync/totem/internal"
  );
  checkMembers(options.members);
  const transport = protectedTransport(
    options,
    wrongSecretWarner(() => options.members),
  );
  if (!state.isTemporary) checkDirectory(options.ringIdDirectory, "ringIdDirectory");
  const { node, leave, open } = await startNode({ ...options, transport }, overrides);
  const { signal } = options;
  const { failureTimeoutMs, tokenTimeoutMs } = node.ringConfig;
  const silenceLimitMs = failureTimeoutMs > 0 ? failureTimeoutMs : tokenTimeoutMs;
  const recordBlock = (blockedMs: number) => node.scheduleMisses.add(Date.now(), blockedMs);
  // The event loop is not watched in a cluster of one, where no other node could exclude this one.
  const unwatch = options.members.length === 1 ? undefined : watchLoop(silenceLimitMs, recordBlock);
  const stopWarning = warnWhileAlone(node.ring, (text) => emitWarning(text, "ClusterWarning"));
  const end = async () => {
    unwatch?.();
    stopWarning();
    return await leave().finally(state.unlock);
  };
  return await connectNode(
    { open, ...(signal === undefined ? {} : { signal }) },
    { end, stateDirectory: state.path, isTemporary: state.isTemporary === true },
  );
}
