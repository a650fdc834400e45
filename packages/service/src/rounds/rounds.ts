import type { QuorumState, ServiceHost } from "@corosync/engine";
import { votersOf } from "@corosync/engine/internal";
import { invariantViolated } from "@corosync/support";
import type { Decision } from "../plan/plan.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import type { Member } from "../protocol/caller.ts";
import type { Announcement, Epoch, Message } from "../protocol/messages.ts";
import type { Serving } from "../serving/serving.ts";
import type { ServiceStatus } from "../status/service-status.ts";
import { type AnnouncementParts, announcementOf, type Conditions } from "./announcement.ts";
import type { RingChannel } from "./ring-channel.ts";
import { Round, type RoundParts } from "./round.ts";

/** Limits the size of an announcement. An epoch that is forgotten can only make a round wait. */
const PLANNED_EPOCHS_MAX = 16;

export interface QuorumStatusRules {
  /** Returns the quorum status that this node announces. */
  announcedQuorum(quorum: QuorumState): boolean;
  /** Returns false if a node with this quorum status must not accept calls. */
  mayServe(quorum: QuorumState): boolean;
}

type RoundsParts = RoundParts &
  AnnouncementParts & {
    readonly rules: QuorumStatusRules;
    readonly host: Pick<ServiceHost, "quorum" | "map">;
    readonly channel: Pick<RingChannel, "view" | "isMember" | "send">;
    readonly tasks: Pick<TaskQueue, "hasMachine">;
    readonly status: Pick<ServiceStatus, "log">;
  };

/** Lets a restore put its backup in place of this node's copy; see admin/restoration.ts. */
export interface RoundOverride {
  /** Returns true if `round` must not wait for absent nodes. */
  isForcing(round: Round): boolean;
  /** Returns the fields that replace those of this node's announcement. */
  announcement(round: Round): Partial<Announcement> | null;
  /** Returns the decision as this node must carry it out. */
  decided(decision: Decision): Decision;
}

export interface RoundsListener {
  /** Returns the restore that is in progress on this node, if there is one. */
  override(): RoundOverride | null;
  /** Called when a round has begun, and whenever it enters another state except `ended`. */
  changed(round: Round): void;
  /** Called with the decision of a round, before this node carries it out. The listener may end the round. */
  decided(decision: Decision): void;
  /** Called when the entry that starts the current round is committed. */
  established(serving: Serving): void;
  /** Called when the other members have waited too long for this node's announcement. */
  late(): void;
  /** Called when this node cannot take part in the current round. */
  failed(reason: string): void;
}

/** Holds this node's current round, and replaces that round when its members or its conditions change. */
export class Rounds {
  #current: Round | null = null;
  /** The conditions with which this node has begun the current round or has requested the next one, as JSON. */
  #knownConditions = "";
  /** The epochs of the last rounds that have decided to serve. */
  #plannedEpochs: Epoch[] = [];

  constructor(
    private readonly parts: RoundsParts,
    private readonly listener: RoundsListener,
  ) {}

  /** The round that this node is in. Null between rings, and while the node does not take part. */
  get current(): Round | null {
    return this.#current;
  }

  /** Ends the current round, and begins one with the current members. */
  begin(): void {
    const { channel, tasks } = this.parts;
    const listener = this.listener;
    const { view } = channel;
    if (!channel.isMember) invariantViolated("a node begins a round of which it is not a member");
    if (view.stage !== "running") invariantViolated(`a round begins in a ring that is ${view.stage}`);
    if (!tasks.hasMachine) invariantViolated("a node without a state machine begins a round");
    view.beginRound();
    this.end();
    const round: Round = new Round(view, this.parts, {
      changed: () => listener.changed(round),
      decided: (decision) => {
        if (decision.type === "serve")
          this.#plannedEpochs = [...this.#plannedEpochs, decision.copy.epoch].slice(-PLANNED_EPOCHS_MAX);
        listener.decided(decision);
        return listener.override()?.decided(decision) ?? decision;
      },
      established: (serving) => {
        view.isForced = this.#conditionsIn(round).isForced;
        listener.established(serving);
      },
      late: () => listener.late(),
      failed: (reason) => listener.failed(reason),
    });
    this.#current = round;
    listener.changed(round);
    const conditions = this.#conditionsIn(round);
    this.#knownConditions = JSON.stringify(conditions);
    round.announce(() => ({
      ...this.describe(),
      ...conditions,
      ...listener.override()?.announcement(round),
    }));
  }

  /** Returns what this node would announce in a round that is not forced. */
  describe(): Announcement {
    return {
      ...announcementOf(this.parts, this.#plannedEpochs),
      ...this.#conditionsIn(null),
      isForced: false,
    };
  }

  end(): void {
    const round = this.#current;
    this.#current = null;
    round?.end();
  }

  deliver(sender: Member, message: Message): void {
    if (this.#current === null) return;
    if (message.type === "nextRound") this.begin();
    else this.#current.deliver(sender, message);
  }

  /** Asks all members to begin another round. Does nothing if this node is not in a round. */
  requestNext(): void {
    this.#current?.context.send({ type: "nextRound" });
  }

  /** Requests a new round if the quorum status, the nodelist or the administrator's force flag has changed. */
  checkConditions(): void {
    if (this.#current === null) return;
    const conditions = JSON.stringify(this.#conditionsIn(this.#current));
    if (conditions === this.#knownConditions) return;
    this.#knownConditions = conditions;
    this.requestNext();
  }

  /**
   * Forces a service that is waiting for absent nodes to continue without them, at an administrator's request. The
   * request holds until the ring changes or a member withdraws.
   */
  force(): void {
    const { host, channel, status } = this.parts;
    if (this.#current?.state.name !== "waiting" || !host.quorum.quorate) {
      status.log(
        "warning",
        "The administrator's request to continue is ignored, because the service is not waiting in a quorate ring.",
      );
      return;
    }
    channel.view.isForced = true;
    this.checkConditions();
  }

  #conditionsIn(round: Round | null): Conditions {
    const { host, channel, rules } = this.parts;
    const { isForced, nodeIds } = channel.view;
    return {
      isQuorate: rules.announcedQuorum(host.quorum),
      voters: votersOf(host.map, nodeIds),
      isForced: isForced || (round !== null && this.listener.override()?.isForcing(round) === true),
    };
  }
}
