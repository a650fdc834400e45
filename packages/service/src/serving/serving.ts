import type { ServiceHost } from "@corosync/engine";
import { namesAllNodes } from "@corosync/engine/internal";
import { invariantViolated } from "@corosync/support";
import type { Caller } from "../definition/definition.ts";
import type { LocalReplica } from "../journal/local-replica.ts";
import type { Plan } from "../plan/plan.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import { callerOf, isCallerOn, type Member } from "../protocol/caller.ts";
import type { Datagram } from "../protocol/datagrams.ts";
import { type Entry, formatEntry } from "../protocol/entry.ts";
import type { CommandMessage, Copy, Message } from "../protocol/messages.ts";
import { eventBytesOf } from "../protocol/requests.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import { drawSeed } from "../protocol/seed.ts";
import type { Effects } from "../protocol/tasks.ts";
import type { ServiceStatus } from "../status/service-status.ts";
import { Agreement } from "./agreement.ts";
import { CallIntake, type IntakeParts, type IntakeRules } from "./call-intake.ts";
import type { Call, Calls, Client, SentCommand } from "./calls.ts";
import { type ClockParts, ClockWatch } from "./clock-watch.ts";
import { type Commit, type CommitParts, START_POSITION } from "./commit.ts";
import { type ConfirmationParts, Confirmations } from "./confirmations.ts";
import type { ConsumerWatch } from "./consumer-watch.ts";
import { CopyUpdater } from "./copy-updater.ts";
import { type SizeParts, SizeWatch } from "./size-watch.ts";
import type { Audience, Subscribers } from "./subscribers.ts";
import { Ticker, type TickerParts } from "./ticker.ts";

/** How long after a write the record is brought up to date, so that the record reveals a journal that has lost its end. */
const RECORD_DELAY_MS = 2000;

/** Where a command comes from. `own` is set if a client of this node is waiting for the command's answer. */
interface DeliveredCommand {
  readonly sender: Member;
  readonly number: number;
  readonly own: SentCommand | undefined;
}

export interface ServingRules extends IntakeRules {
  createCommit(round: RoundContext, plan: Plan, parts: CommitParts): Commit;
  /** True if this node may collect the commands of other nodes for a while before it runs them. */
  readonly mayDelayForeignCommands: boolean;
  /**
   * Returns true if some node may have applied a command that this node has sent in an earlier round.
   *
   * @param lastAppliedNumber the number of this node's last command in the new round's state, or null if it has none
   */
  mayBeApplied(command: SentCommand, lastAppliedNumber: number | null): boolean;
}

/** What `Serving` passes on to its components, and what it uses itself. */
export type ServingParts = CommitParts &
  ClockParts &
  ConfirmationParts &
  SizeParts &
  TickerParts &
  IntakeParts & {
    readonly rules: ServingRules;
    readonly host: Pick<ServiceHost, "setTimer" | "random">;
    readonly tasks: Pick<TaskQueue, "run">;
    readonly replica: Pick<
      LocalReplica,
      | "copy"
      | "checksums"
      | "nowMs"
      | "observeTime"
      | "store"
      | "saveRecord"
      | "releaseWithheld"
      | "journal"
      | "snapshotIfDue"
    >;
    readonly calls: Calls;
    readonly subscribers: Pick<Subscribers, "audience" | "emit" | "lose">;
    readonly consumers: Pick<ConsumerWatch, "changed">;
    readonly status: Pick<
      ServiceStatus,
      "pendingTimers" | "setMissingCommands" | "reportMistake" | "reportFailedCallback"
    >;
  };

export interface ServingListener {
  /** Called when this node has the round's state and its record on disk. */
  recorded(): void;
  /** Called when the entry that starts the round is committed. */
  established(): void;
  /** Returns true while some member's backlog is full, so that no commands may be sent. */
  isCongested(): boolean;
}

/**
 * The state of a round in which all members have the same state. call-intake.ts multicasts the commands of local
 * clients, and this class applies all members' commands in the ring's total order.
 *
 * A node applies each entry when the entry is delivered, and then stores it. The entry's answer and events wait until
 * the entry is committed (commit.ts). If the round ends first, the node must not reveal them, because the service may
 * continue from a copy that lacks the entry. So they are withheld until a later round continues from this state.
 *
 * Example: node 1 receives its own command, and is cut off before it learns whether nodes 2 and 3 have the command.
 * Node 1 applies the command and withholds the answer. If nodes 2 and 3 never received the command and continue without
 * it, node 1 later takes their state and discards the answer.
 */
export class Serving {
  /** True once the entry that starts the round is committed. Only then does this node accept calls. */
  isEstablished = false;
  readonly commit: Commit;
  readonly #agreement: Agreement;
  readonly #size: SizeWatch;
  readonly #ticker: Ticker;
  readonly clocks: ClockWatch;
  readonly confirmations: Confirmations;
  readonly intake: CallIntake;
  readonly #updater: CopyUpdater;
  /** The number of entries that have been delivered in this round. */
  #delivered = 0;
  #hasEnded = false;
  #cancelRecordTimer: (() => void) | null = null;

  /**
   * @param copy the description of this node's copy, shared with the replica. This class updates it as entries are
   *   applied.
   */
  constructor(
    readonly round: RoundContext,
    readonly copy: Copy,
    readonly plan: Plan,
    private readonly parts: ServingParts,
    private readonly listener: ServingListener,
  ) {
    this.commit = parts.rules.createCommit(round, plan, parts);
    this.#agreement = new Agreement(round, copy, parts.replica.checksums, (nodeId, position) =>
      this.#noteStored(nodeId, position),
    );
    this.#size = new SizeWatch(parts);
    this.#ticker = new Ticker(round, parts);
    this.clocks = new ClockWatch(round, plan, parts);
    this.confirmations = new Confirmations(round, parts, this.commit);
    this.intake = new CallIntake(round, parts, this, {
      isCongested: () => listener.isCongested(),
      uncommitted: () => this.#delivered - this.commit.committed,
      answer: (position, effects, call) => this.#output(position, effects, call, []),
    });
    this.#updater = new CopyUpdater(copy, round, plan);
  }

  start(): void {
    const { epoch, release } = this.copy;
    const view = {
      epochId: epoch.id,
      members: [...this.round.members.values()],
      operations: release.operations,
    };
    const { culprits, heldCommands, nowMs, seed } = this.plan;
    this.#apply({ type: "start", view, culprits, heldCommands, nowMs, seed });
  }

  end(): void {
    this.#hasEnded = true;
    this.commit.end();
    this.#size.end();
    this.#cancelRecordTimer?.();
    this.#ticker.end();
    this.clocks.end();
    this.confirmations.end();
    this.intake.end();
  }

  clientLeft({ connection }: Client): void {
    this.#sendCallerLeft(callerOf(this.round.self, connection.id));
  }

  deliver(sender: Member, message: Message): void {
    switch (message.type) {
      case "command":
        this.#applyCommand(sender, message);
        break;
      case "callerLeft":
      case "tick":
        this.#apply(message);
        break;
      case "clock": {
        const offsetMs = this.clocks.deliver(sender.nodeId, message);
        if (offsetMs !== null)
          this.#apply({ type: "tick", nowMs: message.nowMs, seed: message.seed, offsetMs });
        break;
      }
      case "stored":
        this.#agreement.receive(sender.nodeId, message);
        break;
      case "confirm":
        if (sender.nodeId === this.round.self.nodeId) this.confirmations.delivered(message.number);
        break;
    }
  }

  receiveDatagram(sender: Member, { type, incarnation, number, checksum = 0 }: Datagram): void {
    if (type === "stored" && incarnation === sender.incarnation)
      this.#agreement.receive(sender.nodeId, { position: number, checksum });
    if (type === "answer" && incarnation === this.round.self.incarnation)
      this.confirmations.answered(sender.nodeId, number);
  }

  /** Called when a member has reported that it has the entries up to `position` on disk, as they are here. */
  #noteStored(nodeId: number, position: number): void {
    if (this.#hasEnded) return;
    this.commit.noteStored(nodeId, position);
    this.#agreement.tidy(this.commit);
    this.#updater.trimHistory(this.commit.stored.size);
  }

  #storedHere(position: number, checksum: number): void {
    this.commit.storedHere(position, checksum);
    if (this.#hasEnded) return;
    this.#agreement.tidy(this.commit);
    this.#updater.trimHistory(this.commit.stored.size);
    const { heap, replica } = this.parts;
    if (!heap.isNearlyFull) replica.snapshotIfDue(heap.freeBytes);
    if (position === START_POSITION) return;
    this.#cancelRecordTimer ??= this.parts.host.setTimer(RECORD_DELAY_MS, () => {
      this.#cancelRecordTimer = null;
      this.#saveRecord();
    });
  }

  /** Stores the entry that starts the round. The entry counts as stored only together with the record. */
  #storeStart(entry: string, checksum: number): void {
    const { replica } = this.parts;
    replica.store(entry, this.copy, () => undefined);
    this.#saveRecord();
    replica.journal.whenStored(() => {
      this.listener.recorded();
      this.#storedHere(START_POSITION, checksum);
    });
  }

  /**
   * Once the start is committed, a majority of each nodelist has stored the round. The former lists are then obsolete,
   * and the cluster id is final.
   */
  #saveRecord(isCommitted = this.isEstablished): void {
    const { epoch, applied, release, clusterId } = this.copy;
    const { voters, formerVoters, isIdRecorded } = this.plan;
    const lists = isCommitted && namesAllNodes(voters) ? [voters] : [voters, ...formerVoters];
    const voterLists = lists.filter(namesAllNodes);
    this.parts.replica.saveRecord({
      epoch,
      applied,
      release,
      voterLists,
      ...((isCommitted || isIdRecorded) && { clusterId }),
    });
  }

  #establish(): void {
    const { formerVoters, isIdRecorded } = this.plan;
    if (this.#hasEnded) return;
    if (this.commit.committed < START_POSITION)
      invariantViolated(`the round of epoch ${this.copy.epoch.id} serves before its start is committed`);
    if (formerVoters.length > 0 || (!isIdRecorded && this.copy.clusterId !== undefined))
      this.#saveRecord(true);
    this.#concludeEarlierCalls();
    this.isEstablished = true;
    if (this.plan.heldCommands.length > 0) this.#ticker.endHoldLater();
    this.clocks.start();
    this.listener.established();
  }

  /**
   * Ends the calls that were still open when the previous round ended. The state that the members have agreed on shows
   * which of those commands may have been applied.
   */
  #concludeEarlierCalls(): void {
    const { self } = this.round;
    const { replica, calls, rules } = this.parts;
    replica.releaseWithheld();
    const last = this.copy.lastCommands.find(({ nodeId }) => nodeId === self.nodeId);
    const lastAppliedNumber = last?.incarnation === self.incarnation ? last.number : null;
    calls.abandon(
      (command) => rules.mayBeApplied(command, lastAppliedNumber),
      "The membership changed before this node had the result.",
    );
  }

  #applyCommand(sender: Member, { number, nowMs, connection, seed, options, text }: CommandMessage): void {
    const { self } = this.round;
    const { calls } = this.parts;
    const own = sender.nodeId === self.nodeId ? calls.commands.get(number) : undefined;
    const caller = callerOf(sender, connection);
    const { firstSentMs } = options;
    const repetition =
      firstSentMs === undefined
        ? null
        : { firstSentMs: this.clocks.monotonicTimeOf(sender.nodeId, firstSentMs) };
    this.#apply(
      {
        type: "command",
        text,
        caller,
        nowMs,
        seed,
        needsReply: own !== undefined,
        ...options,
        ...repetition,
      },
      { sender, number, own },
    );
    if (own === undefined) return;
    const { client } = own.call;
    if (client.awaited === own) client.awaited = null;
    for (const run of own.queries) run();
  }

  #apply(entry: Entry, command?: DeliveredCommand): void {
    const { replica, tasks, calls, rules } = this.parts;
    const { audience } = this.parts.subscribers;
    if (replica.copy !== this.copy)
      invariantViolated(`an entry of epoch ${this.copy.epoch.id} is applied to another copy of the state`);
    if (this.#hasEnded)
      invariantViolated(`an entry of epoch ${this.copy.epoch.id} is applied after its round`);
    const position = ++this.#delivered;
    if ((entry.type === "start") !== (position === START_POSITION))
      invariantViolated(`entry ${position} of a round has the type ${entry.type}`);
    const own = command?.own;
    this.commit.received(position);
    this.#size.stateChanged();
    replica.observeTime(entry.nowMs);
    const isUnwatched = command !== undefined && own === undefined && !this.#watchesAllCommands();
    const applied = (effects: Effects) => {
      if (audience.length === 0) delete effects.events;
      this.#updater.noteApplied(entry, position, effects);
      const checksum = this.#agreement.noteApplied(entry, effects);
      replica.journal.recordCharacters += effects.recordCharacters ?? 0;
      const stored = formatEntry(entry, effects, checksum);
      if (command !== undefined) this.#updater.noteLastCommand(command.sender, command.number);
      if (entry.type === "tick") this.#ticker.tickApplied();
      if (effects.nextTimerMs !== undefined) this.#ticker.tickAt(effects.nextTimerMs);
      this.parts.status.pendingTimers = effects.pendingTimers ?? 0;
      if (effects.missingCommands !== undefined)
        this.parts.status.setMissingCommands(effects.missingCommands);
      if (effects.callers !== undefined) this.#reportClosedClients(effects.callers);
      // The other members may have committed the entry already, so queue its write before anything that follows it.
      if (entry.type !== "start")
        replica.store(stored, this.copy, () => this.#storedHere(position, checksum));
      else {
        this.#storeStart(stored, checksum);
        this.commit.after(position, () => this.#establish());
      }
      if (
        own !== undefined ||
        effects.events ||
        effects.lostEvent ||
        effects.mistakes ||
        effects.consumerChange
      )
        this.commit.after(
          position,
          () => {
            if (own !== undefined) calls.commands.delete(own.number);
            this.#output(position, effects, own?.call, audience);
          },
          effects.events?.reduce((sum, text) => sum + eventBytesOf(text), 0),
        );
      this.#agreement.catchUp();
    };
    tasks.run(entry, applied, isUnwatched && rules.mayDelayForeignCommands);
  }

  /**
   * Returns true if this node needs the effects of other nodes' commands without delay. It does if it has subscribers
   * for their events, or if it watches the timers that those commands may set.
   */
  #watchesAllCommands(): boolean {
    return this.parts.subscribers.audience.length > 0 || (this.copy.hasTimers && this.#ticker.isWatching);
  }

  /** Sends the answer and the events of the entry at `position`, or the answer to a query that has seen that entry. */
  #output(position: number, effects: Effects, call: Call | undefined, audience: Audience): void {
    const { calls, subscribers, status } = this.parts;
    if (!this.commit.mayReveal(position))
      invariantViolated(
        `entry ${position} is revealed, but the committed position is ${this.commit.committed}`,
      );
    if (effects.events !== undefined) subscribers.emit(effects.events, audience);
    if (effects.lostEvent !== undefined) subscribers.lose(effects.lostEvent);
    if (effects.consumerChange) this.parts.consumers.changed(effects.consumerChange === "news");
    for (const mistake of effects.mistakes ?? []) status.reportMistake(mistake);
    if (effects.failedCallback !== undefined) status.reportFailedCallback(effects.failedCallback);
    if (call !== undefined && effects.reply !== undefined) calls.answer(call, effects.reply);
  }

  /**
   * Multicasts `callerLeft` for each of `callers` that belongs to this node but is no longer connected. Such a client
   * disconnected while the service was not serving, or its `callerLeft` message was lost when a round ended.
   */
  #reportClosedClients(callers: readonly Caller[]): void {
    const { self } = this.round;
    const { calls } = this.parts;
    const connected = new Set([...calls.clients.keys()].map(({ id }) => callerOf(self, id)));
    for (const caller of callers)
      if (isCallerOn(caller, self) && !connected.has(caller)) this.#sendCallerLeft(caller);
  }

  #sendCallerLeft(caller: Caller): void {
    const { send } = this.round;
    const { replica, host } = this.parts;
    send({ type: "callerLeft", caller, nowMs: replica.nowMs, seed: drawSeed(host) });
  }
}
