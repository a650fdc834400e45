import { invariantViolated } from "@corosync/support";

/**
 * The maximum number of this member's `commands` messages that are sent but not yet delivered. Commands that are
 * proposed while the member is at this limit are batched into a later message.
 */
const MESSAGES_IN_FLIGHT = 4;
/**
 * No more commands are added to a message once it has reached this size. A command is never split, so a message can be
 * larger.
 */
const MESSAGE_BYTES = 256 * 1024;

/**
 * The result of a command, as reported to its proposer. "unknown" means that the command may or may not have been
 * applied.
 */
export type Outcome = { readonly value: unknown } | "unknown";

/** A command that the local program has submitted, with the callback for its outcome. */
export interface Proposal {
  readonly command: Uint8Array;
  /**
   * True if the command changes a program's data. False for bookkeeping, whose loss no program would notice. In an
   * election, a log that contains only bookkeeping may be discarded in favour of a log with writes.
   */
  readonly isWrite: boolean;
  /**
   * Called once with the command's outcome, unless the proposal has been cancelled. Must not call back into the
   * replica.
   */
  settle(outcome: Outcome): void;
}

/** The proposals that are sent together in one `commands` message. */
interface Batch {
  readonly sequence: number;
  readonly proposals: readonly Proposal[];
}

/**
 * Holds this member's proposals until their outcome is known.
 *
 * The problem: a term can end while a message is in flight. The message may or may not be in the log of the next term.
 * Sending it again could apply a command twice, and not sending it again could lose the command.
 *
 * The approach: a member sends nothing in a new term until it has applied the term's first entry, and with it all
 * earlier entries. Any earlier message that the member has not applied by then will never be applied, so it is safe to
 * send its commands again. If the member has installed a snapshot instead, it cannot tell which messages the snapshot
 * includes, and reports their outcome as "unknown".
 *
 * Example: node 1 sends its messages 5 and 6 in term 3, and the ring splits. The log of term 4 contains only message 5.
 * Node 1 applies message 5 and reports its results. After applying the first entry of term 4, node 1 sends the commands
 * of message 6 again, as message 7.
 */
export class Proposals {
  /** The proposals that are waiting to be sent, oldest first. */
  queued: Proposal[] = [];
  readonly #sent: Batch[] = [];
  /** The proposals that were cancelled after they had been sent. These proposals are neither settled nor sent again. */
  readonly #cancelled = new WeakSet<Proposal>();
  #sequence = 0;
  #inFlight = 0;

  get isIdle(): boolean {
    return this.queued.length === 0 && this.#sent.length === 0;
  }

  /**
   * Cancels a proposal, so that it is never sent again and its `settle` is not called.
   * @returns true if the proposal was still queued, and so will not be applied; false if it has been sent, and may
   *   still be applied
   */
  cancel(proposal: Proposal): boolean {
    const at = this.queued.indexOf(proposal);
    if (at >= 0) this.queued.splice(at, 1);
    else this.#cancelled.add(proposal);
    return at >= 0;
  }

  /**
   * Takes the next batch of proposals from the queue, and records it as sent. Returns null if the queue is empty, or if
   * too many messages are in flight.
   * @param isAwaited true if a read is waiting to be sent after these proposals. The limit on messages in flight is
   *   then ignored.
   */
  next(isAwaited = false): Batch | null {
    if ((this.#inFlight >= MESSAGES_IN_FLIGHT && !isAwaited) || this.queued.length === 0) return null;
    let count = 0;
    for (let bytes = 0; count < this.queued.length && bytes < MESSAGE_BYTES; count++)
      bytes += this.queued[count]!.command.length;
    const batch = { sequence: ++this.#sequence, proposals: this.queued.splice(0, count) };
    this.#sent.push(batch);
    this.#inFlight++;
    return batch;
  }

  /** Called when the ring has delivered one of this member's own `commands` messages. */
  delivered(): void {
    this.#inFlight--;
  }

  /** Called when one of this member's messages has been applied. Passes each command's result to its proposal. */
  applied(sequence: number, results: readonly unknown[]): void {
    const batch = this.#sent[0];
    // Ignore a message that was sent before a snapshot was installed. Its outcome has already been reported as unknown.
    if (batch === undefined || sequence < batch.sequence) return;
    if (sequence !== batch.sequence)
      invariantViolated(`this member's message ${sequence} was applied before its message ${batch.sequence}`);
    this.#sent.shift();
    for (const [i, proposal] of batch.proposals.entries())
      if (!this.#cancelled.has(proposal)) proposal.settle({ value: results[i] });
  }

  /**
   * Called when the first entry of a new term has been applied. Proposals that were sent earlier but have not been
   * applied are not in the log, so this method puts them back at the front of the queue.
   */
  beginTerm(): void {
    this.#inFlight = 0;
    this.queued = [...this.#takeSent(), ...this.queued];
  }

  /**
   * Called when a snapshot has been installed. Settles all sent proposals as "unknown", because the snapshot may or may
   * not include them.
   */
  snapshotRestored(): void {
    for (const proposal of this.#takeSent()) proposal.settle("unknown");
  }

  #takeSent(): Proposal[] {
    const sent = this.#sent.splice(0).flatMap(({ proposals }) => proposals);
    return sent.filter((proposal) => !this.#cancelled.has(proposal));
  }
}
