/**
 * The service whose calls the files in recorded/0.3.0-* and recorded/format-6 hold. The behaviour of its functions must
 * not change. It is a module, so that it can also run in a process of its own.
 */
import { randomUUID } from "node:crypto";
import { defineService } from "@corosync/service";

export const service = defineService({
  name: "journal",
  id: 20,
  requireQuorum: true,
  initial: () => ({ lines: [], orders: new Map(), open: new Set(), last: null, counts: {} }),
  commands: {
    add: ({ lines }, line) => lines.push(line),
    /** The state holds an order in three places. */
    order(state, id) {
      const order = { id, status: "open", flags: new Uint8Array(2), label: Buffer.from(id) };
      state.orders.set(id, order);
      state.open.add(order);
      state.last = order;
      state.counts[id] = 0;
      return state.orders.size;
    },
    pay({ orders, open, counts }, id) {
      const order = orders.get(id);
      order.status = "paid";
      order.flags[1]++;
      open.delete(order);
      return ++counts[id];
    },
    payAndThrow({ orders, lines }, id, { timers }) {
      orders.get(id).status = "rolled back";
      orders.get(id).flags[0] = 9;
      lines.push("rolled back");
      timers.set("rolled back", 1, "add", "rolled back");
      throw Object.assign(new Error("refused"), { code: "REFUSED", data: id });
    },
    /** Only the release 0.3.0 allows this write. */
    putDirectly: ({ orders }, id) => void Map.prototype.set.call(orders, id, "put directly"),
    later: (_state, ms, { timers }) => timers.set(`key ${ms}`, ms, "add", `after ${ms} ms`),
    draw: ({ lines }) => lines.push([Date.now(), Math.random(), randomUUID()]),
    noteEnvironment: ({ lines }) =>
      lines.push({
        hour: new Date(0).getHours(),
        number: (1234.5).toLocaleString(),
        hasOwnPow: process.execArgv.includes("--no-use-std-math-pow"),
      }),
  },
  queries: { all: (state) => state },
  callerLeft: ({ counts }) => {
    counts.left = (counts.left ?? 0) + 1;
  },
});
