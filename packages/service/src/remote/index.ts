/**
 * A typed client for a service on other hosts. It imports nothing from Node, so it also runs in a browser.
 * @module
 */
export { CsError } from "@corosync/ipc/internal/errors";
export { NotAppliedError, OutcomeUnknownError, ServiceError, TooLargeError } from "../client/call-errors.ts";
export {
  createRemoteClient,
  type RemoteClient,
  type RemoteClientOptions,
  type RemoteHeaders,
} from "./remote-client.ts";
