import { writeSync } from "node:fs";
import { defineService } from "@corosync/service";
import * as v from "valibot";

/** The service of the tests of corosync-service. */
export const service = defineService({
  name: "notes",
  id: 20,
  requireQuorum: true,
  initial: () => ({ notes: [] }),
  schemas: { rename: v.object({ title: v.string() }) },
  commands: {
    add(state, note, { emit }) {
      emit({ type: "added", note });
      return state.notes.push(note);
    },
    announce: (_state, _argument, { emit }) => emit({ type: "announced" }),
    rename: () => undefined,
    remind: (_state, _argument, { timers }) => void timers.set("later", 3_600_000, "rename"),
    refuse(_state, message) {
      throw Object.assign(new Error(message), { code: "FULL", data: new Set([1n]) });
    },
    speak(state, text) {
      console.log("out", text);
      console.error("err", text);
      state.notes();
    },
    large: () => "x".repeat(2 ** 20),
    hang() {
      writeSync(2, "hanging\n");
      for (;;);
    },
  },
  queries: {
    count: (state) => state.notes.length,
    echo: (_state, value) => value,
    lines: (_state, count) => Array.from({ length: count }, (_, i) => i),
  },
});
