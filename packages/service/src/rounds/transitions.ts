import { invariantViolated } from "@corosync/support";

/**
 * The states of a service on one node. Each state is listed with the states that may follow it.
 *
 * A node has three states at once, because they change independently. For example, a node that has fallen behind still
 * serves its round until the ring delivers its withdrawal, and a node that is leaving still takes part in new rounds
 * until its open calls are answered.
 */
export const TRANSITIONS = {
  /** Whether the node takes part in the rounds; see participation.ts. */
  participation: {
    restarting: ["rejoining", "restarting", "left"],
    rejoining: ["active", "withdrawn", "restarting", "left"],
    active: ["behind", "rejoining", "suspended", "withdrawn", "restarting", "left"],
    behind: ["active", "rejoining", "suspended", "withdrawn", "restarting", "left"],
    suspended: ["active", "rejoining", "withdrawn", "restarting", "left"],
    withdrawn: ["active", "rejoining", "withdrawn", "restarting", "left"],
    left: [],
  },
  /** How far one round has come; see round.ts. Each new round begins with `announcing`. */
  round: {
    announcing: ["waiting", "exchanging", "ended"],
    waiting: ["ended"],
    exchanging: ["serving", "ended"],
    serving: ["ended"],
    ended: [],
  },
  /** How far the node's stop has come; see departure.ts. */
  departure: {
    staying: ["leaving", "stopped"],
    leaving: ["saving", "stopped"],
    saving: ["stopped"],
    stopped: [],
  },
} as const;

type Subject = keyof typeof TRANSITIONS;

interface State<Of extends Subject> {
  readonly name: keyof (typeof TRANSITIONS)[Of] & string;
  /** Cancels the timer that the state has started, if it has one. */
  cancelTimer?: (() => void) | undefined;
}

/** Holds a current state, and allows only the transitions in `TRANSITIONS`. No timer outlasts its state. */
export class CurrentState<Of extends Subject, Value extends State<Of>> {
  #value: Value;

  constructor(
    private readonly subject: Of,
    initial: Value,
  ) {
    this.#value = initial;
  }

  get value(): Value {
    return this.#value;
  }

  enter(next: Value): void {
    const { name, cancelTimer } = this.#value;
    const successors: Readonly<Record<string, readonly string[]>> = TRANSITIONS[this.subject];
    if (!successors[name]?.includes(next.name))
      invariantViolated(`the ${this.subject} of a service changes from ${name} to ${next.name}`);
    cancelTimer?.();
    this.#value = next;
  }
}
