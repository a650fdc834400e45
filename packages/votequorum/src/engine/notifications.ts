import { reserveEvent } from "@corosync/engine/internal";
import type { ServerConnection } from "@corosync/ipc";
import {
  EXPECTED_VOTES_EVENT_BYTES,
  nodeListEventLength,
  quorumEventLength,
  writeExpectedVotesEvent,
  writeNodeListEvent,
  writeQuorumEvent,
} from "../protocol/events.ts";
import { DEVICE_NODE_ID, EVENT_ID, NODE_FLAG } from "../protocol/message-ids.ts";
import type { ExtraInformationEvents } from "./extra-information-events.ts";
import type { VoteState } from "./vote-state.ts";

/** A client that wants events. */
export interface Tracker {
  readonly server: ServerConnection;
  /** The client's own 8 bytes, which come back in every event. */
  readonly context: Uint8Array;
}

/** Sends the events of votequorum to the clients that track them (spec services-quorum-cmap-cfg 3.11). */
export class Notifications {
  readonly #trackers = new Map<ServerConnection, Tracker>();

  constructor(
    readonly state: VoteState,
    readonly extraEvents: ExtraInformationEvents,
  ) {}

  get trackerCount(): number {
    return this.#trackers.size;
  }

  isTracking(server: ServerConnection): boolean {
    return this.#trackers.has(server);
  }

  add(tracker: Tracker): void {
    this.#trackers.set(tracker.server, tracker);
  }

  /** @returns whether the client was tracking */
  remove(server: ServerConnection): boolean {
    return this.#trackers.delete(server);
  }

  /** Returns the clients in the order in which they are notified. */
  #newestFirst(): Tracker[] {
    return [...this.#trackers.values()].reverse();
  }

  notifyQuorum(): void {
    for (const tracker of this.#newestFirst()) this.sendQuorum(tracker);
  }

  notifyNodeList(): void {
    for (const tracker of this.#newestFirst()) this.sendNodeList(tracker);
  }

  notifyExpectedVotes(): void {
    for (const { server, context } of this.#newestFirst()) {
      const event = reserveEvent(server, EVENT_ID.expectedVotes, EXPECTED_VOTES_EVENT_BYTES);
      writeExpectedVotesEvent(event, context, this.state.us.expectedVotes);
    }
  }

  notifyExtraInformation(nodeId: number, information: Uint8Array): void {
    for (const { server, context } of this.#newestFirst())
      this.extraEvents.send(server, context, nodeId, information);
  }

  /** Sends an event for each node that has extra information, including dead nodes. */
  sendExtraInformation({ server, context }: Tracker): void {
    for (const { id, extraInformation } of this.state.nodes)
      if (extraInformation.length > 0) this.extraEvents.send(server, context, id, extraInformation);
  }

  sendNodeList({ server, context }: Tracker): void {
    const event = { ringId: this.state.ringId, nodeIds: this.state.members };
    writeNodeListEvent(reserveEvent(server, EVENT_ID.nodeList, nodeListEventLength(event)), context, event);
  }

  sendQuorum({ server, context }: Tracker): void {
    const { reportedQuorate: quorate, nodes: known, us, device } = this.state;
    const nodes = Array.from(known, ({ id, state }) => ({ nodeId: id, state: state as number }));
    if (us.has(NODE_FLAG.deviceRegistered)) nodes.push({ nodeId: DEVICE_NODE_ID, state: device.state });
    const event = { quorate, nodes };
    writeQuorumEvent(reserveEvent(server, EVENT_ID.quorum, quorumEventLength(event)), context, event);
  }
}
