import type { ServiceEngine } from "./engine.ts";
import type { ServicePackage, ServiceSettings } from "./service-package.ts";

/** The range of ids that a user's engine may have. Lower ids belong to Corosync's own services. */
const FIRST_ID = 8;
const LAST_ID = 63;

/**
 * Creates the engine of a service that a user has supplied, and checks it.
 * @param service the `service` export of a module
 * @param source its name for errors
 * @param others the engines that the node has already
 * @throws Error with the reason
 */
export function createEngineOf(
  service: unknown,
  source: string,
  settings: ServiceSettings,
  others: readonly ServiceEngine[],
): ServiceEngine {
  if (!isServicePackage(service))
    throw new Error(`${source} exports no "service" with a function "createEngine"`);
  const engine: unknown = service.createEngine(settings);
  const fault = engineFault(engine);
  if (fault !== null) throw new Error(`the engine of ${source} ${fault}`);
  refuseTaken(engine as ServiceEngine, others);
  return engine as ServiceEngine;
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
  const { requests, messages } = engine;
  if (!Array.isArray(requests) || !requests.every((handler) => hasMethod(handler, "handle")))
    return "must have an array of handlers in requests";
  if (!Array.isArray(messages) || !messages.every((handler) => typeof handler === "function"))
    return "must have an array of handlers in messages";
  const { sync } = engine;
  const callbacks = ["init", "process", "activate", "abort"];
  if (sync !== null && !callbacks.every((name) => hasMethod(sync, name)))
    return `must set sync to null or to an object with the functions ${callbacks.join(", ")}`;
  return null;
}

function refuseTaken(engine: ServiceEngine, others: readonly ServiceEngine[]): void {
  for (const other of others) {
    if (other.id === engine.id)
      throw new Error(`the service id ${engine.id} is already used by ${other.name}`);
    if (other.name === engine.name) throw new Error(`a service named ${other.name} is already loaded`);
    if (engine.ipcName !== null && other.ipcName === engine.ipcName)
      throw new Error(`the ipcName ${engine.ipcName} is already used by ${other.name}`);
  }
}

function hasMethod(value: unknown, name: string): boolean {
  return isRecord(value) && typeof value[name] === "function";
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}
