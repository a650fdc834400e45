import type { ConfigMap, Configuration } from "@corosync/config";
import {
  type ConfigEnvironment,
  evaluate,
  parseConfiguration,
  parseIpAddress,
} from "@corosync/config/internal";
import { AuthkeyError } from "@corosync/crypto";
import { DEFAULT_PATHS, MAX_LINKS } from "@corosync/support/defaults";
import { addressOf } from "./configuration-text.ts";

const PATH = DEFAULT_PATHS.configFile;

/** Parses a configuration file into its keys. @throws ConfigError */
export function readFile(text: string): ConfigMap {
  const main = { path: PATH, content: new TextEncoder().encode(text) };
  return parseConfiguration({ main, uidgid: [] }, { userId: () => null, groupId: () => null });
}

/** Returns a node's simulated machine, which has little more than its addresses. */
export function machineOf(nodeId: number): ConfigEnvironment {
  return {
    hostName: `node-${nodeId}`,
    interfaces: Array.from({ length: MAX_LINKS }, (_, link) => ({
      interfaceName: `net${link}`,
      address: parseIpAddress(addressOf(nodeId, link))!,
      netmask: parseIpAddress("255.255.254.0")!,
      loopback: false,
      hostName: null,
    })),
    defaultKeyFile: DEFAULT_PATHS.keyFile,
    defaultStateDirectory: DEFAULT_PATHS.stateDirectory,
    resolve: () => [],
    readKeyFile: () => ({ failed: "open", reason: "No such file or directory" }),
    checkLogFile: () => null,
    checkDirectory: () => null,
  };
}

/** Simulated machines have no key files: the key is in corosync.conf. */
export function readKeyFile(path: string): never {
  throw new AuthkeyError(`Could not open ${path}: No such file or directory`);
}

/** The configuration with which a node starts. @throws ConfigError */
export function startConfiguration(text: string, nodeId: number): Configuration {
  const { configuration, error } = evaluate(readFile(text), machineOf(nodeId));
  if (error !== null) throw error;
  return configuration;
}
