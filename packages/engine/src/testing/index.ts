export { TestClient } from "./test-client.ts";
export { TestConnector } from "./test-connector.ts";
export { type RingMessage, TestNode } from "./test-node.ts";
export { TestRing } from "./test-ring.ts";
export { type OrderedNode, type OrderedRing, TotalOrder } from "./total-order.ts";
export { BusNode, type GroupMessage, TotalOrderBus } from "./total-order-bus.ts";
