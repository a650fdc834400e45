import type { ServiceHost } from "@corosync/engine";
import type { ServiceOutline } from "../definition/definition.ts";
import { FIRST_VERSION } from "../definition/releases.ts";
import { hasFormat3 } from "../journal/format-3.ts";
import type { Loaded, LocalReplica } from "../journal/local-replica.ts";
import { loadAgain } from "../journal/reload.ts";
import { estimateTimeMs, offsetOf } from "../plan/agreed-time.ts";
import { commonRelease, type Part, type Plan } from "../plan/plan.ts";
import { backlogBytesOf, type TaskQueue } from "../process/task-queue.ts";
import type { Member } from "../protocol/caller.ts";
import {
  type Copy,
  compareEpochs,
  type Loss,
  type Message,
  type Piece,
  type PortionEnd,
} from "../protocol/messages.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import { INCOMING } from "../protocol/tasks.ts";
import type { Subscribers } from "../serving/subscribers.ts";
import { NOT_MEASURED, type ServiceStatus } from "../status/service-status.ts";
import { PartReceiver, type ReceiverParts } from "./part-receiver.ts";
import { PartSender, type Receiver, type SenderParts } from "./part-sender.ts";

/** A message from a member that is already serving, which this node handles once it has the state. */
export type HeldMessage = readonly [sender: Member, message: Message];

export interface ExchangeRules {
  /** Returns the problem that a node reports if the round passes over its copy, or null if it reports none. */
  describePassedOver(serviceName: string): string | null;
}

export type ExchangeParts = SenderParts &
  ReceiverParts & {
    readonly outline: Pick<ServiceOutline, "name">;
    readonly rules: ExchangeRules;
    readonly host: Pick<ServiceHost, "nowMs" | "timeOfDayMs">;
    readonly tasks: Pick<TaskQueue, "run" | "failMachine">;
    readonly replica: Pick<
      LocalReplica,
      | "copy"
      | "record"
      | "isFromDisk"
      | "mustKeepJournal"
      | "hasKeptDiffering"
      | "accept"
      | "saveSnapshot"
      | "unload"
      | "discardIncoming"
      | "commitIncoming"
    >;
    readonly subscribers: Pick<Subscribers, "stateAccepted" | "stateReplaced">;
    readonly status: Pick<
      ServiceStatus,
      | "log"
      | "listLoss"
      | "logLoss"
      | "setNumber"
      | "setProblem"
      | "reportIncident"
      | "reportMistake"
      | "reportFailedCallback"
    >;
  };

export interface ExchangeListener {
  /**
   * Called when this node has the round's state. Other members may still be receiving the state.
   *
   * @param held the messages of the round that have arrived meanwhile, in order
   */
  completed(copy: Copy, held: readonly HeldMessage[]): void;
  /** Called when this node cannot take part in the round, because it cannot get or load the state. */
  failed(reason: string): void;
}

/**
 * Carries out the plan of a round, so that all members end up with the same state. Each part that a member lacks is
 * multicast in pieces. For a merge, all parts are multicast.
 *
 * No member waits for another member. A member that has the state starts to serve at once, even if it is the sender. A
 * member without the state holds the round's messages. If those become too many, the member drops them, and requests
 * another round when it has what was sent. It then needs only the entries of this round.
 *
 * Example: node 3 joins nodes 1 and 2. Node 1 multicasts its journal, while nodes 1 and 2 commit new commands. Node 3
 * holds those commands. When the last portion has arrived, node 3 makes the portions its own journal, and applies the
 * held commands.
 */
export class StateExchange {
  /** The members that still wait for each part. In a merge these are all members, because no member holds two parts. */
  readonly #awaited = new Map<Part, Set<number>>();
  #sender: PartSender | null = null;
  readonly #receiver: PartReceiver;
  /** The service's monotonic time minus this node's monotonic clock. */
  readonly #clockOffsetMs: number;
  /** The pieces of each sender's current portion. */
  readonly #pieces = new Map<number, Piece[]>();
  /** Null once this node has dropped the round's messages, and so cannot serve in this round. */
  #held: HeldMessage[] | null = [];
  #heldBytes = 0;
  #cancelReload: (() => void) | null = null;
  #hasEnded = false;

  constructor(
    private readonly round: RoundContext,
    readonly plan: Plan,
    private readonly parts: ExchangeParts,
    private readonly listener: ExchangeListener,
  ) {
    const { beganAtMs, members } = round;
    const { host } = parts;
    for (const part of plan.parts) {
      const receivers = [...members.keys()].filter(
        (nodeId) => this.#isMerge || !part.holders.includes(nodeId),
      );
      if (receivers.length > 0) this.#awaited.set(part, new Set(receivers));
    }
    this.#receiver = new PartReceiver(parts, this.#keepsVersion, (isComplete) => {
      if (!isComplete) this.#held = null;
      this.#prepare([INCOMING]);
    });
    const clockMs = host.timeOfDayMs() - offsetOf(plan.copy);
    this.#clockOffsetMs = estimateTimeMs(plan.nowMs, host.nowMs() - beganAtMs, clockMs) - host.nowMs();
  }

  start(announced: readonly Receiver[] = []): void {
    const { round, parts, plan } = this;
    if (this.#isMerge && !parts.replica.isLoaded) parts.replica.unload();
    for (const [part, nodeIds] of this.#awaited) {
      if (part.sender !== round.self.nodeId) continue;
      const receiverOf = (nodeId: number) => announced.find((each) => each.nodeId === nodeId) ?? { nodeId };
      this.#sender = new PartSender(round, parts, plan, part, [...nodeIds].map(receiverOf));
    }
    if (this.#keepsOwnState && (this.#awaited.size === 0 || this.#keepsVersion)) this.#prepareOwn();
  }

  end(): void {
    this.#hasEnded = true;
    this.#sender?.end();
    this.#receiver.end();
    this.#cancelReload?.();
  }

  /** Keeps a message until this node has the state. */
  hold(sender: Member, message: Message): void {
    this.#held?.push([sender, message]);
    this.#heldBytes += backlogBytesOf(message);
    if (this.#heldBytes > this.parts.replica.journal.sizes.joinBufferBytes) this.#held = null;
  }

  receivePiece(sender: number, piece: Piece): void {
    if (this.#partOf(sender) === undefined) return;
    if (sender === this.round.self.nodeId) this.#sender?.delivered();
    if (!this.#keepsOwnState) this.#pieces.getOrInsertComputed(sender, () => []).push(piece);
  }

  receivePortion(sender: Member, portion: PortionEnd): void {
    const { self } = this.round;
    const part = this.#partOf(sender.nodeId);
    if (part === undefined) return;
    const waiting = this.#awaited.get(part)!;
    const pieces = this.#pieces.get(sender.nodeId)?.splice(0) ?? [];
    const source = this.plan.parts.indexOf(part);
    if (this.#isMerge) for (const piece of pieces) this.parts.tasks.run({ type: "read", source, piece });
    else if (portion.to.includes(self.nodeId) && waiting.has(self.nodeId))
      this.#receiver.take(sender, pieces, portion);
    if (portion.isLast) for (const nodeId of portion.to) waiting.delete(nodeId);
    if (waiting.size > 0) return;
    this.#awaited.delete(part);
    if (sender.nodeId === self.nodeId) this.#sender?.end();
    if (this.#awaited.size > 0) return;
    if (this.#isMerge) this.#prepare([...this.plan.parts.keys()]);
    else if (this.#keepsOwnState && !this.#keepsVersion) this.#prepareOwn();
  }

  /**
   * Handles a member's report that a state cannot be sent or merged. The members that lack the first part withdraw. The
   * members that have the first part continue in the next round, without the other parts.
   */
  receiveFailure(reason: string): void {
    if (!this.#holdsFirstPart) this.listener.failed(reason);
  }

  /**
   * True if this node's copy was outdated when the round began. Receiving a new initial state does not count. That state
   * may replace one on which no command has run, but the replaced state was not outdated.
   */
  get isCatchingUp(): boolean {
    return !this.#holdsFirstPart && this.plan.parts[0].copy !== null;
  }

  get #holdsFirstPart(): boolean {
    return this.plan.parts[0].holders.includes(this.round.self.nodeId);
  }

  get #isMerge(): boolean {
    return this.plan.parts.length > 1;
  }

  get #keepsOwnState(): boolean {
    return !this.#isMerge && this.#holdsFirstPart;
  }

  /** An upgrade may replace the journal with a snapshot, so an upgrade has to wait until the journal has been sent. */
  get #keepsVersion(): boolean {
    return this.plan.parts[0].copy?.release.version === this.plan.copy.release.version;
  }

  /** Returns the part that a member is sending. */
  #partOf(sender: number): Part | undefined {
    return this.#awaited.keys().find((part) => part.sender === sender);
  }

  /** This node may have discarded its state for a transfer whose sender has gone since. */
  #prepareOwn(): void {
    if (this.parts.replica.isLoaded) this.#prepare([null]);
    else this.#cancelReload = loadAgain(this.parts, () => this.#prepare([INCOMING]));
  }

  /** @param sources the `source` of each part; see `Prepare` */
  #prepare(sources: readonly (number | null)[]): void {
    const { send, members } = this.round;
    const { tasks, status } = this.parts;
    if (this.#held === null) {
      send({ type: "nextRound" });
      return;
    }
    const { epoch, release } = this.plan.copy;
    const parts = this.plan.parts.map(({ copy }, index) => ({
      source: sources[index] ?? null,
      members: copy?.members ?? [],
      shiftMs: this.plan.shiftsMs[index] ?? 0,
    }));
    const view = { epochId: epoch.id, members: [...members.values()], operations: release.operations };
    tasks.run(
      {
        type: "prepare",
        parts,
        version: release.version,
        view,
        startMs: this.plan.nowMs,
        offsetMs: offsetOf(this.plan.copy),
        seed: this.plan.seed,
        culprits: this.plan.culprits,
      },
      (result) => {
        if (result.withStack !== undefined)
          status.log(
            "error",
            `${parts.length > 1 ? "Merging the partitions' states" : "Upgrading the state"} failed: ${result.withStack}`,
          );
        if (this.#hasEnded) return;
        for (const text of result.failedCallbacks ?? []) {
          status.reportMistake(text);
          status.reportFailedCallback(text);
        }
        if ("failure" in result) this.#failToPrepare(result.failure);
        else if (this.#held === null) send({ type: "nextRound" });
        else this.#accept(this.#describe(result.upgradeFailure), result, this.#held);
      },
    );
  }

  #failToPrepare(cause: string): void {
    const { send } = this.round;
    const { incoming } = this.#receiver;
    if (incoming !== null) this.parts.replica.unload();
    if (this.#isMerge)
      send({ type: "failure", reason: `The partitions' states cannot be merged: ${cause}.` });
    // A record may name an object that has left this node's state, or may change a sealed one. The whole state will do.
    else if (incoming?.isCatchUp) send({ type: "nextRound" });
    else this.listener.failed(`This node cannot load the service's state: ${cause}.`);
  }

  /** Returns the description of the prepared state, and reports what is new about that state. */
  #describe(upgradeFailure: string | null): Copy {
    const { status, outline } = this.parts;
    const { parts } = this.plan;
    const copy = { ...this.plan.copy };
    const before = parts[0].copy?.release ?? { ...copy.release, version: FIRST_VERSION };
    if (upgradeFailure === null) status.setProblem("upgrade", null);
    else {
      const failed = `The upgrade to version ${copy.release.version} failed: ${upgradeFailure}.`;
      status.setProblem(
        "upgrade",
        `${failed} The service is staying at version ${before.version}. Correct the upgrade, and restart the nodes one by one.`,
      );
      copy.release = commonRelease(copy.release, before);
    }
    const loss = this.#newLoss();
    this.parts.subscribers.stateAccepted(copy.loss, loss !== null);
    status.listLoss(copy.loss, this.plan.nowMs, loss !== null);
    if (loss !== null) status.logLoss(loss);
    else if (parts[0].copy === null)
      status.log("notice", `Service ${outline.name} is starting with its initial state.`);
    else if (copy.release.version > before.version)
      status.log("notice", `Service ${outline.name} is now running at version ${copy.release.version}.`);
    status.setNumber("version", copy.release.version);
    return copy;
  }

  /** `isChanged` is true if the service's code has produced the state, so that no journal holds the state yet. */
  #accept(copy: Copy, prepared: Loaded & { readonly isChanged: boolean }, held: HeldMessage[]): void {
    const { isChanged, recordCharacters = 0 } = prepared;
    const { replica, tasks, status } = this.parts;
    const { incoming } = this.#receiver;
    // A copy that was a prefix has nothing that the new state lacks.
    const isCatchUp = incoming?.isCatchUp === true;
    if (!this.#holdsFirstPart && !isCatchUp) this.#keepPassedOverJournal();
    if (!this.#keepsOwnState || replica.isFromDisk) this.parts.subscribers.stateReplaced();
    if (isChanged || !this.#keepsOwnState) status.setNumber("bytes", NOT_MEASURED);
    const loaded = isCatchUp ? { recordCharacters: replica.journal.recordCharacters + recordCharacters } : {};
    replica.accept(copy, this.#clockOffsetMs, { ...prepared, ...loaded });
    if (isChanged) {
      replica.discardIncoming();
      replica.saveSnapshot((failure) => {
        if (failure !== null) tasks.failMachine(`The state cannot be serialized: ${failure}.`);
      });
    } else if (incoming !== null) replica.commitIncoming(copy);
    // The round has ended for this node if the disk has failed at once.
    if (!this.#hasEnded) this.listener.completed(copy, held.splice(0));
  }

  /** Keeps this node's journal under another name if the journal may have commands that the new state lacks. */
  #keepPassedOverJournal(): void {
    const { self } = this.round;
    const { replica, status, outline, rules } = this.parts;
    const isPassedOver = this.plan.passedOver.includes(self.nodeId);
    // The files of format 3 are kept in any case.
    if (hasFormat3(replica.record)) return;
    const isLost = replica.copy !== null && this.#newLoss() !== null;
    // A node that keeps differing would fill its disk with journals, so it keeps only the first one.
    const hasDiffered = isLost && replica.copy?.epoch.id === this.plan.difference?.epochId;
    if (isPassedOver || (isLost && !(hasDiffered && replica.hasKeptDiffering)))
      replica.mustKeepJournal = true;
    replica.hasKeptDiffering ||= hasDiffered;
    const problem = isPassedOver ? rules.describePassedOver(outline.name) : null;
    if (problem !== null) status.reportIncident("backup", problem);
  }

  /**
   * Returns the state loss that is new to this node, or null. The loss is new if this round accepts it, or if
   * it happened since this node last took part in a round.
   */
  #newLoss(): Loss | null {
    const { loss, epoch } = this.plan.copy;
    if (loss === null) return null;
    const known = this.parts.replica.copy ?? this.parts.replica.record;
    const isNew = known === null ? loss.epoch.id === epoch.id : compareEpochs(loss.epoch, known.epoch) > 0;
    return isNew ? loss : null;
  }
}
