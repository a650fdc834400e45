import { expecting, type Schema } from "@corosync/support";
import type { ServiceConnector } from "./client/service-connector.ts";
import type { ServiceEngine } from "./engine.ts";

/**
 * A service's settings: all keys of its `service` section in corosync.conf except `name`. The map is keyed by each
 * key's path within the section.
 */
export type ServiceSettings = ReadonlyMap<string, string>;

/**
 * The `service` export of a package that provides a service. The daemon loads it when corosync.conf has a section
 * `service { name: PACKAGE }`.
 */
export interface ServicePackage {
  /**
   * Creates the service's engine when a node starts. The engine's id must be from 8 to 63, and the same on all nodes.
   *
   * @throws Error if the settings are invalid; the error's message is reported as the reason
   */
  createEngine(settings: ServiceSettings): ServiceEngine;
}

/**
 * The client side of a service, which programs pass to `cluster.service`. A package's `service` export implements this
 * interface as well as `ServicePackage`.
 */
export interface ServiceClient<Client> {
  /** The name under which the service accepts client connections. It must equal the engine's `ipcName`. */
  readonly ipcName: string;
  /**
   * Creates the client object through which a program uses the service.
   *
   * @param connector opens connections to the service, which close together with the cluster object that owns the
   *   client. If reconnecting is enabled, the connections are restored after the daemon restarts.
   */
  createClient(connector: ServiceConnector): Client;
}

/** The schema of a cluster object as an argument. */
export const CLUSTER: Schema = expecting(
  "the awaited result of connect or openCluster",
  (value) => typeof Object(value).service === "function",
);
