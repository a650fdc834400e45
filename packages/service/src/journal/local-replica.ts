import { unreadableFormat } from "@corosync/codec/internal";
import type { ServiceHost } from "@corosync/engine";
import { MemoryJournalFile } from "@corosync/engine/internal";
import { invariantViolated } from "@corosync/support";
import * as v from "valibot";
import type { TaskQueue } from "../process/task-queue.ts";
import { decodeChecksums, FIRST_CHECKSUM } from "../protocol/checksums.ts";
import { type Copy, type EpochRecord, type Head, recordSchema, stateIdOf } from "../protocol/messages.ts";
import { RECORD_FORMATS } from "../protocol/requests.ts";
import type { ServiceStatus } from "../status/service-status.ts";
import { ChecksumLog } from "./checksum-log.ts";
import { upgradeRecord } from "./format-3.ts";
import { Journal } from "./journal.ts";

const START_ANEW =
  "the state cannot be converted. Read the data that you need with the release that wrote it. Then stop all nodes, and move this file and its .snapshot to a safe place on each node; the service starts again with its initial state";

/** What the state machine has learned while it loaded a state; see the result of `Prepare`. */
export interface Loaded {
  readonly checksums?: string;
  readonly recordCharacters?: number;
}

/**
 * Tracks this node's copy of the state from the ring's thread: the copy's description, the monotonic time, and the files
 * that hold the copy. The state itself is in the state machine. This object lasts across rounds.
 */
export class LocalReplica {
  /** The description of the state after the last completed task. Null if this node has no state. */
  copy: Copy | null = null;
  /** The checksums of that copy's last entries. Each accepted copy has a log of its own. */
  checksums: ChecksumLog = new ChecksumLog(0, [FIRST_CHECKSUM]);
  /** The record as it is on disk. Null if the node has no valid record. */
  record: EpochRecord | null;
  /** The last record that has been passed to `saveRecord`, which may not be on disk yet. */
  #lastRecord: EpochRecord | null = null;
  readonly journal: Journal;
  /** True if the journal may hold data that the next state lacks, so that it must be kept when it is replaced. */
  mustKeepJournal = false;
  /** True once this node has kept a journal because its copy has differed from that of the other nodes. */
  hasKeptDiffering = false;
  /** The name under which the node has last kept a journal on disk, or null. */
  keptFile: string | null = null;
  /** True if the copy has been read from disk, and no round has accepted it yet. It may be outdated. */
  isFromDisk = false;
  /**
   * Functions that send the answers and events that are being withheld, because their entries were not committed when
   * their round ended.
   */
  #withheld: (() => void)[] = [];
  /** The service's monotonic time minus this node's monotonic clock. */
  #clockOffsetMs = 0;

  /**
   * @param diskBlocked called when the disk fails, stalls or falls too far behind
   * @throws Error if the record cannot be read
   */
  constructor(
    private readonly host: Pick<ServiceHost, "storage" | "nowMs" | "timeOfDayMs" | "setTimer">,
    private readonly tasks: Pick<TaskQueue, "run" | "repeat" | "loseMachine" | "failMachine">,
    private readonly status: Pick<ServiceStatus, "log" | "reportKeptFile" | "reportIncident">,
    diskBlocked: (cause: string) => void,
  ) {
    this.record = parseRecord(host.storage.load(), host.storage.fileName);
    this.journal = new Journal(host, false, diskBlocked, (names) => this.#filesDisplaced(names));
  }

  /** This node's estimate of the service's monotonic time. A node without a state uses its time of day. */
  get nowMs(): number {
    const nowMs = this.copy === null ? this.host.timeOfDayMs() : this.host.nowMs() + this.#clockOffsetMs;
    return Math.max(0, Math.floor(nowMs));
  }

  /** Advances this node's estimate of the monotonic time to `nowMs`, the time of an entry, if the estimate is behind. */
  observeTime(nowMs: number): void {
    this.#clockOffsetMs = Math.max(this.#clockOffsetMs, nowMs - this.host.nowMs());
  }

  /** Called when the state machine is gone. Discards this node's copy in memory. The files are kept. */
  loseMachine(): void {
    this.copy = null;
    this.#withheld = [];
    this.journal.forgetUnstored();
    this.tasks.loseMachine();
  }

  /**
   * Holds back an answer or event. `output` is called if the next round that serves continues from this copy, and is
   * discarded if the copy is replaced.
   */
  withhold(output: () => void): void {
    this.#withheld.push(output);
  }

  releaseWithheld(): void {
    for (const output of this.#withheld.splice(0)) output();
  }

  /**
   * Makes the state that the `prepare` task has built this node's current state.
   *
   * @param copy the description of the new state
   * @param clockOffsetMs the service's monotonic time minus this node's monotonic clock. It is not used if this node has
   *   been counting the time of the same state.
   * @param prepared the result of that task
   */
  accept(copy: Copy, clockOffsetMs: number, prepared: Loaded = {}): void {
    const { checksums, recordCharacters = this.journal.recordCharacters } = prepared;
    this.journal.recordCharacters = recordCharacters;
    if (this.copy === null || this.isFromDisk || stateIdOf(this.copy) !== stateIdOf(copy)) {
      this.#withheld = [];
      this.#clockOffsetMs = clockOffsetMs;
    }
    this.checksums = new ChecksumLog(copy.applied, checksums ? decodeChecksums(checksums) : [FIRST_CHECKSUM]);
    copy.checksum = this.checksums.last;
    this.copy = copy;
    this.isFromDisk = false;
    this.tasks.run({ type: "accept" });
  }

  /** Adds an entry that has just been applied to `copy` to the journal; see `Journal.append`. */
  store(entry: string, copy: Copy, stored: () => void): void {
    if (copy !== this.copy)
      invariantViolated(`an entry of epoch ${copy.epoch.id} is added to the journal of another copy`);
    this.journal.append(entry, this.#headOf(copy), stored);
  }

  /** Replaces the journal with the lines of a state transfer, which hold `copy`. */
  replaceJournal(lines: readonly string[], copy: Copy, failed?: (error: Error) => void): void {
    if (this.mustKeepJournal) this.journal.setAside((name) => this.#kept(name));
    // A journal that must be kept is not fit for further entries, so the node cannot continue without the new journal.
    const head = { ...this.#headOf(copy), checksums: this.checksums.encode() };
    this.journal.replace(lines, head, this.mustKeepJournal ? undefined : failed);
    this.mustKeepJournal = false;
  }

  /**
   * Replaces the journal with a snapshot of the state as it is after the pending tasks. Later tasks wait meanwhile.
   *
   * @param use "required" if the journal does not hold the current state, so that the write must succeed
   * @param done called when the snapshot has been passed to the journal, or with the reason why the state cannot be
   *   serialized
   * @param isCancelled is asked after each slice. If it returns true, nothing is written and `done` is not called.
   */
  saveSnapshot(
    use: "required" | "optional",
    done: (failure: string | null) => void = () => undefined,
    isCancelled: () => boolean = () => false,
  ): void {
    const { tasks, status, checksums } = this;
    const lines: string[] = [];
    const failed = ({ message }: Error) =>
      status.log("warning", `A snapshot cannot be written, so the journal keeps growing: ${message}.`);
    tasks.run({ type: "ping" }, () => this.journal.noteSnapshotAttempt());
    tasks.repeat({ type: "write" }, (result) => {
      if (isCancelled()) return false;
      // A pending `prepare` has since led to another copy. Its task `accept` comes after this task.
      if (checksums !== this.checksums) this.saveSnapshot(use, done, isCancelled);
      else if ("failure" in result) {
        if (use === "optional") failed(new Error(result.failure));
        done(result.failure);
      } else if (result.line !== null) return lines.push(result.line) > 0;
      else if (this.copy !== null) {
        this.replaceJournal(lines, this.copy, use === "optional" ? failed : undefined);
        done(null);
      }
      return false;
    });
  }

  /** Writes the record after the journal, so that a record which is ahead of the journal reveals lost data. */
  saveRecord(fields: Omit<EpochRecord, "format">): void {
    const record: EpochRecord = { ...fields, format: RECORD_FORMATS.newest };
    this.#lastRecord = record;
    this.journal.enqueue((done) =>
      this.host.storage.save(JSON.stringify(record), (error) => {
        if (error === null) this.record = record;
        done(error);
      }),
    );
  }

  /** Calls `work` when the pending tasks have finished, and their entries are on disk. */
  afterTasksAndWrites(work: () => void): void {
    this.tasks.run({ type: "ping" }, () => this.journal.afterWrites(work));
  }

  /**
   * Called when files of the service have been removed or replaced. The state is still in memory, so the node stays in its
   * round. The journal counts no entry as stored until the snapshot is on disk.
   */
  #filesDisplaced(names: readonly string[]): void {
    const { host, status } = this;
    status.reportIncident("damage", [
      `Something has removed or replaced ${names.join(" and ")} in the state directory while this node was running.`,
      "The node writes its state again. Stop a node before you change its files.",
    ]);
    // Whatever has taken the journal's place may be somebody's only copy.
    if (names.includes(host.storage.journal.name)) this.mustKeepJournal = true;
    if (this.copy !== null) this.writeFilesAgain();
  }

  /** Writes the record again, and also the journal if it is not in place. */
  writeFilesAgain(): void {
    const { tasks, record } = this;
    if (this.journal.isDisplaced)
      this.saveSnapshot("required", (failure) => {
        if (failure !== null) tasks.failMachine(`The state cannot be serialized: ${failure}.`);
      });
    if (record !== null) this.afterTasksAndWrites(() => this.saveRecord(this.#lastRecord ?? record));
  }

  #kept(name: string): void {
    if (this.host.storage.journal instanceof MemoryJournalFile) return;
    this.keptFile = name;
    this.status.reportKeptFile(name);
  }

  #headOf(copy: Copy): Head {
    return { copy, nowMs: this.nowMs };
  }
}

/**
 * Parses the contents of the record file. Returns null if the record is missing or damaged. That is safe, because the
 * node is then treated like a node that has lost its disk.
 *
 * @throws Error if the record has a format version that this release cannot read
 */
function parseRecord(text: string | null, file: string): EpochRecord | null {
  // Check the format version first. A record in another format need not match the schema, and must not be mistaken for
  // a damaged record.
  const stamped = v.safeParse(v.pipe(v.string(), v.parseJson(), v.looseObject({ format: v.number() })), text);
  if (!stamped.success) return null;
  const unreadable = unreadableFormat(stamped.output.format, RECORD_FORMATS, START_ANEW);
  if (unreadable !== null) throw new Error(`the file ${file} in the state directory ${unreadable}`);
  const record = v.safeParse(recordSchema, upgradeRecord(stamped.output));
  return record.success ? record.output : null;
}
