import { defineService } from "@corosync/service";
import * as v from "valibot";

const ADDRESSES = Array.from({ length: 100 }, (_, index) => `192.0.2.${index + 1}`);

/** Hands out addresses from a pool. The state maps each host to its address. */
export const service = defineService({
  name: "addresses",
  id: 20,
  requireQuorum: true,
  initial: () => new Map<string, string>(),
  events: {} as { type: "assigned"; host: string; address: string },
  schemas: { assign: v.pipe(v.string(), v.nonEmpty()) },
  commands: {
    assign(assigned, host: string, { emit }) {
      const used = new Set(assigned.values());
      const address = assigned.get(host) ?? ADDRESSES.find((candidate) => !used.has(candidate));
      if (address === undefined) throw new Error("All addresses are in use.");
      assigned.set(host, address);
      emit({ type: "assigned", host, address });
      return address;
    },
    release: (assigned, host: string) => assigned.delete(host),
  },
  queries: { lookup: (assigned, host: string) => assigned.get(host) },
});
