import { defineService } from "@corosync/service";

/** Registers in a service that requires quorum, which makes its queries linearizable. */
export const service = defineService({
  name: "registers",
  id: 20,
  requireQuorum: true,
  initial: () => ({ values: new Map<string, string>(), writes: 0 }),
  commands: {
    /**
     * Returns the number of the write. If a write is lost, its number is given out again, which shows the loss even if
     * no client reads the key before the next write.
     */
    write(state, { key, value }: { key: string; value: string }) {
      state.values.set(key, value);
      return ++state.writes;
    },
  },
  queries: { read: ({ values }, key: string) => values.get(key) },
});
