import {
  comparePositions,
  type MembershipEvent,
  type Position,
  type PositionedEvent,
} from "./event-order.ts";

/** Events of one connection, in its own order. */
export interface MergeInput {
  readonly events: AsyncIterator<PositionedEvent>;
  /** The steps that this connection reports in every change, in ascending order. There is at least one. */
  readonly steps: readonly number[];
}

/** `reconnected` means that the connection is restored while others are still disconnected. */
type State = "connected" | "disconnected" | "reconnected" | "ended";

/** One connection of a merge. It reads one event ahead. */
class Input {
  readonly #input: MergeInput;
  readonly #arrived: () => void;
  state: State = "connected";
  /** The event that has been read from the connection but not yet passed on. */
  head: PositionedEvent | null = null;
  /** The position of the last event that was passed on. */
  #last: Position | null = null;
  #isReading = false;
  /** Set if the input has ended because reading failed. */
  failure: { readonly error: unknown } | null = null;

  /** @param arrived called when an event has been read, or the input has ended */
  constructor(input: MergeInput, arrived: () => void) {
    this.#arrived = arrived;
    this.#input = input;
  }

  /** Reads the next event, unless a read is under way. Returns false if the input has a `head` already, or has ended. */
  pull(): boolean {
    if (this.head !== null || this.state === "ended") return false;
    if (!this.#isReading) void this.#next();
    return true;
  }

  /** Passes on the input's `head`, which the caller has found to be set and hands in. */
  take({ position, event }: PositionedEvent): MembershipEvent {
    this.#last = position;
    this.head = null;
    return event;
  }

  /** Whether this input can no longer produce an event that belongs before `position`. */
  hasPassed(position: Position): boolean {
    if (this.state === "disconnected" || this.state === "ended") return true;
    if (this.head !== null)
      return this.head.position === null || comparePositions(this.head.position, position) >= 0;
    if (this.#last === null) return false;
    if (this.#last.ring !== position.ring) return this.#last.ring > position.ring;
    const { steps } = this.#input;
    const reportedStep = this.#last.step;
    // The input must have reported each of its steps that precede the position, and at least its first step.
    const isNeeded = (step: number) => step < position.step || step === steps[0];
    return !steps.some((step) => step > reportedStep && isNeeded(step));
  }

  async #next(): Promise<void> {
    this.#isReading = true;
    try {
      const { value, done } = await this.#input.events.next();
      if (done === true) this.state = "ended";
      else this.head = value;
    } catch (error) {
      this.state = "ended";
      this.failure = { error };
    } finally {
      this.#isReading = false;
      this.#arrived();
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
  const merge = new Merge(inputs);
  for (;;) {
    const event = merge.next();
    if (event !== null) {
      yield event;
      continue;
    }
    const hasMore = await merge.arrival();
    if (!hasMore) return;
  }
}

interface WaitingEvent extends PositionedEvent {
  readonly input: Input;
  readonly position: Position;
}

type Arrival = "arrived" | "timedOut";

class Merge {
  readonly #inputs: readonly Input[];
  /** Whether the loss of a connection has been reported. */
  #lost = false;
  /** Ends the current wait. Racing the inputs' promises instead would leave a reaction on the quiet ones for every event. */
  #wake: (outcome: Arrival) => void = () => undefined;

  constructor(inputs: readonly MergeInput[]) {
    this.#inputs = inputs.map((input) => new Input(input, () => this.#wake("arrived")));
  }

  /** The next event, or null when it has not come yet. */
  next(): MembershipEvent | null {
    for (const input of this.#inputs) {
      const { head } = input;
      // Only the events about a connection have no position. They wait for nothing.
      if (head === null || head.position !== null) continue;
      const event = this.#connectionChanged(input, input.take(head));
      if (event !== null) return event;
    }
    const first = this.#earliest();
    if (first === null) return null;
    const isCertain = this.#inputs.every((input) => input === first.input || input.hasPassed(first.position));
    return isCertain ? first.input.take(first) : null;
  }

  /** The waiting event with the lowest position. Restored connections do not count while another is still lost. */
  #earliest(): WaitingEvent | null {
    const anyDisconnected = this.#inputs.some(({ state }) => state === "disconnected");
    let first: WaitingEvent | null = null;
    for (const input of this.#inputs) {
      if (input.head === null || (anyDisconnected && input.state === "reconnected")) continue;
      const { position, event } = input.head;
      if (position === null) continue;
      if (first === null || comparePositions(position, first.position) < 0)
        first = { input, position, event };
    }
    return first;
  }

  /** Waits for the next event. False when all inputs have ended. @throws the error of an input */
  async arrival(): Promise<boolean> {
    const arrival = new Promise<Arrival>((resolve) => {
      this.#wake = resolve;
    });
    const pending = this.#inputs.filter((input) => input.pull());
    const failure = this.#inputs.find((input) => input.failure !== null)?.failure;
    if (pending.length === 0) {
      if (failure) throw failure.error;
      return false;
    }
    // After a failure, the other inputs get one turn of the event loop to deliver their earlier events.
    if (failure) setImmediate(this.#wake, "timedOut");
    if ((await arrival) === "timedOut") {
      for (const input of this.#inputs) {
        if (input.head === null) input.state = "ended";
      }
    }
    return true;
  }

  /** Reports only the first connection that is lost and the last one that is restored. */
  #connectionChanged(input: Input, event: MembershipEvent): MembershipEvent | null {
    if (event.type === "disconnected") {
      input.state = "disconnected";
      if (this.#lost) return null;
      this.#lost = true;
      return event;
    }
    input.state = "reconnected";
    if (this.#inputs.some(({ state }) => state === "disconnected")) return null;
    for (const other of this.#inputs) if (other.state === "reconnected") other.state = "connected";
    this.#lost = false;
    return event;
  }
}
