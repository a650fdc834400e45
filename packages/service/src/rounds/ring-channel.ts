import type { ByteSpan } from "@corosync/codec";
import { Outbox, type ServiceHost, type SyncStart } from "@corosync/engine";
import type { ServiceOutline } from "../definition/definition.ts";
import type { Member } from "../protocol/caller.ts";
import {
  decodeMessage,
  encodeMessage,
  type Message,
  type ProtocolMessage,
  type SurveyMessage,
} from "../protocol/messages.ts";
import type { Calls } from "../serving/calls.ts";
import type { ServiceStatus } from "../status/service-status.ts";
import { BEFORE_FIRST_RING, RingView } from "./ring-view.ts";

interface ChannelParts {
  readonly outline: Pick<ServiceOutline, "name" | "requireQuorum">;
  readonly host: ServiceHost;
  readonly self: Member;
  readonly calls: Pick<Calls, "noteOrdered">;
  readonly status: Pick<ServiceStatus, "logRarely" | "setProblem">;
}

export interface ChannelListener {
  /** Called at the end of a synchronization, and when the ring has delivered `rejoin` or `withdrawal`. */
  membersChanged(): void;
  /** Called when a round is waiting, and may need the nodes that are not its members. */
  roundWaits(): void;
  /** Called with a survey's message, which any node that runs the service may send. */
  surveyed(nodeId: number, message: SurveyMessage): void;
  /** Called with a member's message of the last round that this node has begun. */
  deliver(sender: Member, message: Message): void;
}

/**
 * Sends and receives the ring messages of a service, and keeps the view of the ring up to date. The listener is called
 * at the same point of the total order on all nodes, so all members begin a round at the same point.
 */
export class RingChannel {
  #view = new RingView(BEFORE_FIRST_RING, []);
  readonly #outbox: Outbox;

  constructor(
    private readonly parts: ChannelParts,
    private readonly listener: ChannelListener,
  ) {
    this.#outbox = new Outbox(parts.host);
  }

  get view(): RingView {
    return this.#view;
  }

  /** True if the other nodes count this node as a member of the rounds. */
  get isMember(): boolean {
    return this.#view.members.has(this.parts.self.nodeId);
  }

  /**
   * Called at a configuration change, which ends the current ring. Later messages of the old ring may follow a gap in
   * the total order. They are not applied, so that every copy reflects a prefix of that order.
   */
  ringEnded(): void {
    this.#view.stage = "ended";
  }

  ringFormed({ ringId, members }: SyncStart): void {
    this.#view = new RingView(ringId.sequence, members);
  }

  /**
   * Multicasts this node's introduction, a short message that is all that the service sends during the ring's
   * synchronization. Returns false if the send queue is full.
   *
   * @param isAvailable false if the ring's first round must begin without this node
   */
  sendIntroduction(isAvailable: boolean): boolean {
    const { outline, self, host } = this.parts;
    const { fn, bytes } = encodeMessage(this.#view.tag, {
      type: "hello",
      name: outline.name,
      requireQuorum: outline.requireQuorum,
      incarnation: self.incarnation,
      hasStopped: !isAvailable,
    });
    return host.multicast(fn, bytes);
  }

  synchronized(): void {
    this.#view.stage = "running";
    this.#outbox.flush();
    const conflicts = [...this.#view.conflicts];
    this.parts.status.setProblem("conflict", conflicts.length > 0 ? conflicts.join(" ") : null);
    this.listener.membersChanged();
  }

  /** Multicasts a message as soon as the ring's send queue has room. */
  send(message: ProtocolMessage): void {
    const { fn, bytes } = encodeMessage(this.#view.tag, message);
    this.#outbox.post(fn, () => bytes.subarray());
  }

  receive(nodeId: number, fn: number, bytes: ByteSpan): void {
    const { outline, status } = this.parts;
    const decoded = decodeMessage(fn, bytes);
    if (decoded === null) {
      status.logRarely(`Service ${outline.name} ignored a malformed message from node ${nodeId}.`);
      return;
    }
    if (decoded.ring !== this.#view.tag.ring) return;
    const { round, message } = decoded;
    if (message.type === "hello") this.#view.noteIntroduction(nodeId, message, outline);
    else this.#deliver(nodeId, round === this.#view.tag.round, message);
  }

  #deliver(nodeId: number, isOfLastRound: boolean, message: Message): void {
    const { self, calls } = this.parts;
    const view = this.#view;
    if (message.type === "command" && nodeId === self.nodeId && isOfLastRound)
      calls.noteOrdered(message.number);
    const sender = view.peers.get(nodeId);
    if (sender === undefined || view.stage !== "running") return;
    view.position++;

    if (message.type === "rejoin") {
      view.members.set(nodeId, sender);
      this.listener.membersChanged();
      return;
    }
    if (message.type === "survey" || message.type === "surveyReply") {
      this.listener.surveyed(nodeId, message);
      return;
    }
    if (!view.members.has(nodeId)) return;
    if (message.type === "withdrawal") {
      view.noteWithdrawal(nodeId);
      this.listener.membersChanged();
    } else if (message.type === "waiting") this.listener.roundWaits();
    else if (message.type === "backlog") {
      if (message.isFull) view.congested.add(nodeId);
      else view.congested.delete(nodeId);
    } else if (isOfLastRound) this.listener.deliver(sender, message);
  }
}
