import { pathToFileURL } from "node:url";
import type { ServiceSection } from "@corosync/config";
import { type ServiceEngine, whenAborted } from "@corosync/engine";
import { createEngineOf } from "@corosync/engine/internal";
import { DefinedEngine } from "@corosync/service/internal";
import { loadServiceModule } from "@corosync/service/internal/load";
import { setUsesThreadPool } from "@corosync/support/system";
import { DaemonExit, EXIT } from "../exit.ts";
import type { SubsystemLog } from "../logging/log-system.ts";
import { packageModule, untrustedPath } from "./package-module.ts";

const LOCK_SERVICE = "@corosync/lock";

/** Options for `loadServices`. */
export interface LoadServicesOptions {
  readonly sections: readonly ServiceSection[];
  /** The services that are always loaded. */
  readonly builtIn: readonly ServiceEngine[];
  /** The user that the daemon runs as. */
  readonly uid: number;
  /** The log of the SERV subsystem. */
  readonly log: SubsystemLog;
  /** Aborts when the daemon is asked to stop. */
  readonly stopped: AbortSignal;
}

/**
 * Loads the packages that the `service` sections name, in order.
 *
 * @returns the built-in and the loaded engines, or null if the daemon is asked to stop before all are loaded
 * @throws DaemonExit 20, with file and line, for a package that is missing or exports no valid service
 */
export async function loadServices(options: LoadServicesOptions): Promise<readonly ServiceEngine[] | null> {
  const { sections, builtIn, uid, log, stopped } = options;
  const engines = [...builtIn];
  const abandon = new AbortController();
  for (const section of sections) {
    const forget = whenAborted(stopped, () => abandon.abort());
    try {
      engines.push(await loadEngine(section, engines, uid, abandon.signal));
    } catch (error) {
      abandon.abort();
      if (stopped.aborted) return null;
      const { file, line } = section.position;
      const reason = `${file}:${line}: ${error instanceof Error ? error.message : String(error)}`;
      log("error", `Cannot start the service ${section.name}: ${reason}`);
      throw new DaemonExit(EXIT.serviceStart, reason, { cause: error });
    } finally {
      forget();
    }
  }
  return abandon.signal.aborted ? null : engines;
}

async function loadEngine(
  { name, settings }: ServiceSection,
  others: readonly ServiceEngine[],
  uid: number,
  abandoned: AbortSignal,
): Promise<ServiceEngine> {
  const file = packageModule(name);
  const path = untrustedPath(file, uid);
  if (path !== null) {
    throw new Error(
      `${file} was not loaded, because ${path} is writable by users other than root and the daemon's user`,
    );
  }
  const url = pathToFileURL(file).href;
  const service = await loadServiceModule(url, settings, abandoned).catch((error: unknown) => {
    // A syntax error does not name its file.
    throw new Error(`${file}: ${error instanceof Error ? error.message : String(error)}`, { cause: error });
  });
  const engine = createEngineOf(service, file, settings, others);
  // A hand-written engine runs in this process, and may keep Node's thread pool busy.
  if (!(engine instanceof DefinedEngine) && name !== LOCK_SERVICE) setUsesThreadPool(false);
  return engine;
}
