/**
 * Serializes the state for a backup, or a part of the state for `corosync-service show`.
 *
 * The journal would be quicker to send, but it also holds data that has been deleted, and the commands' arguments.
 * So the state machine writes a snapshot, and applies no entries meanwhile.
 * The node keeps the compressed result, so that a slow reader delays nobody.
 */

import type { LocalReplica } from "../journal/local-replica.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import { type Respond, resultOf } from "../protocol/admin-requests.ts";
import type { Piece } from "../protocol/messages.ts";
import { LAST_PIECE, piecesOf } from "../protocol/transfer-lines.ts";
import type { Serving } from "../serving/serving.ts";

export interface ExportParts {
  readonly tasks: Pick<TaskQueue, "run" | "repeat">;
  readonly replica: Pick<LocalReplica, "copy" | "nowMs">;
}

export class StateExport {
  /** The pieces that the client has not read. Once the export is complete, the next piece is the last element. */
  #pieces: Piece[] = [];
  #stage: "writing" | "complete" | "cancelled" = "writing";

  /**
   * @param serving the round's serving state, which makes the export linearizable. If it is null, the export has this
   *   node's copy as it is.
   */
  constructor(
    private readonly parts: ExportParts,
    private readonly path: readonly string[] | null,
    private readonly serving: Serving | null,
    private readonly respond: Respond,
  ) {
    if (serving === null) this.#write();
    else serving.confirmations.afterEarlierCommands(() => this.#write());
  }

  get isComplete(): boolean {
    return this.#stage === "complete";
  }

  nextPiece(): Piece {
    return this.#pieces.pop() ?? LAST_PIECE;
  }

  /** Ends an export that is not complete, because the next round waits for all members' state machines. */
  cancel(): void {
    if (this.#stage !== "writing") return;
    this.#stage = "cancelled";
    this.#pieces = [];
    this.respond({ kind: "notYet", text: "The service's members changed while the state was being read." });
  }

  #write(): void {
    const { tasks, replica } = this.parts;
    if (this.#stage !== "writing") return;
    // Any other task ends an earlier serialization.
    tasks.run({ type: "ping" });
    tasks.repeat({ type: "write", ...(this.path && { path: this.path }) }, (result) => {
      if (this.#stage !== "writing" || replica.copy === null) return false;
      if ("failure" in result) {
        this.respond({ kind: "refused", text: result.failure });
        this.cancel();
        return false;
      }
      if (result.line !== null) {
        for (const piece of piecesOf(result.line)) this.#pieces.push(piece);
        return true;
      }
      const characters = this.#pieces.reduce((sum, { text }) => sum + text.length, 0);
      const reply = resultOf({ head: { copy: replica.copy, nowMs: replica.nowMs }, characters });
      this.#whenRevealable(() => {
        if (this.#stage !== "writing") return;
        this.#stage = "complete";
        this.#pieces.reverse();
        this.respond(reply);
      });
      return false;
    });
  }

  /** Calls `reveal` when the entries applied so far are committed, and the round is known to be the latest one. */
  #whenRevealable(reveal: () => void): void {
    const { serving } = this;
    if (serving === null) reveal();
    else
      serving.commit.after(serving.copy.applied, () => {
        if (this.#stage === "writing") serving.confirmations.confirm(reveal);
      });
  }
}
