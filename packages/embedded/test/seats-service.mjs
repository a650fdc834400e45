// This service wrote files in directories/commits, so its name, id, state and operations must stay as they are.
import { defineService } from "@corosync/service";

const CENTURY_MS = 100 * 365 * 24 * 60 * 60 * 1000;

/** Sells each seat once. A held seat has a timer that would release it. */
export const service = defineService({
  name: "seats",
  id: 20,
  requireQuorum: true,
  initial: () => ({ owners: new Map(), takings: 0n, openedAt: new Date(0) }),
  commands: {
    sell(state, /** @type {{ seat: string, owner: unknown, price: bigint }} */ { seat, owner, price }) {
      if (state.owners.has(seat)) return false;
      state.owners.set(seat, owner);
      state.takings += price;
      return true;
    },
    refund: ({ owners }, /** @type {string} */ seat) => owners.delete(seat),
    hold({ owners }, /** @type {string} */ seat, { timers }) {
      owners.set(seat, null);
      timers.set(seat, CENTURY_MS, "release", seat);
    },
    /** Returns whether the seat's timer was pending. */
    keep: (_, /** @type {string} */ seat, { timers }) => timers.cancel(seat),
  },
  timerCommands: { release: ({ owners }, /** @type {string} */ seat) => owners.delete(seat) },
  queries: { all: (state) => state },
});
