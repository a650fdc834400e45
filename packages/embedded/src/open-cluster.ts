import { resolve } from "node:path";
import type { Cluster, MetricsRegistry } from "@corosync/client";
import { CsError, type MemoryTransport, memoryTransport } from "@corosync/ipc";
import { service as lockService } from "@corosync/lock";
import { abortable } from "@corosync/service";
import { createMemoryNetwork, type Logger, type TotemSettings } from "@corosync/totem";
import { connectNode } from "./connect-node.ts";
import { monitoringProperties } from "./monitoring.ts";
import { connectThread } from "./node-thread.ts";
import { parsePeer, parsePeers, requireSelf } from "./peer-list.ts";
import { checkSecret } from "./secret.ts";
import { type NodeOptions, type NodeOverrides, startNode } from "./start-node.ts";
import { portWaitMs } from "./wait-for-port.ts";
import { watchLoop } from "./watch-loop.ts";

/** The options of one instance of a service. */
export interface PeerOptions {
  /** This instance, spelled as in `peers`. The node listens on its address and UDP port. */
  readonly self: string;
  /**
   * All instances, this one included. Each is a host name or an address, with an optional UDP port (default 5405):
   * `web-0.web`, `10.0.0.1:5406`, `[fd00::1]:5405`. An entry identifies its node, so another spelling is another node.
   */
  readonly peers: readonly string[];
  /**
   * At least 32 random characters, the same for all instances; `openssl rand -hex 32` makes one. Packets are encrypted
   * and authenticated with a key that is derived from it. Undefined is refused, unless `insecure` is set.
   */
  readonly secret?: string | undefined;
  /** Runs without a secret. Anyone who can reach the port can then read and change everything. */
  readonly insecure?: boolean;
  /** An existing directory for this instance alone, which persists across restarts. Replicated states are kept in it. */
  readonly stateDirectory: string;
  /** Timeouts and other ring settings, as in `NodeOptions`. `netMtuBytes` is 1280 by default. */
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
  /** Aborts the wait for the node, which lasts until the name of `self` resolves. */
  readonly signal?: AbortSignal;
}

/** The options of a node with an id, members and a transport of your choice, and a signal that aborts the wait for it. */
export interface OpenClusterOptions extends NodeOptions {
  readonly signal?: AbortSignal;
}

/** The cluster, as seen by a node inside this program. `openCluster` returns it. */
export interface EmbeddedCluster extends Cluster {
  /** The absolute path of the option `stateDirectory`; undefined if the node was opened without that option. */
  readonly stateDirectory: string | undefined;
  /**
   * Changes the list of all instances; one call on any instance that stays is enough. Resolves when the new list alone
   * counts, which needs a majority of both lists to be running. It outlasts restarts until the option `peers` changes.
   * @param options `signal` ends the wait, but not the change
   * @throws TypeError or RangeError as for the option `peers`; CsError CS_ERR_INTERRUPT when another call replaces the
   *   list first, CS_ERR_NOT_SUPPORTED when the node was opened without `peers`, CS_ERR_LIBRARY when it has stopped; the
   *   signal's reason
   */
  setPeers(peers: readonly string[], options?: { readonly signal?: AbortSignal }): Promise<void>;
  /**
   * Adds the metrics of `corosync-exporter` to a prom-client registry. Returns a function that removes them.
   * @throws the registry's error if it has these metrics already
   */
  registerMetrics(registry: MetricsRegistry): () => void;
}

/**
 * Makes this program a node of a cluster, without a daemon. Resolves when the node is in a ring, perhaps alone. `close`
 * leaves the cluster. The argument is one of:
 *
 * - `PeerOptions`: the node runs in its own thread, with encryption and the lock service.
 * - nothing: a cluster of one for development, with the lock service. It uses no port and no file.
 * - `OpenClusterOptions`: the node shares the program's thread. When the program blocks it for longer than the failure
 *   timeout (0.8 s by default), the other nodes consider it dead, and a process warning is emitted.
 * @throws TypeError or RangeError naming an invalid option; RingIdFileError; the transport's error when it cannot be
 *   opened; the signal's reason
 */
export async function openCluster(options?: PeerOptions | OpenClusterOptions): Promise<EmbeddedCluster> {
  if (options === undefined) return await openAlone();
  return "members" in options ? embed(await openInThisThread(options)) : await openPeer(options);
}

/** Adds the members of `EmbeddedCluster` to the client of a node. */
export function embed(
  cluster: Cluster,
  stateDirectory?: string,
  setPeers: EmbeddedCluster["setPeers"] = withoutPeers,
): EmbeddedCluster {
  Object.defineProperties(cluster, monitoringProperties(cluster));
  return Object.defineProperties(cluster, {
    stateDirectory: { value: stateDirectory },
    setPeers: { value: setPeers },
  }) as EmbeddedCluster;
}

async function withoutPeers(): Promise<never> {
  const advice = "Open the cluster with the options self and peers.";
  throw new CsError("CS_ERR_NOT_SUPPORTED", "setPeers", { advice });
}

async function openPeer(options: PeerOptions): Promise<EmbeddedCluster> {
  const self = parsePeer(options.self, "self");
  const peers = parsePeers(options.peers);
  requireSelf(self, peers);
  const secret = checkSecret(options.secret, options.insecure);
  if (typeof options.stateDirectory !== "string" || options.stateDirectory === "")
    throw new TypeError(
      "stateDirectory: is missing. Name a directory that persists when this instance restarts.",
    );
  const stateDirectory = resolve(options.stateDirectory);
  const settings = options.settings ?? {};
  const { socketDirectory } = options;
  const waitForPortMs = portWaitMs(options.waitForPortMs);
  const thread = await connectThread(
    { self, peers, secret, stateDirectory, settings, socketDirectory, waitForPortMs },
    options,
  );
  return embed(thread.cluster, stateDirectory, async (texts, { signal } = {}) => {
    const next = parsePeers(texts);
    requireSelf(self, next);
    signal?.throwIfAborted();
    const replacedBy = await abortable(thread.setPeers(next), signal);
    if (replacedBy === null) return;
    const advice = `Another call has replaced the list with ${replacedBy.join(", ")}.`;
    throw new CsError("CS_ERR_INTERRUPT", "setPeers", { advice });
  });
}

async function openAlone(): Promise<EmbeddedCluster> {
  const options = {
    nodeId: 1,
    members: [{ nodeId: 1, addresses: ["127.0.0.1"] }],
    transport: createMemoryNetwork().transport,
    ringIdDirectory: "",
    services: [lockService.createEngine(new Map())],
  };
  const ringIds = () => ({ load: () => 0, store: () => undefined });
  return embed(await openInThisThread(options, { platform: { ringIds } }));
}

async function openInThisThread(options: OpenClusterOptions, overrides?: NodeOverrides): Promise<Cluster> {
  const transports = new Map<string, MemoryTransport>();
  const { node, leave } = await startNode(
    options,
    (service, handler) => {
      const transport = memoryTransport(handler, { service });
      transports.set(service, transport);
      return transport.server;
    },
    overrides,
  );
  const { signal } = options;
  const { failureTimeoutMs, tokenTimeoutMs } = node.ringConfig;
  // A node that is alone cannot be excluded.
  const unwatch =
    options.members.length === 1
      ? undefined
      : watchLoop(failureTimeoutMs || tokenTimeoutMs, (blockedMs) =>
          node.scheduleMisses.add(Date.now(), blockedMs),
        );
  const end = async () => {
    unwatch?.();
    await leave();
  };
  const open = (service: string) => transports.get(service)!.connect();
  return await connectNode({ open, ...(signal === undefined ? {} : { signal }) }, end);
}
