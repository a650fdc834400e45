import { createHash } from "node:crypto";
import { realpathSync } from "node:fs";
import { chmod, link, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import {
  type ConfigurationStore,
  type EncryptedKeys,
  type FileCheck,
  hasInlineKey,
  NOT_ACCEPTED,
  type StagedFile,
  type StampedFile,
} from "@corosync/cfg/internal";
import {
  type AuthkeyFile,
  ConfigError,
  type Configuration,
  checkFile,
  type Finding,
  type LoadConfigOptions,
  type ReadonlyConfigMap,
} from "@corosync/config";
import {
  acceptsRemoteConfig,
  type ConfigurationReading,
  parseConfiguration,
  readConfiguration,
  readConfigurationFiles,
} from "@corosync/config/internal";
import { Authkey } from "@corosync/crypto";
import type { StoreHost } from "@corosync/executive/internal";
import { nodeKey } from "@corosync/icmap";
import { NODE_PREFIX, parseNodeKey } from "@corosync/icmap/internal";
import { strerror } from "@corosync/support";
import { MAX_CONFIG_FILE_BYTES, MAX_SMALL_FILE_BYTES } from "@corosync/support/defaults";
import { readBounded, replaceFile, syncDirectory, writeNewFile } from "@corosync/support/system";
import { startFaults } from "../config-check/start-faults.ts";
import { KeyFile } from "./key-file.ts";
import { checkReplaceable, STAGED, targetOf, unless, writeStaged } from "./staged-file.ts";

/** The endings of the files in the directory of corosync.conf (spec config 18). */
const REPLACES = ".replaces";
const PREVIOUS = ".previous";
const SAVED = ".saved.";
const RECORD = ".committed";

const IDENTITY_KEYS = ["nodeid", "name", "ring0_addr"];

/**
 * The files with which the rollout service replaces the corosync.conf of a running daemon. The ring never waits for a
 * write: writes are asynchronous, and run one after the other.
 */
export class FileStore implements ConfigurationStore {
  readonly #host: StoreHost;
  readonly #key: KeyFile;
  #running: StampedFile;
  /** The bytes of the running file. If they are not UTF-8, its text has U+FFFD in place of some of them. */
  #content: Buffer;
  #staged: StagedFile | null = null;
  #loaded: string | null = null;
  /** Why the reload under way could not open a log file. */
  #logError: string | null = null;
  #writes: Promise<unknown> = Promise.resolve();
  readonly #options: LoadConfigOptions;

  /** @param host a node that has just started with the file */
  constructor(
    readonly path: string,
    options: LoadConfigOptions,
    host: StoreHost,
  ) {
    this.#options = options;
    this.#host = host;
    this.#key = new KeyFile(host);
    this.#content = readOrEmpty(this.path);
    this.#running = this.#stamped(this.#content, host.running());
    const replaces = readOrEmpty(this.path + REPLACES)
      .toString()
      .trim();
    const staged = replaces === "" ? "" : readOrEmpty(realpathSync(this.path) + STAGED).toString();
    if (staged !== "") this.#staged = { digest: this.digest(staged), replaces };
  }

  /** The content that reloads must use instead of the file, while it is being tried, restored or installed. */
  get loaded(): Uint8Array | null {
    if (this.#loaded === null) return null;
    return this.#loaded === this.#running.text ? this.#content : Buffer.from(this.#loaded);
  }

  /** Returns the key that a reload must use in place of the key file, or null. The caller wipes it. */
  loadedKey(): AuthkeyFile | null {
    const key = this.#loaded === null ? null : this.#key.keyOf(this.#loaded);
    return key && { key: key.withBytes((bytes) => new Authkey(bytes)), warning: null };
  }

  /** Called after a successful reload of the content that was on the disk. */
  reloaded(content: Uint8Array, configuration: Configuration): void {
    this.#content = Buffer.from(content);
    this.#running = this.#stamped(this.#content, configuration);
  }

  /** Fails the trial of a text. Its check creates no log file, and the daemon would not start without that. */
  loggingFailed(reason: string): void {
    this.#logError = reason;
  }

  get running(): StampedFile {
    return this.#running;
  }

  get staged(): StagedFile | null {
    return this.#staged;
  }

  digest(text: string): string {
    return digestOf(text);
  }

  check(text: string, done: (check: FileCheck) => void, hasKey = false): void {
    void this.#check(text, hasKey).then(done);
  }

  stage(text: string, replaces: string, done: (error: string | null) => void, keys?: EncryptedKeys): void {
    this.#staged = { digest: this.digest(text), replaces };
    this.#write(done, async () => {
      const path = await targetOf(this.path);
      // In this order, a crash leaves no staged file beside the digest that belongs to another.
      await this.#removeStaged();
      if (keys !== undefined) await this.#key.stage(text, keys);
      await writeStaged(path, text, hasInlineKey(text) ? 0o600 : 0o666);
      await writeNewFile(this.path + REPLACES, `${replaces}\n`, 0o600);
      await syncDirectory(dirname(path));
    });
  }

  discard(): void {
    this.#staged = null;
    this.#write(ignore, () => this.#removeStaged());
  }

  load(text: string, done: (error: string | null) => void): void {
    this.#loaded = text;
    this.#logError = null;
    this.#host.reload((error) => {
      const isTrial = text !== this.#running.text;
      if (!isTrial) this.#useDisk(text);
      done(error ?? (isTrial ? this.#logError : null));
    });
  }

  install(file: StampedFile, replaced: string | null, done: (error: string | null) => void): void {
    const old = this.#running.stamp;
    // The disk holds nothing but what the cluster has, or what the administrator saw when making the change.
    const known = old.sequence > 0 || old.digest === replaced ? old.digest : null;
    const replaces = this.#staged?.replaces;
    this.#staged = null;
    this.#running = file;
    this.#content = Buffer.from(file.text);
    this.#loaded = file.text;
    this.#write(done, async () => {
      const path = await targetOf(this.path);
      // A node that has the key can get the file from the others, but not the other way round.
      await this.#key.install(file.text);
      // The record comes before the file, so that an installed file is always known as committed and is passed on.
      await this.#record(file);
      const present = await this.#diskDigest();
      if (present !== replaces)
        throw new Error(
          "another program has changed corosync.conf in the meantime, so the file was not replaced",
        );
      await this.#keep(path, present === known ? null : present);
      await rename(path + STAGED, path);
      await syncDirectory(dirname(path));
      await this.#removeStaged();
    });
    this.#useDisk(file.text);
  }

  markCommitted(sequence: number): void {
    const file = { ...this.#running, stamp: { ...this.#running.stamp, sequence } };
    this.#running = file;
    // If this fails, the next offer after a restart marks the file again.
    this.#write(ignore, () => this.#record(file));
  }

  /** Lets reloads read the disk again, once the writes that were begun are complete. */
  #useDisk(text: string): void {
    this.#write(ignore, async () => {
      if (this.#loaded === text) this.#loaded = null;
    });
  }

  #stamped(content: Buffer, { configVersion }: Configuration): StampedFile {
    const text = content.toString();
    const digest = this.digest(text);
    const sequence = recordedSequence(readOrEmpty(this.path + RECORD).toString(), digest);
    return { text, stamp: { version: String(configVersion), digest, sequence } };
  }

  async #diskDigest(): Promise<string> {
    return this.digest(await readBounded(this.path, MAX_CONFIG_FILE_BYTES).then(String, () => ""));
  }

  /** Lines with errors are skipped, so that a damaged file can still be replaced. */
  async #isAllowedOnDisk(): Promise<boolean> {
    const main = {
      path: this.path,
      content: await readBounded(this.path, MAX_CONFIG_FILE_BYTES).catch(() => new Uint8Array()),
    };
    const accounts = { userId: () => 0, groupId: () => 0 };
    return acceptsRemoteConfig(parseConfiguration({ main, uidgid: [] }, accounts, ignore));
  }

  async #removeStaged(): Promise<void> {
    await rm(this.path + REPLACES, { force: true });
    await this.#key.discard();
    await rm((await targetOf(this.path)) + STAGED, { force: true });
  }

  async #record({ stamp }: StampedFile): Promise<void> {
    await replaceFile(this.path + RECORD, `${stamp.digest} ${stamp.sequence}\n`, 0o600);
  }

  /** Keeps the present file until the next change, and for good under its digest if that is given. */
  async #keep(path: string, digest: string | null): Promise<void> {
    const text = await readBounded(path, MAX_CONFIG_FILE_BYTES).then(String, unless("ENOENT"));
    if (text === undefined) return;
    // The links share the file's permissions. A daemon that is not root can change only those of its own file.
    if (hasInlineKey(text)) await chmod(path, 0o600).catch(unless("EPERM"));
    if (digest !== null) await link(path, path + SAVED + digest.slice(0, 8)).catch(unless("EEXIST"));
    await rm(path + PREVIOUS, { force: true });
    await link(path, path + PREVIOUS);
  }

  #write(done: (error: string | null) => void, work: () => Promise<unknown>): void {
    const failure = (error: unknown) =>
      `${(error as NodeJS.ErrnoException).path ?? this.path}: ${strerror(error)}`;
    this.#writes = this.#writes
      .then(work)
      .then(() => null, failure)
      .then(done);
  }

  async #check(text: string, hasKey: boolean): Promise<FileCheck> {
    const host = this.#host;
    const connectedLinks = host.workingLinks();
    const check: FileCheck = {
      error: await this.#writeFault(hasKey),
      warnings: [],
      restartKeys: [],
      version: "0",
      nodeIds: null,
      diskDigest: await this.#diskDigest(),
      dependents: host.dependents(),
      ...(connectedLinks !== null && { connectedLinks }),
      ...(this.#key.publicKey !== undefined && { publicKey: this.#key.publicKey }),
    };
    // The administrator may have taken the permission out of the file without a reload.
    if (!(await this.#isAllowedOnDisk())) return { ...check, error: NOT_ACCEPTED };
    // A mistyped name must not reach all nodes, although a daemon would start with it.
    const options = { ...this.#options, allowUnresolved: false, content: Buffer.from(text) };
    let reading: ConfigurationReading;
    try {
      reading = await readConfiguration(this.path, options);
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      const [finding] = (await checkFile(this.path, options)).filter(isError);
      return { ...check, error: finding === undefined ? error.message : findingText(finding) };
    }
    const version = String(reading.files.u64("totem.config_version") ?? 0n);
    if (isRemovedBy(reading.files, host.running())) return { ...check, version };
    const findings = await checkFile(this.path, { ...options, startFaults });
    const preview = host.preview(reading.files, reading.environment);
    const [fault] = findings.filter(isError).map(findingText);
    if (preview.configuration === null) return { ...check, version, error: fault ?? preview.error };
    return {
      ...check,
      version,
      error: fault ?? check.error,
      warnings: findings.filter(({ severity }) => severity === "warning").map(findingText),
      restartKeys: preview.fixed,
      nodeIds: preview.configuration.members.map(({ nodeId }) => nodeId),
    };
  }

  /** Returns why the file or the key could not be replaced, or null. */
  #writeFault(hasKey: boolean): Promise<string | null> {
    return new Promise((resolve) =>
      this.#write(resolve, async () => {
        await checkReplaceable(await targetOf(this.path));
        if (hasKey) await this.#key.check();
      }),
    );
  }
}

/** Returns the digest of a text of corosync.conf, and whether it is the one that the daemon last committed. */
export async function fileProvenance(path: string, text: string) {
  const digest = digestOf(text);
  const record = await readBounded(path + RECORD, MAX_SMALL_FILE_BYTES).then(String, () => "");
  return { digest, isCommitted: recordedSequence(record, digest) > 0 };
}

function digestOf(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

/** Returns 0 unless the record is about the file with this digest. */
function recordedSequence(record: string, digest: string): number {
  const [, recorded, sequence] = /^(\w{64}) (\d{1,15})\n$/.exec(record) ?? [];
  return recorded === digest ? Number(sequence) : 0;
}

/** Whether a nodelist has no node with the id, the name or the first address of the running one. */
function isRemovedBy(files: ReadonlyConfigMap, { cmap, localNode }: Configuration): boolean {
  if (localNode === null) return false;
  const matches = files.keysUnder(NODE_PREFIX).flatMap((key) => {
    const name = parseNodeKey(key)?.name;
    if (name === undefined || !IDENTITY_KEYS.includes(name)) return [];
    const own = cmap.get(nodeKey(localNode.position, name));
    return String(files.get(key)?.bytes) === String(own?.bytes);
  });
  return matches.length > 0 && !matches.includes(true);
}

function isError({ severity }: Finding): boolean {
  return severity === "error";
}

function findingText({ line, text, suggestion }: Finding): string {
  return `${line === null ? "" : `line ${line}: `}${text}${suggestion === null ? "" : ` (did you mean: ${suggestion})`}`;
}

/** A file that cannot be read has no digest in common with any that was committed. */
function readOrEmpty(path: string): Buffer {
  try {
    return Buffer.from(readConfigurationFiles(path).main.content);
  } catch {
    return Buffer.alloc(0);
  }
}

function ignore(): void {}
