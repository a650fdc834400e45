import type { ServiceHost } from "@corosync/engine";
import type { ServiceOutline } from "../definition/definition.ts";
import type { LocalFiles } from "../journal/local-files.ts";
import { type Decision, decide, type Plan, type PlanRules, type Waiting } from "../plan/plan.ts";
import { type Announced, NO_QUORUM, type RoundFacts } from "../plan/round-facts.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import type { Member } from "../protocol/caller.ts";
import { type Datagram, encodeDatagram } from "../protocol/datagrams.ts";
import type { Announcement, Copy, Message } from "../protocol/messages.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import type { Calls } from "../serving/calls.ts";
import { Serving, type ServingParts } from "../serving/serving.ts";
import type { RingChannel } from "./ring-channel.ts";
import type { RingView } from "./ring-view.ts";
import { type ExchangeParts, type HeldMessage, StateExchange } from "./state-exchange.ts";
import { CurrentState } from "./transitions.ts";

interface Announcing {
  readonly name: "announcing";
  readonly heard: Map<number, Announced>;
  /** True once this node has sent its own announcement. */
  isSent: boolean;
  /** The timer runs once most members have announced, if this node has not. */
  cancelTimer?: () => void;
}

export type RoundState =
  /** The members are describing their copies to each other. */
  | Announcing
  /** The members cannot serve, for example because an absent node may have a newer state. */
  | {
      readonly name: "waiting";
      readonly facts: RoundFacts;
      readonly reason: string;
      readonly isInactive: boolean;
      readonly absent: readonly number[];
    }
  /** This node is receiving or preparing the round's state. */
  | { readonly name: "exchanging"; readonly exchange: StateExchange }
  /** This node has the round's state. The exchange continues, because the node may still be sending that state. */
  | {
      readonly name: "serving";
      readonly facts: RoundFacts;
      readonly exchange: StateExchange;
      readonly serving: Serving;
    }
  | { readonly name: "ended" };

/** What a round uses itself, and what it passes on to its exchange and to its serving state. */
export type RoundParts = ExchangeParts &
  ServingParts & {
    readonly outline: ServiceOutline;
    readonly rules: PlanRules;
    readonly self: Member;
    readonly host: Pick<ServiceHost, "nowMs" | "setTimer" | "sendDatagram">;
    readonly channel: Pick<RingChannel, "send">;
    readonly tasks: Pick<TaskQueue, "run" | "commandTimeoutMs">;
    readonly files: Pick<LocalFiles, "announced" | "recordSaved">;
    readonly calls: Pick<Calls, "abandonOrdered">;
  };

export interface RoundListener {
  /** Called when the round has entered `waiting`, `exchanging` or `serving`. */
  changed(): void;
  /** Returns the members' decision as this node must carry it out. The listener may end the round instead. */
  decided(decision: Decision): Decision;
  /** Called when the entry that starts the round is committed. */
  established(serving: Serving): void;
  /** Called when the other members have waited too long for this node's announcement. */
  late(): void;
  /** Called when this node cannot take part in the round. */
  failed(reason: string): void;
}

/**
 * A period in which a fixed set of members agrees on a state, and then serves it.
 *
 * A service cannot simply apply commands as they arrive, because nodes join without a state, processes die, and
 * partitions reconnect. So its life is divided into rounds. In a round the members announce their copies, decide on a
 * state (plan.ts), transfer that state (state-exchange.ts), and serve (serving.ts).
 *
 * Each new ring begins a round. Another round begins when a node withdraws or rejoins, or when a condition such as
 * quorum or the nodelist changes. A round never starts again: it ends, and a new `Round` takes its place.
 */
export class Round {
  readonly context: RoundContext;
  readonly #announcing: Announcing = { name: "announcing", heard: new Map(), isSent: false };
  readonly #state = new CurrentState<"round", RoundState>("round", this.#announcing);

  /** @param view the ring, in which `beginRound` has just been called */
  constructor(
    private readonly view: RingView,
    private readonly parts: RoundParts,
    private readonly listener: RoundListener,
  ) {
    this.context = {
      tag: view.tag,
      self: parts.self,
      members: new Map([...view.members].sort(([a], [b]) => a - b)),
      beganAtMs: parts.host.nowMs(),
      send: (message) => {
        if (this.state.name !== "ended") parts.channel.send(message);
      },
    };
  }

  get state(): RoundState {
    return this.#state.value;
  }

  /**
   * Sends this node's announcement. `describe` is called only after all pending entries have been applied, so that the
   * announced copy has every entry that this node may still report as stored.
   */
  announce(describe: () => Announcement): void {
    this.parts.tasks.run({ type: "reset" }, () => {
      this.#announcing.isSent = true;
      this.context.send(describe());
    });
  }

  end(): void {
    const { state } = this;
    this.#state.enter({ name: "ended" });
    if ("exchange" in state) state.exchange.end();
    if (state.name === "serving") state.serving.end();
  }

  deliver(sender: Member, message: Message): void {
    const { state } = this;
    if ("exchange" in state) {
      if (message.type === "piece") state.exchange.receivePiece(sender.nodeId, message);
      else if (message.type === "portion") state.exchange.receivePortion(sender, message);
      else if (message.type === "failure") state.exchange.receiveFailure(message.reason);
      else if (state.name === "serving") state.serving.deliver(sender, message);
      else state.exchange.hold(sender, message);
    } else if (state.name === "announcing" && message.type === "announcement")
      this.#hear(state, { ...message, nodeId: sender.nodeId });
  }

  receiveDatagram(nodeId: number, datagram: Datagram): void {
    const { tag, members } = this.context;
    const sender = members.get(nodeId);
    if (datagram.ring !== tag.ring || datagram.round !== tag.round || sender === undefined) return;
    if (datagram.type === "question" && datagram.incarnation === sender.incarnation)
      this.parts.host.sendDatagram(nodeId, encodeDatagram({ ...datagram, type: "answer" }));
    else if (this.state.name === "serving") this.state.serving.receiveDatagram(sender, datagram);
  }

  #hear(state: Announcing, announced: Announced): void {
    const { host, tasks } = this.parts;
    const { size } = this.context.members;
    state.heard.set(announced.nodeId, announced);
    if (state.heard.size === size) this.#decide([...state.heard.values()]);
    // A slow process would make all members wait for its whole queue, even though no single result is overdue.
    else if (2 * state.heard.size > size && !state.isSent)
      state.cancelTimer ??= host.setTimer(tasks.commandTimeoutMs, () => state.isSent || this.listener.late());
  }

  #decide(announced: Announced[]): void {
    const { rules, self, files } = this.parts;
    const view = this.view;
    files.announced(announced);
    const facts = this.#factsOf(announced);
    const decision = this.listener.decided(decide(facts, rules));
    if (this.state.name === "ended") return;
    if (decision.type === "serve") {
      view.exclusionReason = null;
      this.#exchange(facts, decision);
    } else if (decision.type === "wait") this.#wait(facts, decision);
    else {
      view.exclusionReason ??= decision.reason;
      if (decision.nodeIds.includes(self.nodeId)) this.listener.failed(decision.reason);
    }
  }

  #factsOf(announced: Announced[]): RoundFacts {
    const { sequence, round, withoutService, withOtherFormat } = this.view;
    // The epoch id includes an incarnation, because a ring sequence number can repeat after a node has lost its ring id
    // file.
    const [lowest = this.context.self] = this.context.members.values();
    return {
      outline: this.parts.outline,
      members: announced.sort((a, b) => a.nodeId - b.nodeId),
      withoutService: [...withoutService],
      withOtherFormat: [...withOtherFormat],
      epoch: { sequence, round, id: `${sequence}.${round}.${lowest.nodeId}.${lowest.incarnation}` },
    };
  }

  #wait(facts: RoundFacts, decision: Waiting): void {
    const { tasks, calls, status } = this.parts;
    const { isInactive, absent = [] } = decision;
    // Nodes that were excluded for a version conflict count as absent, but the advice to start or reconnect them would
    // not help.
    const reason = this.view.exclusionReason ?? decision.reason;
    status.log(reason === NO_QUORUM ? "info" : "warning", reason);
    this.#enter({ name: "waiting", facts, reason, isInactive, absent });
    // A node that is suspended must return at once.
    const { members, self, send } = this.context;
    if (self.nodeId === Math.min(...members.keys()) && this.view.peers.size > members.size)
      send({ type: "waiting" });
    // The calls whose tasks are already queued still get their real results if those are committed.
    tasks.run({ type: "reset" }, () => calls.abandonOrdered(reason));
  }

  #exchange(facts: RoundFacts, plan: Plan): void {
    const exchange: StateExchange = new StateExchange(this.context, plan, this.parts, {
      failed: (reason) => this.listener.failed(reason),
      completed: (copy, held) => this.#serve(facts, exchange, copy, held),
    });
    this.#enter({ name: "exchanging", exchange });
    exchange.start(facts.members);
  }

  #serve(facts: RoundFacts, exchange: StateExchange, copy: Copy, held: readonly HeldMessage[]): void {
    const serving: Serving = new Serving(this.context, copy, exchange.plan, this.parts, {
      recorded: () => this.parts.files.recordSaved(),
      established: () => this.listener.established(serving),
      isCongested: () => this.view.congested.size > 0,
    });
    this.#enter({ name: "serving", facts, exchange, serving });
    serving.start();
    for (const [sender, message] of held) if (this.state.name === "serving") serving.deliver(sender, message);
  }

  #enter(next: RoundState): void {
    this.#state.enter(next);
    this.listener.changed();
  }
}
