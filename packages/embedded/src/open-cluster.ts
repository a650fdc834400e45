import { resolve } from "node:path";
import { checkSecrets } from "@corosync/crypto/internal";
import { CsError } from "@corosync/ipc";
import { storeDirectory, storeSettings } from "@corosync/replica/internal";
import { memoryStorage } from "@corosync/service/internal";
import { BOOLEAN, CHECKED_LATER, checkOptions, type OptionSchemas, SIGNAL, STRING } from "@corosync/support";
import { lockDirectory } from "@corosync/support/system";
import type { Logger, TotemSettings } from "@corosync/totem";
import * as v from "valibot";
import { connectNode, type EmbeddedCluster } from "./embedded-cluster.ts";
import { checkServices, type ServiceModule, type ServiceOption } from "./load-services.ts";
import { connectThread } from "./node-thread.ts";
import { parsePeer, parsePeers } from "./peer-list.ts";
import type { NodeOptions, NodeOverrides } from "./start-node.ts";
import { refusal } from "./state-directory.ts";
import { portWaitMs } from "./wait-for-port.ts";
import { watchLoop } from "./watch-loop.ts";

/** The options of one instance of a service. */
export interface PeerOptions {
  /** This instance, spelled as in `peers`. The node listens on its address and UDP port. */
  readonly self: string;
  /**
   * The instances to contact, and the voters of a new cluster; afterwards only `setPeers` changes those. Each is a
   * host name or an address, with an optional port (default 5405):
   * `web-0.web`, `10.0.0.1:5406`, `[fd00::1]:5405`. An entry identifies its node, so another spelling is another node.
   */
  readonly peers: readonly string[];
  /**
   * At least 32 random characters, the same for all instances; `openssl rand -hex 32` makes one. Packets are encrypted
   * and authenticated with a key that is derived from it. Undefined is refused, unless `insecure` is set.
   * To change it, restart the instances one by one with `[new, old]`, and then again with `new` alone. The files
   * of `services` are named after a digest of the secret, and only that procedure renames them.
   */
  readonly secret?: string | readonly string[] | undefined;
  /** Runs without a secret. Anyone who can reach the port can then read and change everything. */
  readonly insecure?: boolean;
  /** An existing directory for this instance alone, which persists across restarts. Replicated states are kept in it. */
  readonly stateDirectory: string;
  /**
   * The bytes on disk that the maps of a new cluster may take, at least 1 MiB; afterwards only `setLimit` changes it. The
   * volume needs a little more than twice as much. Default: 1 GiB, or as much as the volume allows.
   */
  readonly maxStoreBytes?: number;
  /** The TCP port on which other instances fetch a store of more than 1 MB; `false` for none. Default: that of `self`. */
  readonly tcpPort?: number | false;
  /**
   * The length of the lease of this program's locks, in milliseconds. A holder may compute for about two thirds of it,
   * and the successor of one that hangs waits for all of it. Default: 2200 with the default `settings`.
   */
  readonly leaseMs?: number;
  /** Your own services. Each runs in a child process, which imports its module; that must be JavaScript. */
  readonly services?: readonly ServiceOption<ServiceModule>[];
  /** Timeouts and other ring settings, as in `NodeOptions`. By default `netMtuBytes` is 1280, and `windowScale` is 3. */
  readonly settings?: TotemSettings;
  /** A pino logger. Each subsystem logs to a child, such as `{ subsys: "TOTEM" }`. */
  readonly logger?: Logger;
  /** A directory in which the node listens for the tools, as in `NodeOptions`. Default: none. */
  readonly socketDirectory?: string | undefined;
  /**
   * How long to wait while another process has the port of `self`, as the old worker does during a reload. Default:
   * 30 s in a worker of node:cluster or pm2's cluster mode, and otherwise 0.
   */
  readonly waitForPortMs?: number;
  /** Aborts the wait for the node, which may last until this host has the address of `self`. */
  readonly signal?: AbortSignal;
}

/** The options of a node with an id, members and a transport of your choice, and a signal that aborts the wait for it. */
export interface OpenClusterOptions extends NodeOptions {
  readonly signal?: AbortSignal;
}

/** The `ringIdDirectory` of a node whose ring ids and service states are kept in memory. It is never opened. */
const NO_DIRECTORY = "";
const INITIAL_RING_SEQUENCE = 0;
const LEASE_MIN_MS = 100;
const LEASE_MAX_MS = 9_999_999;

/** The options of a cluster of one. */
type AloneOptions = Pick<OpenClusterOptions, keyof typeof OF_ANY_NODE> & { readonly stateDirectory?: string };

/** The kinds of node that `openCluster` describes, each with its options. */
type NodeKind =
  | { readonly kind: "peer"; readonly options: PeerOptions }
  | { readonly kind: "alone"; readonly options: AloneOptions }
  | { readonly kind: "inThisThread"; readonly options: OpenClusterOptions };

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
  stateDirectory: STRING,
  maxStoreBytes: CHECKED_LATER,
  tcpPort: CHECKED_LATER,
  leaseMs: CHECKED_LATER,
  waitForPortMs: CHECKED_LATER,
  ...OF_ANY_NODE,
};

const ALONE: OptionSchemas<AloneOptions> = { stateDirectory: STRING, ...OF_ANY_NODE };

const WITH_MEMBERS: OptionSchemas<OpenClusterOptions> = {
  nodeId: v.number("a number"),
  members: v.message(
    v.array(v.object({ nodeId: v.number(), addresses: v.array(v.nullable(v.string())) })),
    "a list of { nodeId, addresses }",
  ),
  transport: v.function("a transport, such as udpu()"),
  ringIdDirectory: STRING,
  ...OF_ANY_NODE,
};

/**
 * Makes this program a node of a cluster, without a daemon. Resolves when the node is in a ring, perhaps alone. `close`
 * leaves the cluster. The argument is one of:
 *
 * - `PeerOptions`: the node runs in its own thread, with encryption and the lock service.
 * - nothing, or only options that every node has (`services`, `settings`, `logger`, `socketDirectory`, `signal`): a
 *   cluster of one for development, with the lock service. It uses no port, and stores nothing unless it is also given
 *   a `stateDirectory`.
 * - `OpenClusterOptions`: the node shares the program's thread. When the program blocks it for longer than the failure
 *   timeout (0.8 s by default), the other nodes consider it dead, and a process warning is emitted.
 * @throws TypeError or RangeError naming an invalid option; RingIdFileError; the transport's error when it cannot be
 *   opened; the signal's reason
 */
export async function openCluster(
  options:
    | PeerOptions
    | OpenClusterOptions
    | (Pick<OpenClusterOptions, "services" | "settings" | "logger" | "socketDirectory" | "signal"> &
        Partial<Pick<PeerOptions, "stateDirectory">>) = {},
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

function checkDirectory(path: string | undefined): string {
  if (typeof path === "string" && path !== "") return resolve(path);
  throw new TypeError(
    "stateDirectory: is missing. Name a directory that persists when this instance restarts.",
  );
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
  if (!("stateDirectory" in common)) {
    const ringIds = () => ({ load: () => INITIAL_RING_SEQUENCE, store: () => undefined });
    return await openInThisThread(options, {
      engines,
      platform: { ringIds, serviceStorage: memoryStorage() },
    });
  }
  const path = checkDirectory(common.stateDirectory);
  const unlock = await lockDirectory(path).catch((error) => Promise.reject(refusal(path, error)));
  if (unlock === null) throw refusal(path, new CsError("CS_ERR_BUSY", `storage ${path}`));
  const opening = openInThisThread({ ...options, ringIdDirectory: path }, { engines }, { path, unlock });
  await opening.catch(unlock);
  return await opening;
}

async function openInThisThread(
  options: OpenClusterOptions,
  overrides?: NodeOverrides,
  stateDirectory?: { readonly path: string; readonly unlock: () => Promise<void> },
): Promise<EmbeddedCluster> {
  // Imported on demand, so that a program whose node has its own thread does not load the engine in both threads.
  const { startNode } = await import("./start-node.ts");
  const { warnWhileAlone } = await import("@corosync/totem/internal");
  const { node, leave, open } = await startNode(options, overrides);
  const { signal } = options;
  const { failureTimeoutMs, tokenTimeoutMs } = node.ringConfig;
  const silenceLimitMs = failureTimeoutMs > 0 ? failureTimeoutMs : tokenTimeoutMs;
  const recordBlock = (blockedMs: number) => node.scheduleMisses.add(Date.now(), blockedMs);
  // The event loop is not watched in a cluster of one, where no other node could exclude this one.
  const unwatch = options.members.length === 1 ? undefined : watchLoop(silenceLimitMs, recordBlock);
  const stopWarning = warnWhileAlone(node.ring, (text) => process.emitWarning(text, "ClusterWarning"));
  const end = async () => {
    unwatch?.();
    stopWarning();
    return await leave().finally(stateDirectory?.unlock);
  };
  return await connectNode(
    { open, ...(signal === undefined ? {} : { signal }) },
    { end, stateDirectory: stateDirectory?.path },
  );
}
