export * from "./device-name.ts";
export * from "./events.ts";
export * from "./extra-information.ts";
export * from "./message-ids.ts";
export * from "./requests.ts";
export * from "./ring-messages.ts";
