import { pathToFileURL } from "node:url";
import type { ServiceSection } from "@corosync/config";
import type { ServiceEngine, ServicePackage } from "@corosync/service";
import { abortable } from "@corosync/service";
import { DaemonExit, EXIT } from "../exit.ts";
import type { SubsystemLog } from "../logging/log-system.ts";
import { packageModule, untrustedPath } from "./package-module.ts";

/** Lower ids belong to Corosync's own services. */
const FIRST_ID = 8;
const LAST_ID = 63;
/** A module that waits for something at its top level would hold up the daemon for good. */
const LOAD_TIMEOUT_MS = 30_000;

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
  for (const section of sections) {
    try {
      engines.push(await loadEngine(section, engines, uid, stopped));
    } catch (error) {
      if (stopped.aborted) return null;
      const { file, line } = section.position;
      const reason = `${file}:${line}: ${error instanceof Error ? error.message : String(error)}`;
      log("error", `Service engine '${section.name}' failed to load for reason '${reason}'`);
      throw new DaemonExit(EXIT.serviceStart, reason, { cause: error });
    }
  }
  return engines;
}

async function loadEngine(
  { name, settings }: ServiceSection,
  others: readonly ServiceEngine[],
  uid: number,
  stopped: AbortSignal,
): Promise<ServiceEngine> {
  const file = packageModule(name);
  const path = untrustedPath(file, uid);
  if (path !== null) {
    throw new Error(
      `${file} is not loaded: ${path} is writable by users other than root and the daemon's user`,
    );
  }
  const exported = (await importModule(file, stopped))["service"];
  if (!isServicePackage(exported)) {
    throw new Error(`${file} exports no "service" with a function "createEngine"`);
  }
  const engine: unknown = exported.createEngine(settings);
  const fault = engineFault(engine);
  if (fault !== null) throw new Error(`the engine of ${file} ${fault}`);
  refuseTaken(engine as ServiceEngine, others);
  return engine as ServiceEngine;
}

async function importModule(file: string, stopped: AbortSignal): Promise<Readonly<Record<string, unknown>>> {
  const late = new AbortController();
  // The timer also keeps the process alive when nothing else does.
  const timer = setTimeout(
    () => late.abort(new Error(`${file} did not load within ${LOAD_TIMEOUT_MS / 1000} s`)),
    LOAD_TIMEOUT_MS,
  );
  const loading = import(pathToFileURL(file).href).catch((error: unknown) => {
    // A syntax error does not name its file.
    throw new Error(`${file}: ${error instanceof Error ? error.message : String(error)}`, { cause: error });
  });
  try {
    return await abortable(loading, AbortSignal.any([stopped, late.signal]));
  } finally {
    clearTimeout(timer);
  }
}

function isServicePackage(value: unknown): value is ServicePackage {
  return isRecord(value) && typeof value["createEngine"] === "function";
}

/** Checks an engine as far as that is possible. Returns what is wrong with it, or null. */
function engineFault(engine: unknown): string | null {
  if (!isRecord(engine)) return "is not an object";
  const { id, ipcName } = engine;
  if (!Number.isInteger(id) || Number(id) < FIRST_ID || Number(id) > LAST_ID)
    return `must have an integer id between ${FIRST_ID} and ${LAST_ID}, but has ${String(id)}`;
  for (const name of ["name", "description", "subsystem"])
    if (typeof engine[name] !== "string" || engine[name] === "") return `has no ${name}`;
  if (ipcName !== null && (typeof ipcName !== "string" || !/^[a-z0-9_-]{1,64}$/.test(ipcName)))
    return `has ipcName ${JSON.stringify(ipcName)}, but it must be null or 1 to 64 characters from a-z 0-9 _ -`;
  if (typeof engine["unloadPriority"] !== "number") return "has no unloadPriority";
  if (typeof engine["start"] !== "function") return "has no start function";
  for (const [list, method] of [["requests", "handle"] as const, ["messages", null] as const]) {
    const handlers = engine[list];
    const isHandler = (entry: unknown) =>
      typeof (method === null ? entry : isRecord(entry) && entry[method]) === "function";
    if (!Array.isArray(handlers) || !handlers.every(isHandler))
      return `must have an array of handlers in ${list}`;
  }
  const { sync } = engine;
  const callbacks = ["init", "process", "activate", "abort"];
  if (sync !== null && !(isRecord(sync) && callbacks.every((name) => typeof sync[name] === "function")))
    return `must set sync to null or to an object with the functions ${callbacks.join(", ")}`;
  return null;
}

function refuseTaken(engine: ServiceEngine, others: readonly ServiceEngine[]): void {
  for (const other of others) {
    if (other.id === engine.id) throw new Error(`its id ${engine.id} is already used by ${other.name}`);
    if (other.name === engine.name) throw new Error(`a service named ${other.name} is already loaded`);
    if (engine.ipcName !== null && other.ipcName === engine.ipcName)
      throw new Error(`its ipcName ${engine.ipcName} is already used by ${other.name}`);
  }
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}
