/** The checker of message agreement (spec totem 19), for the ring's tests, the simulator and the lab. */

/** The events that one member of a ring has delivered, in order. The same event has the same text at every member. */
export interface History {
  readonly member: string;
  readonly events: readonly string[];
}

/** The events that one member has delivered between one configuration change and the next. */
export interface View extends History {
  /**
   * Returns true for the event of the member's own join, if the member joined during the view. Events before the join
   * are not compared.
   */
  readonly isJoin?: ((event: string) => boolean) | undefined;
  /**
   * Returns true if a documented defect of C Corosync explains why this member lacks `event`, which belongs before
   * `events[index]`.
   */
  readonly mayLack?: (event: string, index: number) => boolean;
}

/**
 * Checks that the events which both members have delivered came in the same order (property M2 of spec totem 19).
 * Returns a description of the first difference, or null if there is none.
 */
export function orderDifference(one: History, other: History): string | null {
  const positions = new Map(one.events.map((event, index) => [event, index]));
  let last = 0;
  for (const event of other.events) {
    const position = positions.get(event) ?? last;
    if (position < last)
      return `${other.member} has "${one.events[last]}" before "${event}", ${one.member} after it`;
    last = position;
  }
  return null;
}

/**
 * Checks that two members that passed through the same configurations have delivered the same events (property M5 of
 * spec totem 19). Returns a description of the first difference, or null if there is none.
 */
export function viewDifference(one: View, other: View): string | null {
  const afterJoins = ({ events }: View) =>
    1 + Math.max(...[one, other].map(({ isJoin }) => (isJoin ? events.findIndex(isJoin) : -1)));
  let i = afterJoins(one);
  let j = afterJoins(other);
  while (i < one.events.length || j < other.events.length) {
    const here = one.events[i];
    const there = other.events[j];
    if (here === there) {
      i++;
      j++;
    } else if (here !== undefined && other.mayLack?.(here, j)) i++;
    else if (there !== undefined && one.mayLack?.(there, i)) j++;
    else return `${describe(one, i)}, but ${describe(other, j)}`;
  }
  return null;
}

function describe({ member, events }: History, index: number): string {
  return `event ${index} of ${member} is ${index < events.length ? `"${events[index]}"` : "missing"}`;
}

/** The number of views that are remembered. */
const VIEWS_MAX = 400;

/**
 * Checks that all members deliver the same events between the same configuration changes. Each member's view is added
 * when the view ends.
 */
export class ViewAgreement {
  readonly #longest = new Map<string, View>();

  /**
   * Adds a member's finished view, and compares it with the longest earlier view that has the same `path`.
   * @param path a key that identifies the configurations which the member passed through
   * @returns a description of the first difference, or null if there is none
   */
  add(path: string, view: View): string | null {
    const known = this.#longest.get(path);
    if (known === undefined || view.events.length >= known.events.length) this.#longest.set(path, view);
    if (this.#longest.size > VIEWS_MAX) this.#longest.delete(this.#longest.keys().next().value!);
    const difference = known === undefined ? null : viewDifference(known, view);
    return difference && `${path}: ${difference}`;
  }
}
