import type { EntryLog } from "./entry-log.ts";
import { isMajority } from "./log-choice.ts";
import { encodePlace } from "./messages.ts";
import type { ReplicaHost } from "./replica-host.ts";

/**
 * Tracks how much of the log each member has in one term, and reports this member's progress to the others.
 *
 * "Have" is a promise to keep the log up to a place, and an entry is agreed when a majority has promised it. "Seen"
 * promises nothing. Either message proves to its receivers that their logs have no hole up to that place, because the
 * ring never delivers a message without those that its sender had received. Entries on a disk and lists of voters are
 * promised only after that proof, so they are first seen and then had. Commands in memory are promised at once.
 */
export class Confirmations {
  /** The highest place that each member has promised. */
  readonly haves = new Map<string, number>();
  #toldSeen = 0;
  #toldHave = 0;
  /** The others were a majority before this member's last promise arrived, so its next one is not urgent. */
  #isSpare = false;

  constructor(
    readonly term: number,
    readonly id: string,
    readonly log: EntryLog,
    readonly host: ReplicaHost,
    readonly hasDisk: boolean,
  ) {}

  /** The place that can be promised without further proof, or 0. Messages with commands carry it along. */
  get promisable(): number {
    return this.hasDisk || this.log.votersAt > this.log.certain ? 0 : this.log.last;
  }

  /** Notes that this member has sent commands, and `promisable` with them. */
  proposed(): void {
    this.#toldHave = Math.max(this.#toldHave, this.promisable);
    this.#isSpare = false;
  }

  /**
   * Reports this member's progress to the group.
   * @param all whether to include confirmations that are not urgent
   * @returns whether a confirmation was held back
   */
  tell(all: boolean): boolean {
    const { last, certain, voters, votersAt } = this.log;
    if (this.hasDisk && certain > this.#toldHave && certain >= votersAt) {
      this.#toldHave = certain;
      this.host.promise(encodePlace("have", this.term, certain));
    }
    if (last <= this.#toldHave) return false;
    // A proposer waits for the others' promises. They need its own after that, and its next commands mostly carry it.
    const isAwaiting = certain < last && voters.length > 1 && this.log.at(last).from === this.id;
    if (!all && (isAwaiting || this.#isSpare)) return true;
    if (this.promisable > 0) {
      this.#toldHave = last;
      this.host.send(encodePlace("have", this.term, last));
    } else if (last > this.#toldSeen) {
      this.#toldSeen = last;
      this.host.send(encodePlace("seen", this.term, last));
    }
    return false;
  }

  /**
   * Records a member's promise.
   * @returns the last place that a majority has
   */
  hear(from: string, place: number): number {
    const { voters, certain } = this.log;
    if (from === this.id && !this.hasDisk) this.#isSpare = this.#cameLate(place);
    if (place > this.#haveOf(from)) this.haves.set(from, place);
    // Without a disk this member need not wait for its own promise.
    const haveOf = (id: string) => (id === this.id && !this.hasDisk ? certain : this.#haveOf(id));
    let agreed = 0;
    for (const voter of voters) {
      const have = haveOf(voter);
      if (have > agreed && isMajority(voters, (id) => haveOf(id) >= have)) agreed = have;
    }
    return agreed;
  }

  /** Whether a majority has promised a place. The answer is the same at every member, at one point of the order. */
  isPromised(place: number): boolean {
    return isMajority(this.log.voters, (id) => this.#haveOf(id) >= place);
  }

  /** Whether the proposer of the commands at a place already has its majority without this member. */
  #cameLate(place: number): boolean {
    if (place <= this.log.start) return false;
    const { from, commands } = this.log.at(place);
    if (commands === "" || from === this.id) return false;
    return isMajority(this.log.voters, (id) => id === from || (id !== this.id && this.#haveOf(id) >= place));
  }

  #haveOf(id: string): number {
    return this.haves.get(id) ?? 0;
  }
}
