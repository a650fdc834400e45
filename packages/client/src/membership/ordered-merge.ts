import { setImmediate as nextTurn } from "node:timers/promises";
import { comparePlaces, type MembershipEvent, type Place, type Placed } from "./event-order.ts";

/** Events of one connection, in its own order. */
export interface MergeInput {
  readonly events: AsyncIterator<Placed>;
  /** The steps that this connection reports in every change, in ascending order. */
  readonly steps: readonly number[];
}

/** `away` means that the connection is lost. `back` means that it is restored while others are still lost. */
type State = "there" | "away" | "back" | "over";

class Input {
  readonly #input: MergeInput;
  state: State = "there";
  /** The event that has been read from the connection but not yet passed on. */
  head: Placed | null = null;
  /** The place of the last event that was passed on. */
  #last: Place | null = null;
  #pending: Promise<void> | null = null;
  error: unknown = null;

  constructor(input: MergeInput) {
    this.#input = input;
  }

  /** Resolves when the next event arrives or the input ends. Returns null if there is nothing to wait for. */
  pull(): Promise<void> | null {
    if (this.head !== null || this.state === "over") return null;
    this.#pending ??= this.#next();
    return this.#pending;
  }

  give(): MembershipEvent {
    const { place, event } = this.head!;
    this.#last = place;
    this.head = null;
    return event;
  }

  /** Whether this input can no longer produce an event that belongs before `place`. */
  hasPassed(place: Place): boolean {
    if (this.state === "away" || this.state === "over") return true;
    if (this.head !== null) return this.head.place === null || comparePlaces(this.head.place, place) >= 0;
    if (this.#last === null) return false;
    if (this.#last.ring !== place.ring) return this.#last.ring > place.ring;
    const { steps } = this.#input;
    const needed = steps.filter((step) => step < place.step).at(-1) ?? steps[0]!;
    return this.#last.step >= needed;
  }

  async #next(): Promise<void> {
    try {
      const { value, done } = await this.#input.events.next();
      if (done === true) this.state = "over";
      else this.head = value;
    } catch (error) {
      this.state = "over";
      this.error = error;
    } finally {
      this.#pending = null;
    }
  }
}

/**
 * Merges connections into one order: by ring, then by the steps of a change. An event waits until all earlier events
 * have arrived or can no longer arrive. At most one event per connection waits here.
 * @throws the error of an input, after all events that have already arrived have been passed on
 */
export async function* mergeInOrder(
  inputs: readonly MergeInput[],
): AsyncGenerator<MembershipEvent, void, undefined> {
  const merge = new Merge(inputs.map((input) => new Input(input)));
  for (;;) {
    const event = merge.next();
    if (event !== null) yield event;
    else if (!(await merge.arrival())) return;
  }
}

class Merge {
  readonly #inputs: readonly Input[];
  /** Whether the loss of a connection has been reported. */
  #lost = false;

  constructor(inputs: readonly Input[]) {
    this.#inputs = inputs;
  }

  /** The next event, or null when it has not come yet. */
  next(): MembershipEvent | null {
    for (const input of this.#inputs) {
      const event = input.head?.place === null ? this.#connectionChanged(input) : null;
      if (event !== null) return event;
    }
    const away = this.#inputs.some(({ state }) => state === "away");
    let first: Input | null = null;
    for (const input of this.#inputs) {
      const place = input.head?.place;
      if (place === undefined || place === null || (away && input.state === "back")) continue;
      if (first === null || comparePlaces(place, first.head!.place!) < 0) first = input;
    }
    if (first === null) return null;
    const place = first.head!.place!;
    const certain = this.#inputs.every((input) => input === first || input.hasPassed(place));
    return certain ? first.give() : null;
  }

  /** Waits for the next event. False when all inputs have ended. @throws the error of an input */
  async arrival(): Promise<boolean> {
    const awaited = this.#inputs.flatMap((input) => input.pull() ?? []);
    const failed = this.#inputs.find(({ error }) => error !== null);
    if (awaited.length === 0) {
      if (failed !== undefined) throw failed.error;
      return false;
    }
    // After a failure, the other inputs get one turn of the event loop to deliver their earlier events.
    const isQuiet = failed === undefined ? [] : [nextTurn(true)];
    if ((await Promise.race([...awaited, ...isQuiet])) === true)
      for (const input of this.#inputs) if (input.head === null) input.state = "over";
    return true;
  }

  /** Reports only the first connection that is lost and the last one that is restored. */
  #connectionChanged(input: Input): MembershipEvent | null {
    const event = input.give();
    if (event.type === "disconnected") {
      input.state = "away";
      if (this.#lost) return null;
      this.#lost = true;
      return event;
    }
    input.state = "back";
    if (this.#inputs.some(({ state }) => state === "away")) return null;
    for (const other of this.#inputs) if (other.state === "back") other.state = "there";
    this.#lost = false;
    return event;
  }
}
