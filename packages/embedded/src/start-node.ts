import { randomInt } from "node:crypto";
import { createCmapEngine } from "@corosync/cmap";
import { createCpgEngine } from "@corosync/cpg";
import { createExecutive } from "@corosync/executive";
import { Icmap } from "@corosync/icmap";
import type { ConnectionHandler, TransportServer } from "@corosync/ipc";
import { createQuorumEngine } from "@corosync/quorum";
import type { LogLevel, ServiceEngine } from "@corosync/service";
import {
  type Member,
  type OpenTransport,
  openTotem,
  RingIdFile,
  type TotemConfig,
  type TotemSettings,
  totemConfig,
  USUAL_FAILURE_TIMEOUT_MS,
} from "@corosync/totem";
import { createVotequorumEngine } from "@corosync/votequorum";

/** The options of a node that runs inside a program. */
export interface NodeOptions {
  /** The id of this node, from 1 to 2^32 - 1. It must be unique in the cluster. */
  readonly nodeId: number;
  /** All nodes of the cluster, this one included. Each has one vote. */
  readonly members: readonly Member[];
  /** The transport between the nodes, such as `udpu({ port: 5405 })` of `@corosync/totem`. */
  readonly transport: OpenTransport;
  /**
   * Timeouts and other ring settings. Omitted ones have Corosync's defaults, except `failureTimeoutMs`: unless
   * `tokenTimeoutMs` is given, a node that is silent for 800 ms is excluded.
   */
  readonly settings?: TotemSettings;
  /** The directory that stores the last ring number, so that none is reused. It must persist across restarts. */
  readonly ringIdDirectory: string;
  /** Additional services, such as that of `@corosync/lock`. They must be the same on all nodes. */
  readonly services?: readonly ServiceEngine[];
  /** Receives log messages, which are worded as in Corosync. */
  readonly log?: (subsystem: string, level: LogLevel, text: string) => void;
}

/** How long `end` waits for the others to learn that this node leaves. */
const LEAVE_MS = 2000;

/** The settings of a node's ring, with the defaults of embedded nodes. */
export function ringConfig({ members, settings = {} }: NodeOptions): TotemConfig {
  // A program that sets a token timeout has chosen how long a node may be silent.
  const failureTimeoutMs = settings.tokenTimeoutMs === undefined ? USUAL_FAILURE_TIMEOUT_MS : 0;
  return totemConfig(members.length, { failureTimeoutMs, ...settings });
}

/**
 * Runs the ring and the services in this thread.
 * @param serve creates the server that the clients of a service connect to
 * @returns a function that leaves the ring
 * @throws RingIdFileError; the transport's error when it cannot be opened
 */
export async function startNode(
  options: NodeOptions,
  serve: (service: string, handler: ConnectionHandler) => TransportServer,
): Promise<() => Promise<void>> {
  const { nodeId, members, transport, services = [], log = () => undefined } = options;
  const mustGrow = services.some(({ needsGrowingRingSequence }) => needsGrowingRingSequence);
  const config = ringConfig(options);
  const ring = await openTotem({
    nodeId,
    members,
    config,
    transport,
    ringIds: new RingIdFile(options.ringIdDirectory, nodeId, mustGrow),
    log: (level, text) => log("totem", level, text),
    onFatal: (error) => {
      log("totem", "error", error.message);
      void end();
    },
  });
  const executive = createExecutive({
    totem: ring.totem.groups,
    services: [
      createCmapEngine(),
      createCpgEngine(),
      createQuorumEngine({ providers: { corosync_votequorum: () => createVotequorumEngine() } }),
      ...services,
    ],
    map: configurationMap(nodeId, members, config),
    log,
    random: () => randomInt(2 ** 32),
    nowMs: () => performance.now(),
    setTimer: (ms, expired) => {
      const timer = setTimeout(expired, ms);
      return () => clearTimeout(timer);
    },
  });
  async function end(): Promise<void> {
    await executive.close(AbortSignal.timeout(LEAVE_MS));
    await ring.leave();
  }
  try {
    await executive.serve(serve);
    ring.start();
    return end;
  } catch (error) {
    await end();
    throw error;
  }
}

/** Builds the configuration keys that the services read. */
function configurationMap(nodeId: number, members: readonly Member[], config: TotemConfig): Icmap {
  const map = new Icmap();
  map.setNumber("totem.failure_timeout", "u32", config.failureTimeoutMs);
  map.setNumber("runtime.config.totem.token", "u32", config.tokenTimeoutMs);
  map.setNumber("runtime.config.totem.consensus", "u32", config.consensusMs);
  for (const [position, member] of members.entries()) {
    map.setNumber(`nodelist.node.${position}.nodeid`, "u32", member.nodeId);
    for (const [link, address] of member.addresses.entries())
      if (address !== null) map.setString(`nodelist.node.${position}.ring${link}_addr`, address);
  }
  map.setNumber(
    "nodelist.local_node_pos",
    "u32",
    members.findIndex((member) => member.nodeId === nodeId),
  );
  map.setString("quorum.provider", "corosync_votequorum");
  return map;
}
