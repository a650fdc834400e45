import type { ConfigurationStore } from "@corosync/cfg/internal";
import type { AuthkeyFile, ConfigMap, Configuration, LoadConfigOptions } from "@corosync/config";
import {
  type ConfigurationFiles,
  type ConfigurationReading,
  parseConfiguration,
  readConfiguration,
  readConfigurationFiles,
} from "@corosync/config/internal";
import type { StoreHost } from "@corosync/executive/internal";
import { FileStore } from "./file-store.ts";

/** The corosync.conf of a running daemon, as reloads see it: the file on the disk, unless a rollout has loaded another text. */
export class ConfigurationFile {
  /** Null on a node that does not run the rollout service. */
  #store: FileStore | null = null;
  /** The content that the reload under way has read from the disk. */
  #read: Uint8Array | null = null;
  readonly #options: LoadConfigOptions;

  /** @param path absolute, because the daemon changes into its state directory */
  constructor(
    readonly path: string,
    options: LoadConfigOptions,
  ) {
    this.#options = options;
  }

  /** Opens the store for the rollout service of a node, which has just started with the file. */
  openStore(host: StoreHost): ConfigurationStore {
    this.#store = new FileStore(this.path, this.#options, host);
    return this.#store;
  }

  /** Reads the configuration for a reload. @throws ConfigError */
  read(): ConfigurationReading | Promise<ConfigurationReading> {
    const loaded = this.#store?.loaded ?? null;
    const content = loaded ?? readConfigurationFiles(this.path).main.content;
    this.#read = loaded === null ? content : null;
    return readConfiguration(this.path, { ...this.#options, content });
  }

  /** Reads the keys that a reload would, but resolves no names. @throws ConfigError */
  readKeys(): ConfigMap {
    return parseWithoutLookups(readConfigurationFiles(this.path, this.#store?.loaded ?? undefined).main);
  }

  /** Returns the key that a reload must use in place of the key file, or null. The caller wipes it. */
  loadedKey(): AuthkeyFile | null {
    return this.#store?.loadedKey() ?? null;
  }

  /** Called after each reload, with null if it failed. */
  reloaded(configuration: Configuration | null): void {
    if (configuration !== null && this.#read !== null) this.#store?.reloaded(this.#read, configuration);
  }

  /** Called when the reload under way cannot open a log file. */
  loggingFailed(reason: string): void {
    this.#store?.loggingFailed(reason);
  }
}

/** Parses corosync.conf for a caller that ignores `uidgid`. @throws ConfigError */
export function parseWithoutLookups(main: ConfigurationFiles["main"]): ConfigMap {
  return parseConfiguration({ main, uidgid: [] }, { userId: () => 0, groupId: () => 0 });
}
