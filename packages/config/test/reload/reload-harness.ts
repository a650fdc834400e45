import type { ConfigMap, Configuration } from "@corosync/config";
import {
  type ConfigEnvironment,
  type ConfigurationFiles,
  evaluate,
  parseConfiguration,
} from "@corosync/config/internal";
import { Icmap } from "@corosync/icmap";
import { storeConfiguration } from "../../src/config-map.ts";
import {
  NodeReload,
  type PreparedChange,
  type ReloadReport,
  type ReloadTarget,
} from "../../src/reload/node-reload.ts";
import { RELOAD_BEHAVIOUR, type ReloadBehaviour } from "../../src/reload/reload-behaviour.ts";
import { address } from "../ip-literal.ts";

/** A machine with these addresses. */
export function environmentOf(
  hostName: string,
  addresses: readonly string[],
  changed: Partial<ConfigEnvironment> = {},
): ConfigEnvironment {
  const interfaces = addresses.map((text, i) => ({
    interfaceName: `eth${i}`,
    address: address(text),
    netmask: address("255.255.255.0"),
    loopback: false,
    hostName: null,
  }));
  return {
    hostName,
    interfaces,
    defaultKeyFile: "/etc/corosync/authkey",
    defaultStateDirectory: "/var/lib/corosync",
    resolve: () => [],
    readKeyFile: () => ({ lengthBytes: 256 }),
    checkLogFile: () => null,
    checkDirectory: () => null,
    ...changed,
  };
}

/** The keys of a corosync.conf. @throws ConfigError */
function parsed(text: string | Uint8Array): ConfigMap {
  const content = typeof text === "string" ? new TextEncoder().encode(text) : text;
  const files: ConfigurationFiles = { main: { path: "/etc/corosync/corosync.conf", content }, uidgid: [] };
  return parseConfiguration(files, { userId: () => null, groupId: () => null });
}

/** The configuration that a node starts with. @throws ConfigError */
export function started(text: string | Uint8Array, environment: ConfigEnvironment): Configuration {
  const { configuration, error } = evaluate(parsed(text), environment);
  if (error !== null) throw error;
  return configuration;
}

/** A node that runs, with a file that can be changed. */
export class ReloadHarness implements ReloadTarget {
  readonly map = new Icmap();
  readonly logLines: string[] = [];
  /** Configurations that were applied, in order. */
  readonly applied: Configuration[] = [];
  /** The unapplied settings that `apply` will report. */
  unapplied: readonly string[] = [];
  /** Reports a late failure of the last reload. */
  failed: (text: string) => void = () => undefined;
  /** The error that `prepare` will throw. */
  refusal: Error | null = null;
  readonly node: NodeReload;

  constructor(
    text: string | Uint8Array,
    readonly environment: ConfigEnvironment,
    behaviour: ReloadBehaviour = RELOAD_BEHAVIOUR,
  ) {
    const configuration = started(text, environment);
    storeConfiguration(this.map, configuration.cmap);
    this.node = new NodeReload(this.map, configuration, this, behaviour);
  }

  prepare(next: Configuration): PreparedChange {
    if (this.refusal !== null) throw this.refusal;
    return {
      apply: (failed) => {
        this.applied.push(next);
        this.failed = failed;
        return this.unapplied;
      },
    };
  }

  log(subsystem: string, level: string, text: string): void {
    this.logLines.push(`${level.padEnd(8)}[${subsystem.padEnd(6)}] ${text}`);
  }

  /** Reads the file as it is now. */
  reload(text: string | Uint8Array, environment = this.environment): ReloadReport {
    this.node.begin();
    let files: ConfigMap;
    try {
      files = parsed(text);
    } catch (error) {
      return this.node.unreadable((error as Error).message);
    }
    return this.node.reload(files, environment);
  }
}
