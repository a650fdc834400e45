import { defineService } from "@corosync/service";

/** The service that the benchmark loads: a small map. */
export const service = defineService({
  name: "settings",
  id: 20,
  initial: () => new Map<number, string>(),
  commands: {
    set: (settings, { key, value }: { key: number; value: string }) => settings.set(key, value).size,
  },
  merge: ([first]) => first.state,
});
