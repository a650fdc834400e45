// This service wrote files in directories/commits, so its name, id, state and operations must stay as they are.
import { defineService } from "@corosync/service";

const CENTURY_MS = 100 * 365 * 24 * 60 * 60 * 1000;

/** Keeps notes in every partition. A lent note has a timer that would remove it. */
export const service = defineService({
  name: "notes",
  id: 21,
  initial: () => new Map(),
  commands: {
    put: (state, /** @type {[string, unknown]} */ [key, value]) => state.set(key, value).size,
    remove: (state, /** @type {string} */ key) => state.delete(key),
    lend(state, /** @type {string} */ key, { timers }) {
      state.set(key, "lent");
      timers.set(key, CENTURY_MS, "remove", key);
    },
    /** Returns whether the note's timer was pending. */
    keep: (_, /** @type {string} */ key, { timers }) => timers.cancel(key),
  },
  queries: { all: (state) => state },
  merge: (parts) => new Map(parts.toReversed().flatMap(({ state }) => [...state])),
});
