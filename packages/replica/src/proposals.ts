import type { Outcome } from "./application.ts";
import type { Proposal, ReplicaHost } from "./replica-host.ts";

/** The most messages that a member has in flight. Commands proposed while it is at the limit share a later message. */
const MESSAGES_UNDERWAY = 4;
/** The number of characters at which a message is full. Commands are never split. */
const MESSAGE_CHARACTERS = 256 * 1024;

/** Holds this member's commands until their outcome is known. They are sent again in each new term. */
export class Proposals {
  /** The commands that have never been sent, in sending order. */
  readonly waiting: Proposal[] = [];
  /** The commands that have been sent but not yet applied. */
  readonly #sent: Proposal[] = [];
  /** The sequence number of the first command in `#sent`. The others are numbered consecutively. */
  firstSent = 1;
  /** How many of `#sent` were sent in this term. */
  #sentInTerm = 0;
  #messagesUnderway = 0;
  /** The number of states of former sides that are not merged yet. */
  sides = 0;

  constructor(readonly host: ReplicaHost) {}

  get unsettled(): readonly Proposal[] {
    return [...this.#sent, ...this.waiting].filter(({ isSide }) => isSide !== true);
  }

  /** Puts the state of this member's former side before all waiting commands. */
  addSide(text: string): void {
    this.sides++;
    this.waiting.unshift({ text, isSide: true });
  }

  beginTerm(): void {
    this.#messagesUnderway = 0;
    this.#sentInTerm = 0;
  }

  /** Marks the commands sent in this term to be sent again, because the group ignored them. */
  sendAgain(): void {
    this.#sentInTerm = 0;
  }

  /** Notes that one of this member's messages is no longer in flight. */
  delivered(): void {
    this.#messagesUnderway--;
  }

  /**
   * Sends commands until the limit of messages in flight is reached.
   * @param emit sends one message: the number of its first command, and the commands as a JSON array
   * @returns whether anything was sent
   */
  send(emit: (first: number, commands: string) => void): boolean {
    const before = this.#messagesUnderway;
    while (this.#messagesUnderway < MESSAGES_UNDERWAY) {
      const isAgain = this.#sentInTerm < this.#sent.length;
      const source = isAgain ? this.#sent.slice(this.#sentInTerm) : this.waiting;
      if (source.length === 0) break;
      let count = 0;
      for (let characters = 0; count < source.length && characters < MESSAGE_CHARACTERS; count++)
        characters += source[count]!.text.length;
      const first = this.firstSent + this.#sentInTerm;
      const texts = source.slice(0, count).map(({ text, isSide }) => (isSide === true ? text : `[${text}]`));
      const commands = `[${texts.join(",")}]`;
      if (!isAgain) for (const proposal of this.waiting.splice(0, count)) this.#sent.push(proposal);
      this.#sentInTerm += count;
      this.#messagesUnderway++;
      emit(first, commands);
    }
    return this.#messagesUnderway > before;
  }

  /** Reports the outcome of a command. Earlier commands that are still unsettled get the outcome "unknown". */
  settle(number: number, outcome: Outcome): void {
    while (this.#sent.length > 0 && this.firstSent < number) this.#settleFirst("unknown");
    if (this.#sent.length > 0 && this.firstSent === number) this.#settleFirst(outcome);
  }

  /**
   * Settles as "unknown" the commands that a restored state may already contain.
   * @param has returns whether the state contains the command with that number, or null if it cannot tell
   */
  settleSkipped(has: (number: number) => boolean | null): void {
    while (this.#sent.length > 0 && has(this.firstSent) !== false) this.#settleFirst("unknown");
  }

  /** Settles all sent commands as "unknown". A member that starts over will never learn their outcome. */
  giveUpSent(): void {
    while (this.#sent.length > 0) this.#settleFirst("unknown");
  }

  #settleFirst(outcome: Outcome): void {
    this.firstSent++;
    if (this.#sentInTerm > 0) this.#sentInTerm--;
    const proposal = this.#sent.shift()!;
    if (proposal.isSide !== true) this.host.settled(proposal, outcome);
    // Merging twice does no harm, so a side is sent until it is known to be merged.
    else if (outcome === "unknown") this.waiting.push(proposal);
    else if ("error" in outcome) this.host.failed("the state of this side cannot be merged", outcome.error);
    else this.sides--;
  }
}
