import type { Outcome } from "./application.ts";
import { encodeCommands } from "./messages.ts";
import type { Proposal, ReplicaHost } from "./replica-host.ts";

/** Own messages that may be under way; what is proposed meanwhile shares the next one. */
const MESSAGES_UNDERWAY = 4;
/** Characters of commands in a message, unless a single one is longer. */
const MESSAGE_CHARACTERS = 256 * 1024;

/** The commands that were proposed here, until it is known what came of them. They are sent again in each term. */
export class Proposals {
  /** Those that were not sent in any term yet, in the order in which they will be. */
  readonly waiting: Proposal[] = [];
  /** Sent, and not applied. */
  readonly #sent: Proposal[] = [];
  /** Number of the first of `#sent`; the others follow it. */
  firstSent = 1;
  /** How many of `#sent` were sent in this term. */
  #sentInTerm = 0;
  #messagesUnderway = 0;

  constructor(readonly host: ReplicaHost) {}

  get unsettled(): readonly Proposal[] {
    return [...this.#sent, ...this.waiting].filter(({ isSide }) => isSide !== true);
  }

  beginTerm(): void {
    this.#messagesUnderway = 0;
    this.#sentInTerm = 0;
  }

  /** The group passed over what was sent in this term. */
  sendAgain(): void {
    this.#sentInTerm = 0;
  }

  /** The group has delivered one of the messages. */
  delivered(): void {
    this.#messagesUnderway--;
  }

  /**
   * Sends as many messages as may be under way.
   * @param has up to which place this member has the log; the messages say so
   * @returns whether there was anything to send
   */
  send(term: number, has: number): boolean {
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
      this.host.send(encodeCommands(term, first, this.host.timeMs(), has, commands));
    }
    return this.#messagesUnderway > before;
  }

  /** The command with this number has its place, and so have those before it. */
  settle(number: number, outcome: Outcome): void {
    while (this.#sent.length > 0 && this.firstSent < number) this.#settleFirst("unknown");
    if (this.#sent.length > 0 && this.firstSent === number) this.#settleFirst(outcome);
  }

  /**
   * The state jumped over the places of some commands, so nobody can say what came of them.
   * @param has whether the state has the command with that number; null: it does not tell
   */
  settleSkipped(has: (number: number) => boolean | null): void {
    while (this.#sent.length > 0 && has(this.firstSent) !== false) this.#settleFirst("unknown");
  }

  /** This member begins anew, and will not hear what came of those that were sent. */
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
  }
}
