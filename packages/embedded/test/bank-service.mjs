import { defineService } from "@corosync/service";

const FEE = 1;
/** Libraries keep such references to protect themselves from changes to the built-in classes. */
const keptSet = Map.prototype.set;
let lastOrderNumber = 0;

const surroundings = () => ({
  hourOfEpoch: new Date(0).getHours(),
  locale: new Intl.Collator().resolvedOptions().locale,
  number: (1234.5).toLocaleString(),
});
const atTopLevel = surroundings();

/** A service whose results depend on its code, on a variable of its module, and on the environment of its process. */
export const service = defineService({
  name: "bank",
  id: 23,
  requireQuorum: true,
  initial: () => ({ balance: 1000, orders: /** @type {Map<number, string>} */ (new Map()) }),
  commands: {
    pay: (state, /** @type {number} */ amount) => (state.balance -= amount + FEE),
    order({ orders }, /** @type {string} */ item) {
      orders.set(++lastOrderNumber, item);
      return lastOrderNumber;
    },
    orderWithKeptSet: ({ orders }, /** @type {string} */ item) => void keptSet.call(orders, 0, item),
    surroundings: () => ({ atTopLevel, inCommand: surroundings() }),
    powers: (_state, /** @type {number} */ length) =>
      Array.from({ length }, (_, second) => 0.5 ** (second / 3600)),
  },
  queries: {
    balance: ({ balance }) => balance,
    orders: ({ orders }) => orders,
    /** Only the caller's node runs a query. */
    skipOrderNumber: () => ++lastOrderNumber,
    pid: () => process.pid,
  },
});
