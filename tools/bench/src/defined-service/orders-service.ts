import { defineService } from "@corosync/service";

/** Data as applications have it: nested objects, arrays and a date. */
export function orderOf(id: string) {
  return {
    id,
    state: "open",
    created: new Date(),
    customer: { name: `Customer ${id}`, country: "NL" },
    tags: ["gift", "express"],
    lines: [1, 2, 3].map((quantity) => ({ sku: `SKU-${quantity}`, quantity, cents: 1999 })),
  };
}
type Order = ReturnType<typeof orderOf>;

export const service = defineService({
  name: "orders",
  id: 20,
  requireQuorum: true,
  initial: () => new Map<string, Order>(),
  events: {} as { type: "placed"; order: Order },
  commands: {
    put: (orders, order: Order) => orders.set(order.id, order).size,
    place(orders, order: Order, { emit }) {
      emit({ type: "placed", order });
      return orders.set(order.id, order).size;
    },
  },
  queries: { get: (orders, id: string) => orders.get(id) },
});
