/**
 * Serves the commands and queries of a service over HTTP.
 * @module
 */
export type { Authorization, HttpCall, HttpOptions, OperationName } from "./options.ts";
export { createHttpHandler, createHttpListener } from "./servers.ts";
