import { createHash } from "node:crypto";
import { invariantViolated } from "@corosync/support";
import type { ConfigurationStore, StagedFile, StampedFile } from "../rollout/environment.ts";
import type { FileCheck } from "../rollout/messages.ts";

type Done = (error: string | null) => void;

const digestOf = (text: string) => createHash("sha256").update(text).digest("hex");

/** The simulated disk of a `MemoryStore`, whose contents survive a simulated crash. */
export class MemoryDisk {
  /** The text of the staged file, and the digest of the file that it may replace. Null if no file is staged. */
  staged: { readonly text: string; readonly replaces: string } | null = null;
  /** The digest of the file that was committed last, and the sequence number of the ring that committed it. */
  record: { readonly digest: string; readonly sequence: number } | null;
  /** Every text that corosync.conf has contained, oldest first. */
  readonly history: string[];

  /**
   * @param text the initial content of corosync.conf
   * @param sequence the sequence number of the ring that committed `text`, or 0 (the default) if it was written by hand
   */
  constructor(text: string, sequence = 0) {
    this.history = [text];
    this.record = { digest: digestOf(text), sequence };
  }

  /** The current content of corosync.conf. */
  get text(): string {
    return this.history.at(-1)!;
  }
}

/**
 * An in-memory `ConfigurationStore` for tests. Each operation queues a step in `work`, and completes only when the test
 * runs that step.
 */
export class MemoryStore implements ConfigurationStore {
  readonly path = "corosync.conf";
  /** The queued steps of unfinished operations, oldest first. The test removes and calls them. */
  readonly work: (() => void)[] = [];
  /** The operations that are made to fail, each with the error message to report. */
  faults: Partial<Record<"check" | "stage" | "load" | "install", string>> = {};
  running: StampedFile;
  staged: StagedFile | null;
  /** The configuration text that the node has currently loaded, which may not be installed on disk yet. */
  loaded: string;
  digest = digestOf;
  readonly #inspect: (text: string) => Pick<FileCheck, "version" | "nodeIds">;
  readonly #reload;

  /**
   * @param inspect returns the `config_version` and the node ids that the node finds in a configuration text
   * @param reload makes the node run with the text in `loaded`
   */
  constructor(
    /** The simulated disk that holds the store's files. */
    readonly disk: MemoryDisk,
    inspect: (text: string) => Pick<FileCheck, "version" | "nodeIds">,
    reload = (done: Done) => done(null),
  ) {
    this.#inspect = inspect;
    this.#reload = reload;
    const { text, record, staged } = disk;
    const digest = digestOf(text);
    const sequence = record?.digest === digest ? record.sequence : 0;
    this.running = { text, stamp: { version: inspect(text).version, digest, sequence } };
    this.loaded = text;
    this.staged = staged && { digest: digestOf(staged.text), replaces: staged.replaces };
  }

  check(text: string, done: (check: FileCheck) => void): void {
    const rest = { warnings: [], restartKeys: [], diskDigest: digestOf(this.disk.text), dependents: [] };
    this.work.push(() => done({ error: this.faults.check ?? null, ...this.#inspect(text), ...rest }));
  }

  stage(text: string, replaces: string, done: Done): void {
    this.staged = { digest: digestOf(text), replaces };
    this.work.push(() => {
      if (this.faults.stage === undefined) this.disk.staged = { text, replaces };
      done(this.faults.stage ?? null);
    });
  }

  discard(): void {
    this.staged = null;
    this.work.push(() => {
      this.disk.staged = null;
    });
  }

  load(text: string, done: Done): void {
    this.work.push(() => {
      if (this.faults.load !== undefined && text !== this.running.text) return done(this.faults.load);
      this.loaded = text;
      this.#reload(done);
    });
  }

  install(file: StampedFile, _replaced: string | null, done: Done): void {
    const { text, stamp } = file;
    if (stamp.digest !== digestOf(text) || BigInt(stamp.version) < BigInt(this.running.stamp.version))
      invariantViolated(
        `config_version ${stamp.version} is older than the running file, or has another digest`,
      );
    this.staged = null;
    this.running = file;
    this.markCommitted(stamp.sequence);
    this.work.push(() => {
      const { staged } = this.disk;
      if (staged?.text !== text) invariantViolated(`config_version ${stamp.version} is not the staged file`);
      if (this.faults.install !== undefined) return done(this.faults.install);
      if (staged.replaces !== digestOf(this.disk.text)) return done("something else has written the file");
      this.disk.history.push(text);
      this.disk.staged = null;
      done(null);
    });
  }

  markCommitted(sequence: number): void {
    const stamp = { ...this.running.stamp, sequence };
    this.running = { ...this.running, stamp };
    this.work.push(() => {
      this.disk.record = stamp;
    });
  }
}
