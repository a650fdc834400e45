import type { ByteSpan } from "@corosync/codec";
import type { MessageHandler, RequestHandler, ServiceEngine, ServiceHost } from "@corosync/engine";
import type { PeerCredentials, ServerConnection } from "@corosync/ipc";
import { CPG_BEHAVIOUR, type CpgBehaviour } from "../cpg-behaviour.ts";
import { CPG_SERVICE_ID, REASON, RING_FN } from "../protocol/message-ids.ts";
import { procChange } from "../protocol/ring-messages.ts";
import { ClientRequests } from "./client-requests.ts";
import { decodeOrWarn } from "./decode-or-warn.ts";
import { Departures } from "./departures.ts";
import { GroupMembership } from "./membership.ts";
import { Multicast } from "./multicast.ts";
import { Synchronization } from "./synchronization.ts";

/** Options of `createCpgEngine`. */
export interface CpgEngineOptions {
  /**
   * Selects which defects of C Corosync the engine reproduces. Defaults to `CPG_BEHAVIOUR`, which avoids all of them.
   */
  readonly behaviour?: CpgBehaviour;
  /**
   * Called to delete the file that a C client created for a zero-copy buffer. The engine refuses zero-copy requests,
   * and libcpg does not delete the file after a refusal. `path` comes from the client and must not be trusted.
   */
  readonly removeBuffer?: (path: string, client: PeerCredentials) => void;
}

/** The sizes of the engine's tables, for checking that no entries leak. */
export interface CpgSizes {
  readonly connections: number;
  /** The number of group members on all nodes. A process is counted once for each group that it is in. */
  readonly processes: number;
  readonly groups: number;
  /**
   * The number of group members that nodes have announced in the current synchronization, and that are applied when the
   * synchronization ends.
   */
  readonly joinlist: number;
  /** The number of local processes that have died, and whose leave messages have not been delivered yet. */
  readonly departures: number;
}

/**
 * The engine of the closed process group (CPG) service. `sizes` reports the sizes of the engine's tables, so that
 * simulations can check for leaks.
 */
export interface CpgServiceEngine extends ServiceEngine {
  readonly sizes: CpgSizes;
}

/**
 * Creates the engine of the closed process group (CPG) service, to be passed to an executive in `services`. The service
 * lets processes join named groups, whose members see messages and membership changes in the same order.
 *
 * The messages and rules are specified in docs/protocol/services-cpg-sam.md, sections 3 to 8.
 */
export function createCpgEngine(options: CpgEngineOptions = {}): CpgServiceEngine {
  return new CpgEngine(options);
}

class CpgEngine implements CpgServiceEngine {
  readonly id = CPG_SERVICE_ID;
  readonly name = "corosync_cpg";
  readonly description = "closed process groups (cpg)";
  readonly subsystem = "CPG";
  readonly ipcName = "cpg";
  readonly unloadPriority = 1;
  requests: readonly RequestHandler[] = [];
  messages: readonly MessageHandler[] = [];
  sync: Synchronization | null = null;
  /** Null until the engine has started. */
  #running: { readonly membership: GroupMembership; readonly departures: Departures } | null = null;

  readonly behaviour: CpgBehaviour;

  constructor(readonly options: CpgEngineOptions) {
    this.behaviour = options.behaviour ?? CPG_BEHAVIOUR;
  }

  get sizes(): CpgSizes {
    return {
      connections: this.#running?.membership.connections.size ?? 0,
      processes: this.#running?.membership.processes.size ?? 0,
      groups: this.#running?.membership.groups.size ?? 0,
      joinlist: this.sync?.joinlistLength ?? 0,
      departures: this.#running?.departures.length ?? 0,
    };
  }

  start(host: ServiceHost): void {
    const membership = new GroupMembership(host, this.behaviour);
    const departures = new Departures(membership);
    const multicast = new Multicast(membership);
    const synchronization = new Synchronization(membership);
    this.#running = { membership, departures };
    this.sync = synchronization;
    this.requests = new ClientRequests(
      membership,
      departures,
      multicast,
      this.options.removeBuffer,
    ).handlers();
    const messages: MessageHandler[] = [];
    messages[RING_FN.procJoin] = (nodeId, message) => procJoinDelivered(membership, nodeId, message);
    messages[RING_FN.procLeave] = (nodeId, message) =>
      procLeaveDelivered(membership, departures, synchronization, nodeId, message);
    messages[RING_FN.joinlist] = (nodeId, message) => synchronization.joinlistDelivered(nodeId, message);
    messages[RING_FN.mcast] = (nodeId, message) => multicast.delivered(nodeId, message);
    messages[RING_FN.downlistOld] = (nodeId) =>
      host.logRarely("warning", "old downlist", `Ignoring a downlist in the old format from node ${nodeId}`);
    messages[RING_FN.downlist] = (nodeId, message) => synchronization.downlistDelivered(nodeId, message);
    messages[RING_FN.partialMcast] = (nodeId, message) => multicast.partialDelivered(nodeId, message);
    this.messages = messages;
  }

  /**
   * Sends the pending leaves, except during a synchronization. Then they are dropped: the others see this node leave
   * anyway, and C nodes would add such a process back to their lists (spec services-cpg-sam 11, D3).
   */
  stop(): void {
    this.#running?.departures.sendWaiting();
  }

  connectionOpened(server: ServerConnection): void {
    this.#running?.membership.add(server);
  }

  connectionClosed(server: ServerConnection): void {
    if (this.#running === null) return;
    const { membership, departures } = this.#running;
    const connection = membership.connections.get(server.id);
    if (connection === undefined) return;
    const { group, pid, state } = connection;
    if (group !== null && state !== "leaveStarted") {
      // C takes an empty group name to mean that the connection is in no group.
      const canLeave = this.behaviour.leaveOnlyJoinedGroup || group.name.length > 0;
      if (canLeave) departures.add(pid, group);
    }
    membership.forget(connection);
  }

  synchronized(): void {
    this.#running?.departures.sendWaiting();
  }
}

function procJoinDelivered(membership: GroupMembership, nodeId: number, message: ByteSpan): void {
  const change = readChange(membership, nodeId, message);
  if (change !== null) membership.processJoined(nodeId, change.pid, change.name);
}

function procLeaveDelivered(
  membership: GroupMembership,
  departures: Departures,
  synchronization: Synchronization,
  nodeId: number,
  message: ByteSpan,
): void {
  const change = readChange(membership, nodeId, message);
  if (change === null) return;
  // Check the reason, because it is passed to clients. A join's reason is never read (spec services-cpg-sam 4.1).
  if (change.reason !== REASON.leave && change.reason !== REASON.procDown) {
    const text = `A group leave message with reason ${change.reason} from node ${nodeId} is malformed`;
    membership.host.logRarely("warning", `change ${nodeId}`, text);
    return;
  }
  synchronization.dropFromJoinlist(nodeId, change.pid, change.name);
  membership.processLeft(nodeId, change.pid, change.name, change.reason);
  if (nodeId === membership.host.nodeId) departures.delivered(change.pid, change.name);
}

function readChange(membership: GroupMembership, nodeId: number, message: ByteSpan) {
  return decodeOrWarn(membership.host, "change", nodeId, () => procChange.decodeSpan(message));
}
