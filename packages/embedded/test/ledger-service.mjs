import { defineService } from "@corosync/service";

/** A service whose state has many small objects, which are the slowest to serialize. */
export const service = defineService({
  name: "ledger",
  id: 20,
  initial: (settings) => ({
    title: settings.get("title") ?? process.env["LEDGER_TITLE"],
    accounts: new Map(),
  }),
  commands: {
    open({ accounts }, /** @type {number} */ count) {
      for (let i = 0; i < count; i++)
        accounts.set(`account ${accounts.size}`, { owner: "o".repeat(60), balance: i });
      return accounts.size;
    },
  },
  queries: { summary: ({ title, accounts }) => ({ title, size: accounts.size }) },
  merge: ([first]) => first.state,
});
