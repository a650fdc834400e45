import { reserveEvent } from "@corosync/engine/internal";
import type { ServerConnection } from "@corosync/ipc";
import {
  modelOneLength,
  modelZeroLength,
  type NodeListNotification,
  nodeListLength,
  type QuorumNotification,
  writeModelOne,
  writeModelZero,
  writeNodeList,
} from "../protocol/events.ts";
import { EVENT_ID, MODEL } from "../protocol/messages.ts";

const encoder = new TextEncoder();

/** A client of the quorum service. */
export interface QuorumClient {
  readonly server: ServerConnection;
  /** The notification model, which decides the events that the client gets. */
  model: number;
  tracking: boolean;
  /** Whether the client has asked for the reasons of membership changes. */
  wantsReasons: boolean;
}

/** The clients of the service, and the events they get. */
export class QuorumClients {
  readonly #clients = new Map<number, QuorumClient>();
  /** The tracking clients from the oldest to the newest. They are notified in reverse order. */
  readonly #trackers = new Set<QuorumClient>();

  get trackerCount(): number {
    return this.#trackers.size;
  }

  opened(server: ServerConnection): void {
    this.#clients.set(server.id, { server, model: MODEL.v0, tracking: false, wantsReasons: false });
  }

  closed(server: ServerConnection): void {
    const client = this.#clients.get(server.id);
    if (client === undefined) return;
    this.stopTracking(client);
    this.#clients.delete(server.id);
  }

  of(server: ServerConnection): QuorumClient | null {
    return this.#clients.get(server.id) ?? null;
  }

  startTracking(client: QuorumClient): void {
    client.tracking = true;
    this.#trackers.add(client);
  }

  stopTracking(client: QuorumClient): void {
    client.tracking = false;
    this.#trackers.delete(client);
  }

  notifyQuorum(quorum: QuorumNotification): void {
    for (const tracker of [...this.#trackers].reverse()) sendQuorum(tracker, quorum);
  }

  notifyNodeList(change: NodeListNotification): void {
    for (const tracker of [...this.#trackers].reverse()) sendNodeList(tracker, change);
  }
}

/** Sends one client the quorum, in the event of its model. */
export function sendQuorum({ server, model }: QuorumClient, quorum: QuorumNotification): void {
  if (model === MODEL.v0)
    writeModelZero(reserveEvent(server, EVENT_ID.notification, modelZeroLength(quorum)), quorum);
  else writeModelOne(reserveEvent(server, EVENT_ID.quorum, modelOneLength(quorum)), quorum);
}

/** Sends the members to one client, unless it uses model 0, which has no such event. */
export function sendNodeList(client: QuorumClient, change: NodeListNotification): void {
  const { server, model, wantsReasons } = client;
  if (model !== MODEL.v1) return;
  const length = nodeListLength(change);
  const reason = encoder.encode(wantsReasons && change.reason !== null ? JSON.stringify(change.reason) : "");
  const event = reserveEvent(server, EVENT_ID.nodeList, length + reason.length);
  writeNodeList(event, change);
  event.set(reason, length);
}
