import { isAbsolute } from "node:path";
import { pathToFileURL } from "node:url";
import { CsError, type ServiceEngine, type ServicePackage } from "@corosync/engine";
import { createEngineOf } from "@corosync/engine/internal";
import { loadServiceModule } from "@corosync/service/internal/load";
import { CHECKED_LATER, checkNestedOptions, OBJECT } from "@corosync/support";

/** The URL or absolute path of a module that exports `service`, such as `import.meta.resolve("./votes.js")`. */
export type ServiceModule = string | URL;

/**
 * An element of the option `services`: either a service alone, or a service with its settings. `settings` holds the
 * keys that a daemon would read from the `service` section of corosync.conf.
 */
export type ServiceOption<Source = ServiceModule | ServicePackage> =
  Source | { readonly service: Source; readonly settings: Readonly<Record<string, string>> };

/** A checked element of `services`. If `service` is a URL, it can be sent to a thread. */
interface ServiceEntry {
  readonly service: string | ServicePackage;
  readonly settings: Readonly<Record<string, string>>;
}

/**
 * @param thread where the node runs
 * @throws TypeError that names the invalid element
 */
export function checkServices(
  services: readonly ServiceOption[] = [],
  thread: "this" | "own",
): ServiceEntry[] {
  if (!Array.isArray(services)) throw new TypeError("services: must be an array.");
  return services.map((option: ServiceOption, index) => {
    const hasSettings = typeof option === "object" && option !== null && "settings" in option;
    if (hasSettings)
      checkNestedOptions(`services[${index}]`, option, { service: CHECKED_LATER, settings: OBJECT });
    const source = hasSettings ? option.service : option;
    const settings = hasSettings ? option.settings : {};
    return { service: checkSource(source, thread, index), settings };
  });
}

/** Returns the URL of a service's module, or the service itself if the node can use it directly. */
function checkSource(
  source: ServiceModule | ServicePackage,
  thread: "this" | "own",
  index: number,
): ServiceEntry["service"] {
  const invalid = (why: string) =>
    new TypeError(
      `services[${index}]: ${why}. Pass the URL of its module, such as import.meta.resolve("./votes.js").`,
    );
  if (source instanceof URL) return source.href;
  if (typeof source !== "string") {
    if (thread === "this") return source;
    throw invalid(
      "a service object cannot be used, because the node runs in a separate thread that has to import the service",
    );
  }
  if (isAbsolute(source)) return pathToFileURL(source).href;
  if (URL.canParse(source)) return source;
  throw invalid(`"${source}" is not a URL or an absolute path`);
}

/**
 * Returns `own` and the engines of the entries.
 * @param abandoned aborts if the node fails to start, and ends the processes of its services
 * @throws Error that names the entry which cannot be loaded
 */
export async function loadServices(
  entries: readonly ServiceEntry[],
  own: readonly ServiceEngine[],
  builtIn: readonly ServiceEngine[],
  abandoned: AbortSignal,
): Promise<ServiceEngine[]> {
  const engines = [...own];
  for (const [index, { service: source, settings }] of entries.entries()) {
    try {
      const isModule = typeof source === "string";
      const keys = new Map(Object.entries(settings));
      const named = (cause: Error) => Promise.reject(new Error(`${source}: ${cause.message}`, { cause }));
      const service = isModule ? await loadServiceModule(source, keys, abandoned).catch(named) : source;
      const nameInErrors = isModule ? source : "the given object";
      engines.push(createEngineOf(service, nameInErrors, keys, [...builtIn, ...engines]));
    } catch (cause) {
      throw new Error(`services[${index}]: ${cause instanceof Error ? cause.message : cause}`, { cause });
    }
  }
  return engines;
}

export function notLoaded(service: string): CsError {
  const advice = "This node does not run the service. Add it to the option services.";
  return new CsError("CS_ERR_NOT_EXIST", `connect to ${service}`, { advice });
}
