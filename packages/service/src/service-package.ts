import { expecting } from "@corosync/support";
import type { ServiceConnector } from "./client/service-connector.ts";
import type { ServiceEngine } from "./engine.ts";

/** The keys of a `service` section of corosync.conf except `name`, by their paths within the section. */
export type ServiceSettings = ReadonlyMap<string, string>;

/**
 * The `service` export of a package that provides a service. The daemon loads it when corosync.conf has a section
 * `service { name: PACKAGE }`.
 */
export interface ServicePackage {
  /**
   * Creates the engine when a node starts. Its id must be from 8 to 63, and the same on all nodes.
   * @throws when the settings are invalid; the message is the reason
   */
  createEngine(settings: ServiceSettings): ServiceEngine;
}

/** The client side of a service. The package's `service` export implements this interface too. */
export interface ServiceClient<Client> {
  /** The listening name, the engine's `ipcName`. */
  readonly ipcName: string;
  /**
   * Creates the client that a program uses.
   * @param connector opens connections that close with the cluster object that owns the client. If reconnecting is
   *   enabled, they are restored after a restart of the executive.
   */
  createClient(connector: ServiceConnector): Client;
}

/** The schema of a cluster object as an argument. */
export const CLUSTER = expecting(
  "the awaited result of connect or openCluster",
  (value) => typeof Object(value).service === "function",
);
