import type { Confirmations } from "./confirmations.ts";
import type { EntryLog } from "./entry-log.ts";
import {
  decodeMessage,
  encodeCommands,
  encodeJson,
  encodePlace,
  encodeReceipt,
  type Invitation,
} from "./messages.ts";
import type { Proposals } from "./proposals.ts";
import type { Lines, Process, ReplicaHost } from "./replica-host.ts";

/** A member starts a solo when it has written this many entries between two ticks, and nobody else has written. */
export const SOLO_ENTRIES = 50;
/** How long the others may take to connect. The courier gives up a little earlier, and so can tell why. */
const CONNECT_MS = 2000;
/** How long a member may take to confirm an entry. It is checked only at each tick. */
const RECEIPT_MS = 200;
/** The pause after a solo that failed. It doubles with each further failure. */
const PAUSE_MS = { first: 1000, longest: 64_000 };

/** The parts of a replica that a solo works with. */
export interface Stage {
  readonly log: EntryLog;
  readonly proposals: Proposals;
  readonly host: ReplicaHost;
  /** Applies the entries up to a place that a majority has. */
  agree(place: number): void;
  requestRound(): void;
}

/**
 * Lets a member that is the only writer send its commands straight to the others. Through the group, a write and its
 * confirmation each wait for the token and wake every daemon, although a single writer needs no help with the order.
 *
 * 1. The writer *invites* the others, and each opens a line to it.
 * 2. It *announces* the solo through the group. The announcement is the last entry that the group adds in this term.
 * 3. When all have confirmed that entry through the group, their logs are equal and have no hole. The writer now
 *    *leads*, as a leader does in Raft: it appends its commands, sends them on the lines, and counts the receipts.
 *
 * A solo ends with its term. Any member ends it by requesting a round, when it has something to write or when the
 * lines fall silent. A round needs only a majority, so the others can go on when a soloist hangs or dies.
 */
export class Solo {
  /** The term of the last solo that was announced. */
  lastTerm = -1;
  /** The member that has announced a solo in this term, and the place of its announcement. */
  #soloist: string | null = null;
  #announcedAt = 0;
  #role: "none" | "invites" | "announces" | "leads" | "follows" = "none";
  #isEnding = false;
  #lines: Lines | null = null;
  #confirmations!: Confirmations;
  /** The end of the log at the previous tick of this term. */
  #lastAtTick: number | null = null;
  /** The place that was last reported on the lines: as agreed by the soloist, as received by the others. */
  #told = 0;

  /** The last receipt of each invited member, which is -1 until it connects and sends a receipt for place 0. */
  #receipts = new Map<string, number>();
  /** A place that some member has not confirmed yet, and the time by which all must have done so. */
  #due: { readonly place: number; readonly ms: number } | null = null;
  #pauseMs = 0;
  #notBeforeMs = 0;

  /** @param entries the threshold that `SOLO_ENTRIES` describes */
  constructor(
    readonly stage: Stage,
    readonly entries: number,
  ) {}

  /** Whether the group has stopped adding entries in this term. */
  get isOn(): boolean {
    return this.#soloist !== null;
  }

  beginTerm(confirmations: Confirmations): void {
    this.#confirmations = confirmations;
  }

  /** Closes the lines. A member must confirm nothing more once it has described its log in a greeting. */
  endTerm(): void {
    this.#hangUp();
    this.#soloist = null;
    this.#isEnding = false;
    this.#lastAtTick = null;
  }

  /** Requests the round that ends the solo. */
  interrupt(): void {
    if (!this.#isEnding) this.stage.requestRound();
    this.#isEnding = true;
  }

  /** Starts a solo if this member writes alone, and ends one that is idle or stuck. */
  tick(present: readonly string[]): void {
    const { log, host } = this.stage;
    const before = this.#lastAtTick;
    this.#lastAtTick = log.last;
    if (this.isOn) {
      if (before === log.last || this.#isOverdue) this.interrupt();
    } else if (this.#role === "invites") {
      if (this.#isOverdue) this.#hangUp();
    } else if (this.#role !== "announces" && before !== null && host.nowMs() >= this.#notBeforeMs) {
      const isSettled = present.length > 1 && present.every((id) => log.voters.includes(id));
      if (isSettled && this.#wroteAloneSince(before)) this.#invite(present);
    }
  }

  /** Handles an announcement that the group has delivered. */
  announced(soloist: string): void {
    const { log } = this.stage;
    const { term } = this.#confirmations;
    log.append({ term, voters: null, from: "solo", first: 0, timeMs: 0, commands: "" });
    this.lastTerm = term;
    this.#soloist = soloist;
    this.#announcedAt = log.last;
    this.#told = log.last;
    if (this.#role === "announces") this.#expect(log.last, RECEIPT_MS);
    // The soloist may have been removed from the voters since its invitation, and only voters may write.
    if (!log.voters.includes(soloist)) this.#hangUp();
  }

  /**
   * Sends the commands and confirmations of a solo.
   * @returns false if no solo is announced or about to be, so that they go through the group
   */
  flush(): boolean {
    if (!this.isOn) return this.#role === "announces";
    const { log, proposals } = this.stage;
    const { id, haves } = this.#confirmations;
    if (log.last === this.#announcedAt) this.#confirmations.tell(true);
    if (this.#soloist !== id) {
      if (log.last > this.#told) this.#lines?.send(encodeReceipt(id, log.last));
      this.#told = log.last;
      if (proposals.waiting.length > 0) this.interrupt();
      return true;
    }
    const hasConfirmed = (member: string) => haves.get(member) === this.#announcedAt;
    if (this.#role === "announces" && [...this.#receipts.keys()].every(hasConfirmed)) {
      this.#role = "leads";
      this.#due = null;
    }
    if (this.#role === "leads") this.#lead();
    return true;
  }

  // ---- The soloist ----

  #wroteAloneSince(place: number): boolean {
    const { log } = this.stage;
    const { id, hasDisk } = this.#confirmations;
    // With disks a write mostly waits for them, so a solo would gain little.
    if (hasDisk || log.last - place < this.entries) return false;
    return log.part(Math.max(place, log.start), log.last).entries.every(({ from }) => from === id);
  }

  #invite(present: readonly string[]): void {
    const { id, term } = this.#confirmations;
    this.#hangUp();
    this.#receipts = new Map(present.filter((other) => other !== id).map((other) => [other, -1]));
    this.#lines = this.stage.host.invite(term, this.#receipts.size, (bytes) => this.#takeReceipt(bytes));
    this.#role = "invites";
    this.#expect(0, CONNECT_MS);
  }

  #lead(): void {
    const { log, proposals, host } = this.stage;
    const { id, term } = this.#confirmations;
    const hasSent = proposals.send((first, commands) => {
      const timeMs = host.timeMs();
      this.#lines?.send(encodeCommands(term, first, timeMs, log.agreed, commands));
      this.#append(id, first, timeMs, commands);
      if (this.#due === null) this.#expect(log.last, RECEIPT_MS);
    });
    // With at most three voters, each of the others knows that it is a majority together with the soloist.
    if (!hasSent && log.agreed > this.#told && log.voters.length > 3)
      this.#lines?.send(encodePlace("have", term, log.agreed));
    this.#told = log.agreed;
  }

  #takeReceipt(bytes: Uint8Array): void {
    const { log, proposals, host } = this.stage;
    const receipt = decodeMessage(bytes);
    if (receipt?.kind !== "receipt" || !this.#receipts.has(receipt.id) || receipt.place > log.last) return;
    this.#receipts.set(receipt.id, receipt.place);
    const allHave = Math.min(...this.#receipts.values());
    if (this.#role === "invites" && allHave === 0) {
      this.#role = "announces";
      host.send(encodeJson({ kind: "solo", term: this.#confirmations.term }));
    }
    if (this.#role !== "leads") return;
    if (allHave === log.last) this.#due = null;
    else if (allHave >= (this.#due?.place ?? 0)) this.#expect(log.last, RECEIPT_MS);
    const agreed = this.#confirmations.hear(receipt.id, receipt.place);
    for (let place = Math.max(log.agreed, this.#announcedAt); place < agreed; place++) proposals.delivered();
    this.stage.agree(agreed);
  }

  #expect(place: number, withinMs: number): void {
    this.#due = { place, ms: this.stage.host.nowMs() + withinMs };
  }

  get #isOverdue(): boolean {
    return this.#due !== null && this.stage.host.nowMs() > this.#due.ms;
  }

  // ---- The other members ----

  /** Handles an invitation that the group has delivered. It replaces any earlier one. */
  invited(from: string, sender: Process, invitation: Invitation): void {
    const { id, term } = this.#confirmations;
    if (from === id || invitation.term !== term || this.isOn || this.#role === "announces") return;
    this.#hangUp();
    this.#role = "follows";
    this.#lines = this.stage.host.accept(sender, invitation, (bytes) => this.#follow(from, bytes));
    this.#lines?.send(encodeReceipt(id, 0));
  }

  /** On a line, the place in "commands" and "have" is the one that a majority has. */
  #follow(from: string, bytes: Uint8Array): void {
    const { log } = this.stage;
    const message = from === this.#soloist ? decodeMessage(bytes) : null;
    if (message?.kind === "commands" && message.has <= log.last) {
      this.#append(from, message.first, message.timeMs, message.commands);
      this.stage.agree(Math.max(message.has, this.#confirmations.hear(from, log.last)));
    } else if (message?.kind === "have" && message.place <= log.last) this.stage.agree(message.place);
    // Skipping a message would leave a hole in the log.
    else this.#hangUp();
  }

  // ---- Both ----

  #append(from: string, first: number, timeMs: number, commands: string): void {
    const { log } = this.stage;
    log.append({ term: this.#confirmations.term, voters: null, from, first, timeMs, commands });
    log.certain = log.last;
  }

  #hangUp(): void {
    if (this.#isOverdue) {
      this.#pauseMs = Math.min(Math.max(2 * this.#pauseMs, PAUSE_MS.first), PAUSE_MS.longest);
      // The random part separates states that share a port.
      const { host } = this.stage;
      this.#notBeforeMs = host.nowMs() + this.#pauseMs + (host.random() % PAUSE_MS.first);
    } else if (this.#role === "leads") this.#pauseMs = 0;
    this.#lines?.close();
    this.#lines = null;
    this.#due = null;
    this.#role = "none";
  }
}
