export * from "./message-ids.ts";
export * from "./node-addresses.ts";
export * from "./node-status.ts";
export * from "./requests.ts";
export * from "./ring-messages.ts";
export * from "./ring-status.ts";
export * from "./text-fields.ts";
