import type { JournalReader } from "../journal/journal.ts";
import type { LocalFiles } from "../journal/local-files.ts";
import type { LocalReplica } from "../journal/local-replica.ts";
import type { Part } from "../plan/plan.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import type { Piece } from "../protocol/messages.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import { LAST_PIECE, piecesOf } from "../protocol/transfer-lines.ts";

/**
 * The maximum number of state transfer messages that this node has queued or in transit. The limit is small, because
 * these messages delay other programs' messages.
 */
const PIECES_IN_FLIGHT = 3;

export interface SenderParts {
  readonly tasks: Pick<TaskQueue, "repeat">;
  readonly replica: Pick<LocalReplica, "journal" | "saveSnapshot">;
  readonly files: Pick<LocalFiles, "reportDamage">;
}

/**
 * Multicasts a part of which this node is the sender. An existing copy is read from the journal, and not from the state
 * machine, so this node can keep applying entries meanwhile.
 */
export class PartSender {
  /** The pieces that have been read and not sent yet. */
  #ready: Piece[] = [];
  #inFlight = 0;
  /** Reads more of the journal. Null while a read is running, and after the end. */
  #read: JournalReader | null = null;
  #hasEnded = false;

  /** @param nowMs the monotonic time at which the round starts */
  constructor(
    private readonly round: RoundContext,
    private readonly parts: SenderParts,
    part: Part,
    nowMs: number,
  ) {
    if (part.backup !== undefined) this.#ready = [...part.backup.splice(0), LAST_PIECE];
    else if (part.copy === null) this.#sendInitial(nowMs);
    else this.#read = parts.replica.journal.readForTransfer();
    this.#send();
  }

  /** Called when the ring has delivered one of this node's pieces. */
  delivered(): void {
    this.#inFlight--;
    this.#send();
  }

  end(): void {
    this.#hasEnded = true;
  }

  #sendInitial(initialAtMs: number): void {
    this.parts.tasks.repeat({ type: "write", initialAtMs }, (result) => {
      if ("failure" in result) {
        this.#fail(result.failure);
        return false;
      }
      this.#ready.push(...(result.line === null ? [LAST_PIECE] : piecesOf(result.line)));
      this.#send();
      return result.line !== null && !this.#hasEnded;
    });
  }

  #send(): void {
    if (this.#hasEnded) return;
    for (; this.#inFlight < PIECES_IN_FLIGHT && this.#ready.length > 0; this.#inFlight++)
      this.round.send(this.#ready.shift()!);
    const read = this.#read;
    if (read === null || this.#ready.length > 0) return;
    this.#read = null;
    read((portion) => {
      if (this.#hasEnded) return;
      if (portion instanceof Error) {
        this.#repairJournal(portion.message);
        return;
      }
      this.#ready.push(...portion.lines.flatMap(piecesOf));
      if (portion.head === null) this.#read = read;
      else this.#ready.push(LAST_PIECE);
      this.#send();
    });
  }

  /** Replaces a journal that cannot be read with a snapshot of the state in memory, and requests another round. */
  #repairJournal(cause: string): void {
    const { send } = this.round;
    const { replica } = this.parts;
    this.parts.files.reportDamage(cause);
    replica.saveSnapshot("required", (failure) => {
      if (failure === null) send({ type: "nextRound" });
      else this.#fail(failure);
    });
  }

  #fail(cause: string): void {
    const { send, self } = this.round;
    send({ type: "failure", reason: `Node ${self.nodeId} cannot send its state. ${cause}.` });
  }
}
