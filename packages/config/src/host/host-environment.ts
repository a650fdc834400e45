import { hostname } from "node:os";
import { isAbsolute } from "node:path";
import { localAddresses } from "@corosync/host-network";
import { DEFAULT_PATHS } from "@corosync/support/defaults";
import type { ReadonlyConfigMap } from "../config-map.ts";
import { ipAddress, parseIpAddress } from "../evaluation/addresses/ip-address.ts";
import { findLocalNode } from "../evaluation/addresses/local-node.ts";
import { namesToResolve } from "../evaluation/addresses/name-resolution.ts";
import type { ConfigEnvironment, InterfaceAddress } from "../evaluation/environment.ts";
import type { EvaluationOptions } from "../evaluation/evaluate.ts";
import { hostFiles } from "./host-files.ts";
import { anyZoneNameService, type NameService, resolveNames, systemNameService } from "./name-service.ts";

/**
 * Describes the machine for which a configuration is evaluated. Omitted properties are taken from the local machine.
 */
export interface HostOptions {
  /**
   * The key file to use if the configuration sets neither `totem.keyfile` nor `totem.key`. Defaults to
   * `/etc/corosync/authkey`.
   */
  readonly defaultKeyFile?: string;
  /**
   * The state directory to use if the configuration does not set `system.state_dir`. Defaults to `/var/lib/corosync`.
   */
  readonly defaultStateDirectory?: string;
  /**
   * The state directory that a running daemon already uses. Access to this directory is not checked again, because its
   * disk may have stalled.
   */
  readonly currentStateDirectory?: string;
  /**
   * The directory in which the daemon starts. A state directory or log file with a relative path is looked for in this
   * directory, but the path in the result stays relative. Defaults to the current directory.
   */
  readonly startDirectory?: string;
  readonly hostName?: string;
  readonly interfaces?: readonly InterfaceAddress[];
  readonly nameService?: NameService;
}

/** Returns the environment of this machine, with all names that the configuration needs already resolved. */
export async function hostEnvironment(
  map: ReadonlyConfigMap,
  options: HostOptions & Pick<EvaluationOptions, "allowUnresolved">,
): Promise<ConfigEnvironment> {
  const service = options.nameService ?? (options.allowUnresolved ? anyZoneNameService : systemNameService);
  return resolveNames(map, environmentWithoutLookups(options), service);
}

/** Like `hostEnvironment`, but synchronous. Returns null if a lookup would be needed. */
export function hostEnvironmentNow(map: ReadonlyConfigMap, options: HostOptions): ConfigEnvironment | null {
  const host = environmentWithoutLookups(options);
  return namesToResolve(map).size === 0 && findLocalNode(map, host) !== null ? host : null;
}

function environmentWithoutLookups(options: HostOptions): ConfigEnvironment {
  const { startDirectory = "." } = options;
  // `path.resolve` would remove a final slash, and make an empty path valid.
  const located = (path: string) => (path === "" || isAbsolute(path) ? path : `${startDirectory}/${path}`);
  return {
    readKeyFile: (path, stateDirectory) => hostFiles.readKeyFile(path, located(stateDirectory)),
    checkLogFile: (path) => hostFiles.checkLogFile(located(path)),
    checkDirectory: (path) =>
      path === options.currentStateDirectory ? null : hostFiles.checkDirectory(located(path)),
    hostName: options.hostName ?? hostname(),
    interfaces: options.interfaces ?? localInterfaces(),
    defaultKeyFile: options.defaultKeyFile ?? DEFAULT_PATHS.keyFile,
    defaultStateDirectory: options.defaultStateDirectory ?? DEFAULT_PATHS.stateDirectory,
    resolve: () => [],
  };
}

/** The addresses of this machine's interfaces, whatever their state. IPv4 comes first, as the kernel lists them. */
function localInterfaces(): readonly InterfaceAddress[] {
  const found = localAddresses().flatMap(({ address: text, prefixBits, interfaceName, isOnLoopback }) => {
    const address = parseIpAddress(text);
    if (address === null) return [];
    const netmask = ipAddress(prefixMask(address.bytes.length, prefixBits));
    return { interfaceName: interfaceName ?? "", address, netmask, loopback: isOnLoopback, hostName: null };
  });
  const ipv4 = found.filter(({ address }) => address.family === "ipv4");
  return [...ipv4, ...found.filter(({ address }) => address.family === "ipv6")];
}

function prefixMask(lengthBytes: number, prefixBits: number): Uint8Array {
  return Uint8Array.from({ length: lengthBytes }, (_, index) => {
    const networkBits = Math.min(Math.max(0, prefixBits - index * 8), 8);
    return (0xff00 >> networkBits) & 0xff;
  });
}
