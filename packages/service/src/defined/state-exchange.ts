import { invariantViolated } from "@corosync/support";
import { estimateTimeMs } from "./agreed-time.ts";
import { FIRST_VERSION } from "./definition.ts";
import type { Copy, Message, Piece } from "./messages.ts";
import { commonRelease, compareEpochs, isSavedCopyCurrent, type Part, type Plan } from "./plan.ts";
import { describeThrown } from "./protocol.ts";
import type { Round } from "./round.ts";
import { compareWithSavedCopy, ignoreSavedCopy, savedPieces } from "./saved-copy.ts";
import { LAST_PIECE } from "./snapshot.ts";
import { namesAllNodes } from "./voters.ts";

/**
 * The maximum number of state transfer messages that this node has queued or in transit. The limit is small, because
 * these messages delay other programs' messages.
 */
const PIECES_IN_FLIGHT = 3;
/**
 * How long this node may take to write its record before it withdraws from the round. All members wait for the write,
 * so the limit is well below the timeout of their clients' calls.
 */
const RECORD_TIMEOUT_MS = 15_000;

export interface ExchangeListener {
  /**
   * Called when all members have accepted the state and recorded its epoch.
   *
   * @param isSafe true if all members are certain to learn this too; false if the ring ended first
   */
  completed(copy: Copy, isSafe: boolean): void;
  /**
   * Called when this node cannot take part in the round, for example because it cannot load the state or write its
   * record.
   */
  failed(reason: string): void;
}

/**
 * Carries out the plan of a round, so that all members end up with the same state. The ring and all other services keep
 * running meanwhile.
 *
 * 1. Each part that a member lacks is multicast in pieces. For a merge, all parts are multicast.
 * 2. Each member builds the new state from the parts, and sends `accepted`.
 * 3. When all members have accepted, each member writes the epoch to its record on disk, and sends `recorded`.
 *
 * Step 3 must wait for step 2. Suppose that node 1 recorded epoch 5 as soon as it had the state, and then crashed
 * before nodes 2 and 3 had accepted that state. Node 1's record would name an epoch of which no node has a copy, and
 * later rounds would wait for that copy.
 */
export class StateExchange {
  /**
   * The parts whose last piece has not arrived yet. A member that must send two parts sends them in the order of this
   * list.
   */
  readonly #awaited: Part[];
  /**
   * The pieces of this node's saved copy. The generator is lazy, so the file is read only if this node has to send it.
   */
  readonly #savedPieces: AsyncGenerator<Piece, void>;
  readonly #accepted = new Set<number>();
  readonly #recorded = new Set<number>();
  /** The agreed time minus this node's monotonic clock. */
  readonly #clockOffsetMs: number;
  /** The description of the new state, or null until this node has accepted that state. */
  #copy: Copy | null = null;
  #hasWrittenAll = false;
  #hasEnded = false;
  #cancelRecordTimer: (() => void) | null = null;

  constructor(
    readonly round: Round,
    readonly plan: Plan,
    readonly listener: ExchangeListener,
  ) {
    this.#awaited = plan.parts.filter(
      ({ holders }) => holders.length < round.members.size || plan.parts.length > 1,
    );
    this.#savedPieces = savedPieces(round);
    const { host, beganAtMs } = round;
    const agreedMs = estimateTimeMs(plan.nowMs, host.nowMs() - beganAtMs, host.timeOfDayMs());
    this.#clockOffsetMs = agreedMs - host.nowMs();
    if (this.#awaited.length === 0) this.#prepare();
    else this.#sendPieces(PIECES_IN_FLIGHT);
  }

  end(): void {
    this.#hasEnded = true;
    this.#savedPieces.return().catch(() => undefined);
    this.#cancelRecordTimer?.();
  }

  deliver(nodeId: number, message: Message, isSafe: boolean): void {
    switch (message.type) {
      case "piece":
        this.#receivePiece(nodeId, message);
        break;
      case "failure":
        this.#receiveFailure(message.reason);
        break;
      case "accepted": {
        const isLast = this.#addHeard(this.#accepted, nodeId);
        if (isLast && this.#copy !== null) this.#record(this.#copy);
        break;
      }
      case "recorded": {
        const isLast = this.#addHeard(this.#recorded, nodeId);
        if (isLast && this.#copy !== null) this.#complete(this.#copy, isSafe);
        break;
      }
    }
  }

  get holdsFirstPart(): boolean {
    return this.plan.parts[0].holders.includes(this.round.self.nodeId);
  }

  get #keepsOwnState(): boolean {
    return this.plan.parts.length === 1 && this.holdsFirstPart;
  }

  /**
   * Adds `nodeId` to `heard`, the set of members whose message has arrived. Returns true if `nodeId` was the last
   * member missing.
   */
  #addHeard(heard: Set<number>, nodeId: number): boolean {
    if (heard.has(nodeId)) return false;
    heard.add(nodeId);
    return heard.size === this.round.members.size;
  }

  get #ownSavedPart(): Part | undefined {
    const { nodeId } = this.round.self;
    return this.plan.parts.find(
      ({ sender, copy, holders }) => sender === nodeId && copy !== null && holders.length === 0,
    );
  }

  #sendPieces(count: number): void {
    const part = this.#awaited.find(({ sender }) => sender === this.round.self.nodeId);
    if (part === undefined) return;
    for (let i = 0; i < count; i++) {
      if (part === this.#ownSavedPart) this.#sendSavedPiece();
      else this.#sendPiece();
    }
  }

  #sendSavedPiece(): void {
    this.#savedPieces.next().then(
      ({ value }) => value && this.round.send(value),
      (error) => this.#continueWithoutSavedCopy(`${describeThrown(error).message}.`),
    );
  }

  #continueWithoutSavedCopy(reason: string): void {
    if (this.#hasEnded || this.round.replica.saved === undefined) return;
    ignoreSavedCopy(this.round, reason);
    this.round.send({ type: "nextRound" });
  }

  #sendPiece(): void {
    if (this.#hasWrittenAll) return;
    const { replica, send, self } = this.round;
    const { parts, nowMs } = this.plan;
    replica.run({ type: "write", ...(parts[0].copy === null && { initialAtMs: nowMs }) }, (piece) => {
      if (this.#hasWrittenAll) return;
      this.#hasWrittenAll = "failure" in piece || piece.text === LAST_PIECE.text;
      if ("failure" in piece)
        send({ type: "failure", reason: `Node ${self.nodeId} cannot send its state. ${piece.failure}.` });
      else send(piece);
    });
  }

  #receivePiece(sender: number, piece: Piece): void {
    const part = this.#awaited.find((each) => each.sender === sender);
    if (part === undefined) return;
    const isLast = piece.text === LAST_PIECE.text;
    if (isLast) this.#awaited.splice(this.#awaited.indexOf(part), 1);
    if (sender === this.round.self.nodeId) this.#sendPieces(isLast ? PIECES_IN_FLIGHT : 1);
    if (this.#awaited.length === 0) this.#prepare();
    else if (!isLast && !this.#keepsOwnState)
      this.round.replica.run({ type: "read", source: this.plan.parts.indexOf(part), piece });
  }

  /**
   * Handles a member's report that a state cannot be sent or merged. The members that lack the first part withdraw. The
   * members that have the first part continue in the next round, without the other parts. A node that was contributing
   * an outdated saved copy gives up that copy instead of withdrawing.
   */
  #receiveFailure(reason: string): void {
    const saved = this.#ownSavedPart;
    if (saved === this.plan.parts[0]) return;
    if (saved !== undefined && !isSavedCopyCurrent(this.round.replica))
      this.#continueWithoutSavedCopy(reason);
    else if (!this.holdsFirstPart) this.listener.failed(reason);
  }

  #prepare(): void {
    const { replica, send, members, status } = this.round;
    const { epoch, release } = this.plan.copy;
    const parts = this.plan.parts.map(({ copy }, index) => ({
      source: this.#keepsOwnState ? null : index,
      members: copy?.members ?? [],
    }));
    const view = { epochId: epoch.id, members: [...members.values()], operations: release.operations };
    replica.run(
      { type: "prepare", parts, version: release.version, view, startMs: this.plan.nowMs },
      (result) => {
        if (result.withStack !== undefined)
          status.log(
            "error",
            `${parts.length > 1 ? "Merging the partitions' states" : "Upgrading the state"} failed: ${result.withStack}`,
          );
        if (this.#hasEnded) return;
        if (!("failure" in result)) this.#accept(result.upgradeFailure);
        else if (parts.length > 1)
          send({ type: "failure", reason: `The partitions' states cannot be merged: ${result.failure}.` });
        else if (this.#ownSavedPart)
          this.#continueWithoutSavedCopy(`The saved copy is invalid: ${result.failure}.`);
        else this.listener.failed(`This node cannot load the service's state: ${result.failure}.`);
      },
    );
  }

  #accept(upgradeFailure: string | null): void {
    const { replica, status, send, outline } = this.round;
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
    this.round.subscribers.stateAccepted(copy.loss, loss !== null);
    if (loss !== null) status.reportIncident("loss", loss);
    else if (parts[0].copy === null)
      status.log("notice", `Service ${outline.name} is starting with its initial state.`);
    else if (copy.release.version > before.version)
      status.log("notice", `Service ${outline.name} is now running at version ${copy.release.version}.`);
    status.setNumber("version", copy.release.version);
    status.setProblem("postponement", this.plan.postponement);
    compareWithSavedCopy(this.round, copy);
    replica.accept(copy, this.#clockOffsetMs);
    this.#copy = copy;
    send({ type: "accepted" });
  }

  /**
   * Returns the text of a state loss that is new to this node, or null. The loss is new if this round accepts it, or if
   * it happened since this node last took part in a round.
   */
  #newLoss(): string | null {
    const { loss, epoch } = this.plan.copy;
    if (loss === null) return null;
    const known = this.round.replica.copy ?? this.round.replica.record;
    const isNew = known === null ? loss.epoch.id === epoch.id : compareEpochs(loss.epoch, known.epoch) > 0;
    return isNew ? loss.text : null;
  }

  #record(copy: Copy): void {
    const { host, replica, send, members } = this.round;
    if (this.#accepted.size < members.size)
      invariantViolated(
        `an epoch is recorded when ${this.#accepted.size} of ${members.size} have accepted it`,
      );
    const fail = (cause: string) =>
      this.listener.failed(`This node cannot write to the state directory: ${cause}.`);
    if (members.size > 1)
      this.#cancelRecordTimer = host.setTimer(RECORD_TIMEOUT_MS, () =>
        fail(`the write has not finished after ${RECORD_TIMEOUT_MS / 1000} s`),
      );
    replica.saveRecord(copy, [this.plan.voters, ...this.plan.formerVoters], (error) => {
      this.#cancelRecordTimer?.();
      if (this.#hasEnded) return;
      if (error === null) send({ type: "recorded" });
      else fail(error.message);
    });
  }

  #complete(copy: Copy, isSafe: boolean): void {
    const { voters, formerVoters } = this.plan;
    // All members have recorded the new nodelist, so drop the former lists from the record. If this write fails, the
    // former lists stay on disk, which is safe.
    if (formerVoters.length > 0 && namesAllNodes(voters))
      this.round.replica.saveRecord(copy, [voters], () => undefined);
    this.listener.completed(copy, isSafe);
  }
}
