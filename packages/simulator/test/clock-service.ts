import { defineService } from "@corosync/service";

/** A timer, with the virtual time at which its command was sent. */
export interface Lease {
  readonly id: number;
  readonly sentAtMs: number;
  readonly delayMs: number;
}

/** A command has seen an earlier `now` than the previous command, which was sent at the virtual time `sinceMs`. */
export interface Decrease {
  readonly byMs: number;
  readonly sinceMs: number;
}

export interface Leases {
  /** The `now` of the last command, and the virtual time at which that command was sent. */
  last: { readonly now: number; readonly sentAtMs: number };
  decrease: Decrease | null;
  readonly pending: Map<number, Lease>;
  readonly expired: Lease[];
}

/** A service that records what its commands and timers learn about the time. */
export function leases(requireQuorum: boolean) {
  return defineService({
    name: "leases",
    id: 20,
    initial: (): Leases => ({
      last: { now: 0, sentAtMs: 0 },
      decrease: null,
      pending: new Map(),
      expired: [],
    }),
    commands: {
      take(state, lease: Lease, { now, members, timers }) {
        const { last } = state;
        if (now < last.now) state.decrease = { byMs: last.now - now, sinceMs: last.sentAtMs };
        state.last = { now, sentAtMs: lease.sentAtMs };
        state.pending.set(lease.id, lease);
        timers.set(`${lease.id}`, lease.delayMs, "expire", lease);
        return { now, members: [...members] };
      },
    },
    timerCommands: {
      expire({ pending, expired }, lease: Lease) {
        pending.delete(lease.id);
        expired.push(lease);
      },
    },
    ...(requireQuorum ? { requireQuorum } : { merge: mergeLeases }),
  });
}

function mergeLeases(parts: readonly { readonly state: Leases }[]): Leases {
  const states = parts.map(({ state }) => state);
  return {
    last: states.map(({ last }) => last).reduce((a, b) => (b.now > a.now ? b : a)),
    decrease: null,
    pending: new Map(states.flatMap(({ pending }) => [...pending])),
    expired: [],
  };
}
