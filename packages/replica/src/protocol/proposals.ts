import { invariantViolated } from "@corosync/support";

/** The most messages that wait for the ring. Commands proposed while a member is at the limit share a later message. */
const MESSAGES_IN_FLIGHT = 4;
/** The size at which a message is full. Commands are never split. */
const MESSAGE_BYTES = 256 * 1024;

/** The result of a command, as its proposer sees it. "unknown" means that it may or may not have been applied. */
export type Outcome = { readonly value: unknown } | "unknown";

/** A command that a program waits for. */
export interface Proposal {
  readonly command: Uint8Array;
  /** False for bookkeeping, which nobody would miss. A state that has nothing else gives way to one with writes. */
  readonly isWrite: boolean;
  /** Called once, unless the proposal is cancelled. It must not call back into the replica. */
  settle(outcome: Outcome): void;
}

/** The proposals of one message. */
interface Batch {
  readonly sequence: number;
  readonly proposals: readonly Proposal[];
}

/**
 * Holds this member's proposals until their outcome is known. A member sends only after it has applied the first entry
 * of the term. It then knows that its earlier messages which it has not applied will never be, so no command can get
 * into the log twice.
 */
export class Proposals {
  /** The proposals that have not been sent. */
  queued: Proposal[] = [];
  readonly #sent: Batch[] = [];
  /** Proposals that were given up after they had been sent. */
  readonly #cancelled = new WeakSet<Proposal>();
  #sequence = 0;
  #inFlight = 0;

  get isIdle(): boolean {
    return this.queued.length === 0 && this.#sent.length === 0;
  }

  /** @returns false if the proposal is on its way, and may be applied. It is not sent again in either case. */
  cancel(proposal: Proposal): boolean {
    const at = this.queued.indexOf(proposal);
    if (at >= 0) this.queued.splice(at, 1);
    else this.#cancelled.add(proposal);
    return at >= 0;
  }

  /** Returns the proposals for the next message, if there are any and the ring has room or a read waits for them. */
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

  /** Notes that the ring has delivered one of this member's messages. */
  delivered(): void {
    this.#inFlight--;
  }

  /** Reports the results of a message that has been applied. */
  applied(sequence: number, results: readonly unknown[]): void {
    const batch = this.#sent[0];
    // The outcome of a message from before a snapshot was restored has already been reported as unknown.
    if (batch === undefined || sequence < batch.sequence) return;
    if (sequence !== batch.sequence)
      invariantViolated(`this member's message ${sequence} was applied before its message ${batch.sequence}`);
    this.#sent.shift();
    for (const [i, proposal] of batch.proposals.entries())
      if (!this.#cancelled.has(proposal)) proposal.settle({ value: results[i] });
  }

  /** Queues the messages of earlier terms again, which are not in the log. */
  beginTerm(): void {
    this.#inFlight = 0;
    this.queued = [...this.#takeSent(), ...this.queued];
  }

  /** Gives up the commands that a restored snapshot may or may not contain. */
  snapshotRestored(): void {
    for (const proposal of this.#takeSent()) proposal.settle("unknown");
  }

  #takeSent(): Proposal[] {
    const sent = this.#sent.splice(0).flatMap(({ proposals }) => proposals);
    return sent.filter((proposal) => !this.#cancelled.has(proposal));
  }
}
