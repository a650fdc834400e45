import { defineService } from "@corosync/service";

/** A repeated command would place its order twice. */
export const service = defineService({
  name: "shop",
  id: 20,
  requireQuorum: true,
  initial: () => [],
  commands: {
    place(orders, order, { emit }) {
      emit({ type: "placed", order });
      return orders.push(order);
    },
  },
  queries: { all: (orders) => orders },
});
