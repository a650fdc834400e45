import { invariantViolated } from "@corosync/codec";
import type { Outcome } from "./application.ts";

/** The most messages that wait for the ring. Commands proposed while a member is at the limit share a later message. */
const MESSAGES_IN_FLIGHT = 4;
/** The number of characters at which a message is full. Commands are never split. */
const MESSAGE_CHARACTERS = 256 * 1024;

/** A command or a read barrier that a program waits for. */
export interface Proposal {
  /** The serialized command, or null for a barrier. */
  readonly text: string | null;
  /** Called once, unless the proposal is withdrawn. It must not call back into the replica. */
  settle(outcome: Outcome): void;
}

/** The proposals of one message. */
export interface Batch {
  readonly kind: "commands" | "merge";
  readonly sequence: number;
  readonly commands: readonly Proposal[];
  readonly barriers: readonly Proposal[];
}

/**
 * Holds this member's proposals until their outcome is known. A member sends only after it has applied the first entry
 * of the term. It then knows that its earlier messages which it has not applied will never be, so no command can get
 * into the log twice.
 */
export class Proposals {
  #commands: Proposal[] = [];
  #barriers: Proposal[] = [];
  /** The states of former sides, which go before all commands. */
  #sides: Proposal[] = [];
  #sent: Batch[] = [];
  /** Proposals that were given up after they had been sent. */
  readonly #withdrawn = new WeakSet<Proposal>();
  #sequence = 0;
  #inFlight = 0;

  /** Whether the state of a former side still has to be merged. */
  get hasSide(): boolean {
    return this.#sides.length > 0 || this.#sent.some(({ kind }) => kind === "merge");
  }

  add(proposal: Proposal): void {
    (proposal.text === null ? this.#barriers : this.#commands).push(proposal);
  }

  addSide(side: Proposal): void {
    this.#sides.push(side);
  }

  /** @returns false if the proposal is on its way, and may be applied. It is not sent again in either case. */
  withdraw(proposal: Proposal): boolean {
    const list = proposal.text === null ? this.#barriers : this.#commands;
    const at = list.indexOf(proposal);
    if (at >= 0) list.splice(at, 1);
    else this.#withdrawn.add(proposal);
    return at >= 0;
  }

  /** Returns the proposals for the next message, if there are any and the ring has room. */
  next(mayWrite: boolean): Batch | null {
    if (this.#inFlight >= MESSAGES_IN_FLIGHT) return null;
    const kind = mayWrite && this.#sides.length > 0 ? "merge" : "commands";
    let count = 0;
    for (let length = 0; mayWrite && count < this.#commands.length && length < MESSAGE_CHARACTERS; count++)
      length += this.#commands[count]!.text!.length;
    if (kind === "commands" && count === 0 && this.#barriers.length === 0) return null;
    const commands = kind === "merge" ? this.#sides.splice(0, 1) : this.#commands.splice(0, count);
    const batch = { kind, sequence: ++this.#sequence, commands, barriers: this.#barriers.splice(0) } as const;
    this.#sent.push(batch);
    this.#inFlight++;
    return batch;
  }

  /** Notes that the ring has delivered one of this member's messages. */
  delivered(): void {
    this.#inFlight--;
  }

  /** Reports the outcomes of a message that has been applied. */
  applied(sequence: number, outcomes: readonly Outcome[]): void {
    const batch = this.#sent[0];
    // The outcome of a message from before a snapshot was restored has already been reported as unknown.
    if (batch === undefined || sequence < batch.sequence) return;
    if (sequence !== batch.sequence)
      invariantViolated(`own message ${sequence} is applied before ${batch.sequence}`);
    this.#sent.shift();
    for (const [i, proposal] of batch.commands.entries()) this.#settle(proposal, outcomes[i]!);
    for (const barrier of batch.barriers) this.#settle(barrier, { value: undefined });
  }

  /** Queues the messages of earlier terms again, which are not in the log. */
  beginTerm(): void {
    this.#inFlight = 0;
    this.#requeue(true);
  }

  /** Gives up the commands that a restored snapshot may or may not contain. Barriers and sides can be repeated. */
  snapshotRestored(): void {
    this.#requeue(false);
  }

  #requeue(repeatsCommands: boolean): void {
    const sent = this.#sent.splice(0);
    const isWanted = (proposal: Proposal) => !this.#withdrawn.has(proposal);
    const commandsOf = (kind: Batch["kind"]) =>
      sent.flatMap((batch) => (batch.kind === kind ? batch.commands : []));
    this.#barriers = [...sent.flatMap(({ barriers }) => barriers).filter(isWanted), ...this.#barriers];
    this.#sides = [...commandsOf("merge"), ...this.#sides];
    if (repeatsCommands) this.#commands = [...commandsOf("commands").filter(isWanted), ...this.#commands];
    else for (const proposal of commandsOf("commands")) this.#settle(proposal, "unknown");
  }

  #settle(proposal: Proposal, outcome: Outcome): void {
    if (!this.#withdrawn.has(proposal)) proposal.settle(outcome);
  }

  /** The commands and barriers whose outcome is not known yet. */
  get unsettled(): Proposal[] {
    const sent = this.#sent.flatMap(({ kind, commands, barriers }) => [
      ...(kind === "merge" ? [] : commands),
      ...barriers,
    ]);
    return [
      ...sent.filter((proposal) => !this.#withdrawn.has(proposal)),
      ...this.#commands,
      ...this.#barriers,
    ];
  }
}
