import { chmodSync, existsSync, linkSync, mkdirSync, renameSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { hasInlineKey } from "@corosync/cfg/internal";
import type { NewNode, ReadonlyConfigMap } from "@corosync/config";
import { nodesOf, parseConfiguration, parseIpAddress } from "@corosync/config/internal";
import { nodeKey } from "@corosync/icmap";
import { plainValue } from "@corosync/icmap/internal";
import { MAX_CONFIG_FILE_BYTES, MAX_SMALL_FILE_BYTES } from "@corosync/support/defaults";
import { InputTooLargeError, readBoundedSync, replaceFileSync } from "@corosync/support/system";
import { ToolFailure } from "../tool-failure.ts";

/** The settings of the examples that Debian's corosync package and ours install as corosync.conf. */
const EXAMPLE_SETTINGS: Readonly<Record<string, string>> = {
  "logging.debug": "off",
  "logging.fileline": "off",
  "logging.logfile": "/var/log/corosync/corosync.log",
  "logging.logger_subsys.QUORUM.debug": "off",
  "logging.logger_subsys.QUORUM.subsys": "QUORUM",
  "logging.to_logfile": "yes",
  "logging.to_stderr": "yes",
  "logging.to_syslog": "yes",
  [nodeKey(0, "name")]: "node1",
  [nodeKey(0, "nodeid")]: "1",
  [nodeKey(0, "ring0_addr")]: "127.0.0.1",
  "quorum.provider": "corosync_votequorum",
  "totem.cluster_name": "debian",
  "totem.crypto_cipher": "none",
  "totem.crypto_hash": "none",
  "totem.version": "2",
};

/** What a corosync.conf says about its cluster. */
export interface ConfigurationSummary {
  readonly clusterName: string;
  readonly nodes: readonly NewNode[];
  /** Whether it is a package's example, in which nobody has changed or added a setting. */
  readonly isExample: boolean;
  readonly settings: ReadonlyConfigMap;
}

/** Summarizes the text of a corosync.conf. Lines with errors are skipped. */
export function summarize(text: string): ConfigurationSummary {
  let hasErrors = false;
  const files = { main: { path: "corosync.conf", content: Buffer.from(text) }, uidgid: [] };
  const settings = parseConfiguration(files, { userId: () => 0, groupId: () => 0 }, () => {
    hasErrors = true;
  });
  const nodes = nodesOf(settings).map(({ name, nodeId, addresses }) => ({
    ...(nodeId !== null && { nodeId }),
    name: name ?? addresses[0] ?? "",
    addresses: addresses.map((address) => parseIpAddress(address)?.text ?? address),
  }));
  const isExample =
    !hasErrors && [...settings].every(([key, value]) => String(plainValue(value)) === EXAMPLE_SETTINGS[key]);
  return { clusterName: settings.string("totem.cluster_name") ?? "", nodes, isExample, settings };
}

/** The corosync.conf and the authkey of a host. Write them only while holding the host's lock. */
export class NodeFiles {
  readonly configFile: string;
  readonly keyFile: string;
  /** The files that `install` has written, each with the copy of its predecessor if it had one. */
  readonly #written = new Map<string, string | null>();

  constructor(directory: string) {
    this.configFile = join(directory, "corosync.conf");
    this.keyFile = join(directory, "authkey");
  }

  readConfiguration(): ConfigurationSummary | null {
    return existsSync(this.configFile) ? summarize(this.readText()) : null;
  }

  /** Returns the text of corosync.conf, which must exist. */
  readText(): string {
    return readHostFile(this.configFile, MAX_CONFIG_FILE_BYTES).toString();
  }

  readKey(): Buffer | null {
    return existsSync(this.keyFile) ? readHostFile(this.keyFile, MAX_SMALL_FILE_BYTES) : null;
  }

  /** The paths at which the replaced files are kept. */
  get backups(): string[] {
    return [...this.#written.values()].filter((backup) => backup !== null);
  }

  /** Writes both files, each atomically. The key is first, so that no configuration is ever without its key. */
  install(configuration: string, key: Uint8Array): void {
    mkdirSync(dirname(this.configFile), { recursive: true });
    this.#replace(this.keyFile, key, 0o400);
    this.#replace(this.configFile, Buffer.from(configuration), hasInlineKey(configuration) ? 0o600 : 0o644);
  }

  /** Undoes `install`. */
  restore(): void {
    for (const [file, backup] of [...this.#written].reverse()) {
      if (backup === null) rmSync(file, { force: true });
      else renameSync(backup, file);
    }
    this.#written.clear();
  }

  #replace(file: string, content: Uint8Array, mode: number): void {
    const exists = existsSync(file);
    if (exists && readHostFile(file, MAX_CONFIG_FILE_BYTES).equals(content)) return;
    const beforeRename = () => {
      const backup = exists ? unusedBackupName(file) : null;
      // The link shares the file's permissions.
      if (exists && (file === this.keyFile || hasInlineKey(this.readText())))
        chmodSync(file, statSync(file).mode & 0o700);
      if (backup !== null) linkSync(file, backup);
      this.#written.set(file, backup);
    };
    // Administrators keep their own drafts in corosync.conf.new.
    replaceFileSync(file, content, mode, { temporary: `${file}.setup`, beforeRename });
  }
}

/** Reads a whole file. @throws ToolFailure if the file is too large; the error of the file system */
export function readHostFile(path: string, maxBytes: number): Buffer {
  try {
    return readBoundedSync(path, maxBytes);
  } catch (error) {
    if (!(error instanceof InputTooLargeError)) throw error;
    throw new ToolFailure(`Cannot read ${path}: ${error.message}.`, "CS_ERR_TOO_BIG");
  }
}

/** Returns the first path `FILE.saved.N` that does not exist. */
export function unusedBackupName(file: string): string {
  let number = 1;
  while (existsSync(`${file}.saved.${number}`)) number++;
  return `${file}.saved.${number}`;
}
