/**
 * Multicasts a part of which this node is the sender. An existing copy is read from the journal, and not from the state
 * machine, so this node can keep applying entries meanwhile.
 *
 * Receivers that need the same lines share a *stream*, and the streams are sent one after another, the short ones first:
 *
 * 1. A receiver whose copy is a prefix of the part gets only the later entries.
 * 2. A receiver whose transfer from this node was interrupted gets the rest of that transfer.
 * 3. All other receivers get the whole state.
 */
import { GoneError, type JournalView, type PortionReader } from "../journal/journal-view.ts";
import type { OpenView } from "../journal/journal-views.ts";
import type { LocalFiles } from "../journal/local-files.ts";
import type { LocalReplica } from "../journal/local-replica.ts";
import type { Part, Plan } from "../plan/plan.ts";
import { type Announced, idsOf } from "../plan/round-facts.ts";
import { readAtOnce } from "../process/capture-reader.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import { type Copy, type Piece, type PortionEnd, stateIdOf } from "../protocol/messages.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import { linesOf, piecesOf } from "../protocol/transfer-lines.ts";

/**
 * The maximum number of pieces that this node has queued or in transit. The limit is small, because these messages delay
 * other programs' messages.
 */
const PIECES_IN_FLIGHT = 3;

export interface SenderParts {
  readonly tasks: Pick<TaskQueue, "repeat" | "takeCaptureId">;
  readonly replica: Pick<LocalReplica, "journal" | "saveSnapshot">;
  readonly files: Pick<LocalFiles, "reportDamage">;
}

export type Receiver = Pick<Announced, "nodeId"> &
  Partial<Pick<Announced, "copy" | "cannotCatchUp" | "transfer">>;

interface Stream {
  readonly to: number[];
  /** Undefined once the first portion has been sent. */
  begins: PortionEnd["begins"];
  readonly read: PortionReader;
}

export class PartSender {
  /** The messages that have been read and not sent yet. */
  readonly #ready: (Piece | PortionEnd)[] = [];
  #inFlight = 0;
  readonly #streams: Stream[] = [];
  #isReading = false;
  readonly #view: OpenView | null = null;
  #hasEnded = false;

  constructor(
    private readonly round: RoundContext,
    private readonly parts: SenderParts,
    private readonly plan: Pick<Plan, "parts" | "copy" | "nowMs" | "passedOver">,
    part: Part,
    receivers: readonly Receiver[],
  ) {
    const { tasks, replica } = parts;
    const { copy } = part;
    const sendLines = (lines: string[]) =>
      this.#start([{ to: idsOf(receivers), begins: "state", read: readerOf(lines) }]);
    if (part.backup !== undefined) sendLines(linesOf(part.backup.splice(0).map(({ text }) => text)));
    else if (copy === null)
      readAtOnce(tasks, { initialAtMs: plan.nowMs, version: plan.copy.release.version }, (result) =>
        "failure" in result ? this.#fail(result.failure) : sendLines(result),
      );
    else {
      const groups = Map.groupBy(receivers, (receiver) => this.#needOf(receiver, part));
      this.#view = replica.journal.views.open((view) => {
        if (holds(view, copy)) this.#findStreams(view, [...groups], [], []);
        else if (!this.#hasEnded) this.#recover(new Error("it lacks the last entries"));
      });
    }
  }

  /** Called when the ring has delivered one of this node's pieces. */
  delivered(): void {
    this.#inFlight--;
    this.#send();
  }

  /** Called when the round has ended, or the last portion has been delivered. A snapshot may then replace the journal. */
  end(): void {
    this.#hasEnded = true;
    this.#view?.close();
  }

  /** Returns a key that is equal for receivers that need the same lines, or null if only the whole state will do. */
  #needOf({ nodeId, copy, cannotCatchUp, transfer }: Receiver, part: Part): string | null {
    const { self } = this.round;
    if (this.plan.parts.length > 1) return null;
    if (transfer?.nodeId === self.nodeId && transfer.incarnation === self.incarnation)
      return JSON.stringify(transfer.cursor);
    if (!copy || cannotCatchUp || copy.divergedOn !== undefined || copy.clusterId !== part.copy?.clusterId)
      return null;
    // Such a node keeps its journal under another name, and so cannot append to it.
    return this.plan.passedOver.includes(nodeId) ? null : `${copy.epoch.id} ${stateIdOf(copy)}`;
  }

  /** Searches the journal for each group in turn. @param others the receivers that need the whole state */
  #findStreams(
    view: JournalView,
    [group, ...groups]: readonly [need: string | null, receivers: Receiver[]][],
    streams: Stream[],
    others: number[],
  ): void {
    if (this.#hasEnded) return;
    if (group === undefined) {
      const whole: Stream[] =
        others.length > 0 ? [{ to: others, begins: "state", read: view.readAll() }] : [];
      this.#start([...streams, ...whole]);
      return;
    }
    const [need, receivers] = group;
    const { copy, transfer } = receivers[0]!;
    const found = (read: PortionReader | null) => {
      const to = idsOf(receivers);
      if (read === null) others.push(...to);
      else if (transfer === undefined) streams.unshift({ to, begins: "entries", read });
      else streams.push({ to, begins: "rest", read });
      this.#findStreams(view, groups, streams, others);
    };
    if (need === null) found(null);
    else if (transfer !== undefined) found(view.readFrom(transfer.cursor));
    else view.readAfter(copy!, found);
  }

  #start(streams: readonly Stream[]): void {
    this.#streams.push(...streams);
    this.#send();
  }

  #send(): void {
    const ready = this.#ready;
    if (this.#hasEnded) return;
    while (ready.length > 0 && (ready[0]!.type !== "piece" || this.#inFlight < PIECES_IN_FLIGHT)) {
      if (ready[0]!.type === "piece") this.#inFlight++;
      this.round.send(ready.shift()!);
    }
    const [stream] = this.#streams;
    if (stream === undefined || this.#isReading || ready.length > 0) return;
    this.#isReading = true;
    stream.read((portion) => {
      if (this.#hasEnded) return;
      if (portion instanceof Error) {
        this.#recover(portion);
        return;
      }
      const { lines, ...end } = portion;
      for (const piece of lines.flatMap(piecesOf)) ready.push(piece);
      if (lines.length > 0 || end.isLast) {
        ready.push({ type: "portion", to: stream.to, begins: stream.begins, ...end });
        stream.begins = undefined;
      }
      if (end.isLast) this.#streams.shift();
      this.#isReading = false;
      this.#send();
    });
  }

  /** Requests another round. A journal that cannot be read is first replaced with a snapshot of the state in memory. */
  #recover(error: Error): void {
    const { send } = this.round;
    const { replica, files } = this.parts;
    if (error instanceof GoneError) {
      send({ type: "nextRound" });
      return;
    }
    files.reportDamage(error.message);
    replica.saveSnapshot((failure) => {
      if (failure === null) send({ type: "nextRound" });
      else this.#fail(failure);
    });
  }

  #fail(cause: string): void {
    const { send, self } = this.round;
    send({ type: "failure", reason: `Node ${self.nodeId} cannot send its state. ${cause}.` });
  }
}

/** No entry is written while another file is in the journal's place. A journal of format 3 has no checksum to compare. */
function holds({ head }: JournalView, copy: Copy): boolean {
  return head?.copy.checksum === undefined || stateIdOf(head.copy) === stateIdOf(copy);
}

/** Returns a reader that passes one line at a time. */
function readerOf(lines: string[]): PortionReader {
  lines.reverse();
  return (done) => done({ lines: lines.splice(-1), isLast: lines.length === 0 });
}
