import { unreadableFormat } from "@corosync/codec/internal";
import type { ServiceHost } from "@corosync/engine";
import { MemoryJournalFile } from "@corosync/engine/internal";
import { invariantViolated } from "@corosync/support";
import * as v from "valibot";
import { readAtOnce } from "../process/capture-reader.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import { decodeChecksums, FIRST_CHECKSUM } from "../protocol/checksums.ts";
import { type Copy, type EpochRecord, type Head, recordSchema, stateIdOf } from "../protocol/messages.ts";
import { RECORD_FORMATS } from "../protocol/requests.ts";
import { SIZES, type Sizes } from "../protocol/sizes.ts";
import type { Batch } from "../protocol/transfer-lines.ts";
import type { ServiceStatus } from "../status/service-status.ts";
import { BackgroundSnapshot } from "./background-snapshot.ts";
import { ChecksumLog } from "./checksum-log.ts";
import { upgradeRecord } from "./format-3.ts";
import { IncomingState } from "./incoming-state.ts";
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
  /** False while the copy is only in the journal, because the state machine has made room for another state. */
  isLoaded = true;
  /** The state that this node is receiving, or was receiving when its round ended. */
  incoming: IncomingState | null = null;
  /** True if the process has died while it applied missed entries, which can take more heap than the whole state. */
  hasFailedToCatchUp = false;
  #snapshot: BackgroundSnapshot | null = null;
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
    private readonly tasks: Pick<
      TaskQueue,
      "run" | "repeat" | "takeCaptureId" | "loseMachine" | "failMachine"
    >,
    private readonly status: Pick<ServiceStatus, "log" | "reportKeptFile" | "reportIncident">,
    diskBlocked: (cause: string) => void,
    sizes: Sizes = SIZES,
  ) {
    this.record = parseRecord(host.storage.load(), host.storage.fileName);
    const blocked = (cause: string) => {
      // The journal deletes the snapshot's file to make room.
      this.#snapshot?.cancel();
      diskBlocked(cause);
    };
    this.journal = new Journal(host, false, blocked, (names) => this.#filesDisplaced(names), sizes);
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
    this.hasFailedToCatchUp ||= this.incoming?.isCatchUp === true;
    this.#snapshot?.cancel();
    this.discardIncoming();
    this.isLoaded = true;
  }

  /** Discards the state in memory, and begins to receive another; see `IncomingState`. */
  receive(isCatchUp: boolean): IncomingState {
    this.#leaveMemory();
    this.incoming = new IncomingState(this.tasks, this.journal, isCatchUp);
    return this.incoming;
  }

  /** Discards the state in memory, and whatever this node has received of another. The copy stays in the journal. */
  unload(): void {
    this.#leaveMemory();
    this.tasks.run({ type: "unload", isBase: false });
  }

  discardIncoming(): void {
    this.incoming?.cancel();
    this.incoming = null;
  }

  /** Makes the incoming state the journal's state. Call it after `accept`. */
  commitIncoming(copy: Copy): void {
    const { incoming } = this;
    if (incoming === null) invariantViolated("a state is stored that has not been received");
    this.incoming = null;
    this.hasFailedToCatchUp = false;
    if (!incoming.isCatchUp) this.#keepJournalIfNeeded();
    incoming.commit(this.#firstBatchOf(copy));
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
    this.isLoaded = true;
    this.tasks.run({ type: "accept" });
  }

  /** Adds an entry that has just been applied to `copy` to the journal; see `Journal.append`. */
  store(entry: string, copy: Copy, stored: () => void): void {
    if (copy !== this.copy)
      invariantViolated(`an entry of epoch ${copy.epoch.id} is added to the journal of another copy`);
    this.journal.append(entry, this.#headOf(copy), stored);
  }

  /** Replaces the journal with the lines of a snapshot, which hold `copy`. */
  replaceJournal(lines: readonly string[], copy: Copy): void {
    this.#keepJournalIfNeeded();
    this.journal.replace(lines, this.#firstBatchOf(copy));
  }

  /**
   * Begins a snapshot if the journal has grown enough. Entries are applied and stored meanwhile.
   *
   * @param freeHeapBytes the room in the heap of the service's process
   */
  snapshotIfDue(freeHeapBytes: number): void {
    const { tasks, journal, status, copy } = this;
    journal.freeHeapBytes = freeHeapBytes;
    if (this.#snapshot !== null || journal.growth < 1 || copy === null) return;
    this.#snapshot = new BackgroundSnapshot(tasks, journal, {
      describe: () => {
        if (copy !== this.copy || journal.isDisplaced) return null;
        this.#keepJournalIfNeeded();
        return this.#firstBatchOf(copy);
      },
      ended: (failure) => {
        this.#snapshot = null;
        if (failure === null) return;
        status.log("warning", `A snapshot cannot be written, so the journal keeps growing: ${failure}.`);
        journal.enqueue((done) => journal.makeRoom(() => done(null)));
      },
    });
  }

  /**
   * Replaces a journal that does not hold the current state with a snapshot of the state as it is after the pending
   * tasks. No later entry could be stored without that snapshot, so later tasks wait meanwhile.
   *
   * @param done called when the snapshot has been passed to the journal, or with the reason why the state cannot be
   *   serialized
   */
  saveSnapshot(done: (failure: string | null) => void): void {
    const { tasks, checksums } = this;
    this.#snapshot?.cancel();
    if (!this.isLoaded) {
      done("the state is not in memory");
      return;
    }
    readAtOnce(tasks, { isForJournal: true }, (result) => {
      // A pending `prepare` has since led to another copy. Its task `accept` comes after this task.
      if (checksums !== this.checksums) this.saveSnapshot(done);
      else if ("failure" in result) done(result.failure);
      else if (this.copy !== null) {
        this.journal.noteSnapshotAttempt();
        this.replaceJournal(result, this.copy);
        done(null);
      }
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
      this.saveSnapshot((failure) => {
        if (failure !== null) tasks.failMachine(`The state cannot be serialized: ${failure}.`);
      });
    if (record !== null) this.afterTasksAndWrites(() => this.saveRecord(this.#lastRecord ?? record));
  }

  #leaveMemory(): void {
    this.#snapshot?.cancel();
    this.discardIncoming();
    this.isLoaded = false;
  }

  #keepJournalIfNeeded(): void {
    if (this.mustKeepJournal) this.journal.setAside((name) => this.#kept(name));
    this.mustKeepJournal = false;
  }

  #firstBatchOf(copy: Copy): Omit<Batch, "entries"> {
    return { ...this.#headOf(copy), checksums: this.checksums.encode() };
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
