import { defineService } from "@corosync/service";

/** The service that the benchmark loads: a map of strings. */
export const service = defineService({
  name: "settings",
  id: 20,
  requireQuorum: true,
  initial: () => new Map<number, string>(),
  commands: {
    set: (settings, { key, value }: { key: number; value: string }) => settings.set(key, value).size,
  },
});
