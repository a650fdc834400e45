/**
 * Sends the events about extra information (spec services-quorum-cmap-cfg 3.15), but only to clients that know them.
 *
 * The libvotequorum of Corosync 3.1 fails on an unknown event, and corosync-qdevice then exits. A node with Corosync 3.2
 * may publish information at any time, so sending the event to every tracker could cost this node its device's vote.
 * The two libraries send the same bytes when they connect and track. A client is therefore known to understand the
 * event only if it has made a request about extra information, or if the platform finds that its library is new enough.
 * The platform is asked when the first event is due, so a cluster without extra information never asks.
 */

import { responseHeader } from "@corosync/engine";
import { reserveEvent } from "@corosync/engine/internal";
import type { PeerCredentials, ServerConnection } from "@corosync/ipc";
import { extraInformationEvent } from "../protocol/extra-information.ts";
import { EVENT_ID } from "../protocol/message-ids.ts";

/** Finds out whether a client's process uses the libvotequorum of Corosync 3.2 or later. It must not reject. */
type LibraryCheck = (client: PeerCredentials) => Promise<boolean>;

/** The latest event of each node that waits for the result of a `LibraryCheck`, by node id. */
type HeldEvents = Map<number, Uint8Array>;

export class ExtraInformationEvents {
  /** Whether each client knows the event, or the events that are held until that is known. */
  readonly #clients = new WeakMap<ServerConnection, boolean | HeldEvents>();

  constructor(readonly hasNewLibrary: LibraryCheck | undefined) {}

  /** Records that a client has made a request about extra information. */
  requestedBy(server: ServerConnection): void {
    this.#decide(server, true);
  }

  /** Sends, holds or drops the event about a node, depending on what is known about the client. */
  send(server: ServerConnection, context: Uint8Array, nodeId: number, information: Uint8Array): void {
    const client = this.#clients.get(server) ?? this.#check(server);
    if (client === false) return;
    const event = extraInformationEvent.encode({ context, nodeId, information });
    if (client === true) write(server, event);
    else client.set(nodeId, event);
  }

  #check(server: ServerConnection): false | HeldEvents {
    if (server.credentials === null || this.hasNewLibrary === undefined) return false;
    const held: HeldEvents = new Map();
    this.#clients.set(server, held);
    void this.hasNewLibrary(server.credentials).then((isNew) => {
      if (this.#clients.get(server) === held) this.#decide(server, isNew);
    });
    return held;
  }

  #decide(server: ServerConnection, knowsEvent: boolean): void {
    const held = this.#clients.get(server);
    this.#clients.set(server, knowsEvent);
    if (!knowsEvent || !(held instanceof Map)) return;
    for (const event of held.values()) if (server.open) write(server, event);
  }
}

function write(server: ServerConnection, event: Uint8Array): void {
  const target = reserveEvent(server, EVENT_ID.extraInformation, event.length);
  target.set(event.subarray(responseHeader.size), responseHeader.size);
}
