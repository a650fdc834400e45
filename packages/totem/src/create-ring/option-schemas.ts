import { expecting, type Schema } from "@corosync/support";

export const MEMBERS: Schema = expecting(
  "a list of { nodeId, addresses }",
  (value) => Array.isArray(value) && value.every(isMember),
);
export const NODE_IDS: Schema = expecting(
  "a list of node ids",
  (value) => Array.isArray(value) && value.every(Number.isInteger),
);
export const TRANSPORT: Schema = expecting(
  "a transport, such as udpu({ port: 5405 })",
  (value) => typeof value === "function",
);
export const LOGGER: Schema = expecting(
  "a pino logger",
  (value) => typeof Object(value).child === "function",
);

function isMember(value: unknown): boolean {
  const { nodeId, addresses } = Object(value);
  const isAddress = (address: unknown) => address === null || typeof address === "string";
  return typeof nodeId === "number" && Array.isArray(addresses) && addresses.every(isAddress);
}
