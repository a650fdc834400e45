import { LOADING_MODULE_PREFIX, type ServiceStatus } from "@corosync/cmap/internal";
import type { ClientConnection } from "@corosync/ipc";
import { CsError, soleConnection } from "@corosync/service";
import { Cmap } from "./cmap.ts";
import type { OpenConnection } from "./connections.ts";
import { isAbsent } from "./monitoring/optional-services.ts";
import { readDefinedServices } from "./monitoring/read-status.ts";

/**
 * Opens a connection to a service that may come from a module. A node starts without waiting for a slow module, and
 * does not know the name of its service until it has loaded.
 * @throws CsError CS_ERR_TRY_AGAIN if the service is absent while a module is loading, and CS_ERR_INIT if that has failed
 */
export async function openModuleService(
  open: OpenConnection,
  service: string,
  signal: AbortSignal | undefined,
): Promise<ClientConnection> {
  try {
    return await open(service, signal);
  } catch (error) {
    if (!isAbsent(error)) throw error;
    const modules = await readModules(open, signal).catch(() => Promise.reject(signal?.reason ?? error));
    const module = modules.find(({ state }) => state === "joining") ?? modules[0];
    // The last module may have loaded since the first attempt.
    if (module === undefined) return await open(service, signal);
    const code = module.state === "joining" ? "CS_ERR_TRY_AGAIN" : "CS_ERR_INIT";
    throw new CsError(code, `connect to ${service}`, { advice: module.reason ?? "" });
  }
}

/** It has a connection of its own, because a shared one would wait for a lost executive to return. */
async function readModules(open: OpenConnection, signal: AbortSignal | undefined): Promise<ServiceStatus[]> {
  const connection = await open("cmap", signal);
  try {
    return await readDefinedServices(new Cmap(soleConnection(connection)), signal, LOADING_MODULE_PREFIX);
  } finally {
    void connection.close();
  }
}
