/**
 * Takes the portions of the round's only part, if this node lacks that part, and passes them to an `IncomingState`.
 *
 * The sender waits for no receiver. So if too much is waiting here, this node ignores the rest of the transfer, works off
 * what it has, and requests another round. The sender then continues at the cursor that this node announces.
 */
import type { IncomingState } from "../journal/incoming-state.ts";
import type { LocalReplica } from "../journal/local-replica.ts";
import type { Member } from "../protocol/caller.ts";
import type { Piece, PortionEnd } from "../protocol/messages.ts";

export interface ReceiverParts {
  readonly replica: Pick<LocalReplica, "incoming" | "isLoaded" | "receive" | "journal">;
}

export class PartReceiver {
  /** Null until the first portion for this node. */
  incoming: IncomingState | null = null;
  #isTaking = true;

  /**
   * @param canResume false if the sender replaces its journal at the end of the transfer
   * @param finished called when all portions that this node has taken are loaded and stored
   */
  constructor(
    private readonly parts: ReceiverParts,
    private readonly canResume: boolean,
    private readonly finished: (isComplete: boolean) => void,
  ) {}

  take(sender: Member, pieces: readonly Piece[], { begins, cursor, isLast }: PortionEnd): void {
    const { replica } = this.parts;
    if (begins === "rest") this.incoming ??= replica.incoming;
    else if (begins === "state" || (begins === "entries" && replica.isLoaded))
      this.incoming ??= replica.receive(begins === "entries");
    const { incoming } = this;
    if (incoming === null || !this.#isTaking) return;
    const isOverrun =
      this.canResume && cursor !== undefined && incoming.waitingBytes > replica.journal.sizes.joinBufferBytes;
    if (!isOverrun) {
      incoming.position = cursor && { ...sender, cursor };
      incoming.add(pieces);
    }
    if (!isOverrun && !isLast) return;
    this.#isTaking = false;
    incoming.whenFinished(() => this.finished(!isOverrun));
  }

  end(): void {
    this.incoming?.whenFinished(null);
  }
}
