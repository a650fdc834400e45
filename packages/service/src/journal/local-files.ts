import type { OtherFile, ServiceHost } from "@corosync/engine";
import { votersOf } from "@corosync/engine/internal";
import { shellOperand } from "@corosync/support";
import type { ServiceOutline } from "../definition/definition.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import { encodeChecksums } from "../protocol/checksums.ts";
import { type Announcement, type Copy, coversRecord, type Head } from "../protocol/messages.ts";
import { describeThrown } from "../protocol/requests.ts";
import { piecesOf } from "../protocol/transfer-lines.ts";
import type { ServiceStatus } from "../status/service-status.ts";
import { Conversion, type ConversionParts } from "./conversion.ts";
import { hasFormat3, readSnapshot } from "./format-3.ts";
import type { Loaded } from "./local-replica.ts";
import { ReadError } from "./range-reader.ts";

const KEEPS_FILE = "The node keeps the file, and takes the state from the other nodes if they have it.";

export interface FileRules {
  /** True if a node without a copy serves alone, from the initial state, instead of waiting for the other nodes. */
  readonly servesAlone: boolean;
}

type FileParts = ConversionParts & {
  readonly outline: Pick<ServiceOutline, "name" | "version" | "oldestVersion" | "waitsAfterLoss">;
  readonly rules: FileRules;
  readonly host: Pick<ServiceHost, "map">;
  readonly tasks: Pick<TaskQueue, "run">;
  readonly status: Pick<ServiceStatus, "reportIncident" | "reportKeptFile">;
};

/** One attempt to load the journal into a state machine. */
interface Loading {
  /** Called when the state machine has prepared the journal's state. */
  loaded(head: Head, loaded: Loaded): void;
  /** Called if the journal has been reported as unusable, and the node must continue without a copy. */
  unusable(): void;
  isCancelled(): boolean;
}

/** Examines a service's files when the node starts, and loads them into each new state machine. */
export class LocalFiles {
  /** The node ids in the names of this service's files that belong to another cluster or node id. */
  readonly unusedNodeIds: readonly number[];
  /** True if this node has begun anew next to the journal of another node; see `announced`. */
  hasBegunAnew = false;
  /** The copy in the journal, while no state machine can load it, as when the heap is too small. It can be backed up. */
  unloadableCopy: Copy | null = null;
  /** Stands for the reading of a journal that no state machine could load, until a later attempt has succeeded. */
  #scan: object | null = null;
  /** The journals of other nodes next to which this node has begun anew, until it has reported them. */
  #journalsInDoubt: OtherFile[] = [];
  /** Whether the node has a snapshot of format 3, and whether that snapshot still has to be converted. */
  #oldSnapshot: "none" | "unconverted" | "obsolete" = "none";
  readonly #conversion: Conversion;

  /** @throws Error if the files exist but cannot be read */
  constructor(private readonly parts: FileParts) {
    const { replica, host } = parts;
    this.#conversion = new Conversion(parts);
    const { isCopied, snapshotHeader, hasJournal, otherFiles = [] } = host.storage.inspect();
    this.unusedNodeIds = [...new Set(otherFiles.map(({ nodeId }) => nodeId))];
    this.#reportOtherFiles(otherFiles);
    if (isCopied && replica.record !== null) replica.record.isCopied = true;
    replica.journal.exists = hasJournal;
    // A crash may have left an unfinished snapshot.
    replica.journal.discardStaged();
    const { record } = replica;
    if (!hasJournal && record !== null && !hasFormat3(record))
      parts.status.reportIncident("damage", [
        `The file ${host.storage.journal.name} is missing, although this node has stored the service's state.`,
        "The node takes the state from the other nodes if they have it.",
      ]);
    if (snapshotHeader !== null)
      this.#oldSnapshot = hasFormat3(replica.record) || !hasJournal ? "unconverted" : "obsolete";
  }

  /**
   * Called with the announcements of a round. Another node's journal is normal if the two nodes share a directory. But
   * if that node has also found only the files of other nodes, the node ids have changed, and the data is not in use.
   */
  announced(members: readonly (Announcement & { readonly nodeId: number })[]): void {
    const { status } = this.parts;
    const lacksFiles = ({ nodeId }: OtherFile) =>
      members.some((member) => member.nodeId === nodeId && member.unusedFileNodeIds.length > 0);
    if (this.#journalsInDoubt.some(lacksFiles))
      status.reportIncident("files", describeOtherFiles(this.#journalsInDoubt.splice(0), this.parts));
  }

  /** True if the node has a copy of the state on disk. */
  get hasCopy(): boolean {
    return this.parts.replica.journal.exists || this.#oldSnapshot === "unconverted";
  }

  /**
   * Loads the node's copy into a new state machine, and calls `restored`. Files that cannot be used are reported and kept,
   * and the node then has no copy. A journal of an older format makes the node start further state machines instead, and
   * only the last one calls its `restored`; see conversion.ts.
   *
   * @param isCancelled returns true once the state machine has been lost, or the node has stopped
   */
  restore(restored: () => void, isCancelled: () => boolean): void {
    const conversion = this.#conversion;
    const done = () => {
      this.#scan = this.unloadableCopy = null;
      restored();
    };
    if (conversion.isRunning)
      this.#load({
        loaded: (head, loaded) => conversion.finish(head, loaded, isCancelled),
        unusable: () => conversion.giveUp(isCancelled),
        isCancelled,
      });
    else if (this.#oldSnapshot === "unconverted") void this.#convertFormat3(done, isCancelled);
    else if (conversion.takeFailure() || !this.parts.replica.journal.exists) done();
    else
      this.#load({
        loaded: (head, loaded) => {
          this.#adopt(head, loaded);
          done();
        },
        unusable: done,
        isCancelled,
      });
  }

  /** Called when a state machine has failed before it had loaded the journal. Finds out which copy the journal holds. */
  loadFailed(): void {
    const { journal } = this.parts.replica;
    if (this.#scan !== null || !journal.exists) return;
    const scan = {};
    const read = journal.readForRestore();
    const next = () =>
      read((portion) => {
        if (this.#scan !== scan || portion instanceof Error || portion.isOld) return;
        if (portion.head === null) next();
        else this.unloadableCopy = this.#copyOf(portion.head);
      });
    this.#scan = scan;
    next();
  }

  /** Returns what this node adds to its reply to a survey; see admin/copy-survey.ts. */
  surveyFields(): Partial<Announcement> {
    const copy = this.unloadableCopy;
    if (copy === null) return {};
    return { copy, checksums: encodeChecksums([copy.checksum ?? 0]), isFromDisk: true };
  }

  /** Called when the record has been written in a round. Renames a snapshot of format 3, which is then outdated. */
  recordSaved(): void {
    const { host, status } = this.parts;
    if (this.#oldSnapshot === "none") return;
    this.#oldSnapshot = "none";
    host.storage.setSnapshotAside().then(
      (name) => name !== null && status.reportKeptFile(name),
      // The journal takes precedence over the snapshot, and the next start tries again.
      () => undefined,
    );
  }

  /**
   * Waits for the last entries, brings the record up to date, and calls `done`. Call it after the node has left the
   * rounds. Files that are not intact stay as they are.
   */
  saveAtStop(done: () => void): void {
    const { replica } = this.parts;
    // The entries of a copy that has only been read may still be in the kernel's cache, and not on disk.
    if (replica.copy === null || replica.isFromDisk || replica.journal.isBlocked) {
      done();
      return;
    }
    replica.journal.checkFiles();
    replica.journal.afterWrites(() => this.#saveLastRecord(done));
  }

  #saveLastRecord(done: () => void): void {
    const { replica } = this.parts;
    replica.afterTasksAndWrites(() => {
      const { copy, record } = replica;
      const isIntact = copy !== null && record !== null && coversRecord(copy, record) && !hasFormat3(record);
      // The record then shows if the journal is truncated, or replaced with an earlier journal of the same round.
      if (isIntact) replica.saveRecord({ ...record, epoch: copy.epoch, applied: copy.applied });
      replica.afterTasksAndWrites(done);
    });
  }

  /** Reports that the journal cannot be used, and makes sure that it is kept. */
  reportDamage(cause: string): void {
    const { replica, host } = this.parts;
    replica.mustKeepJournal = true;
    this.#reportUnusable(host.storage.journal.name, cause);
  }

  async #convertFormat3(done: () => void, isCancelled: () => boolean): Promise<void> {
    const { replica, host, status } = this.parts;
    try {
      const { lines, head } = await readSnapshot(host.storage);
      if (isCancelled()) return;
      // An existing journal is an earlier conversion, unless the snapshot has been restored from a backup.
      if (replica.record?.isCopied) replica.journal.setAside((name) => status.reportKeptFile(name));
      replica.journal.replace(lines, head);
    } catch (error) {
      if (isCancelled()) return;
      this.#reportUnusable(`${host.storage.fileName}.snapshot`, describeThrown(error).message);
    }
    this.#oldSnapshot = "obsolete";
    this.restore(done, isCancelled);
  }

  #load(loading: Loading): void {
    const { replica, tasks } = this.parts;
    const read = replica.journal.readForRestore();
    const next = () =>
      read((portion) => {
        if (loading.isCancelled()) return;
        // The service might continue without the file's commands, although the next attempt may read them.
        if (portion instanceof ReadError && !this.parts.outline.waitsAfterLoss)
          tasks.failMachine(this.#describeUnloadable(portion.message));
        else if (portion instanceof Error) {
          this.reportDamage(portion.message);
          loading.unusable();
        } else if (portion.isOld && !this.#conversion.isRunning) this.#conversion.begin(loading.isCancelled);
        else if (portion.head !== null) this.#prepare(portion.head, loading);
        else if (portion.restarts) tasks.run({ type: "reset" }, next);
        else {
          for (const piece of portion.lines.flatMap(piecesOf)) tasks.run({ type: "read", source: 0, piece });
          tasks.run({ type: "ping" }, next);
        }
      });
    next();
  }

  #prepare(head: Head, loading: Loading): void {
    const { tasks, outline } = this.parts;
    const { copy, nowMs } = head;
    const { version, operations } = copy.release;
    const view = { epochId: copy.epoch.id, members: [], operations };
    const parts = [{ source: 0, members: copy.members }];
    const task = { parts, version, view, startMs: nowMs, seed: "", isFromDisk: true as const };
    tasks.run({ type: "prepare", ...task }, (result) => {
      if (loading.isCancelled()) return;
      if (!("failure" in result)) loading.loaded(head, result);
      // The node must not announce that it has no copy, because it may have the only copy of another version.
      else if (version > outline.version || version < (outline.oldestVersion ?? version))
        tasks.failMachine(this.#describeUnloadable(result.failure));
      else this.#refuse(result.failure, loading.unusable);
    });
  }

  #adopt({ copy, nowMs }: Head, loaded: Loaded): void {
    const { replica, host, status } = this.parts;
    const { record } = replica;
    if (record !== null && !record.isCopied && !hasFormat3(record) && !coversRecord(copy, record))
      status.reportIncident("damage", [
        `The file ${host.storage.journal.name} lacks entries that this node has stored, so it has been truncated or replaced.`,
        "The node takes the state from the other nodes if they have it. Check the node's disk.",
      ]);
    replica.accept(this.#copyOf({ copy, nowMs }), nowMs - host.nowMs(), loaded);
    replica.isFromDisk = true;
    if (replica.journal.isDisplaced) replica.writeFilesAgain();
  }

  #copyOf({ copy }: Head): Copy {
    const { record } = this.parts.replica;
    // The first record is written after the journal, and before any command.
    const isUnused = record === null && copy.history.length === 0;
    return {
      ...copy,
      isRestored: true,
      isOutdated: copy.isOutdated || !(isUnused || coversRecord(copy, record)),
    };
  }

  #describeUnloadable(cause: string): string {
    return `This node cannot load its file ${this.parts.host.storage.journal.name}: ${cause}.`;
  }

  /** Called if the journal's lines are undamaged, but the state machine cannot load them. */
  #refuse(cause: string, done: () => void): void {
    const { replica, tasks, status, rules } = this.parts;
    const text = this.#describeUnloadable(cause);
    // A node that would serve alone without its commands stays out instead.
    if (rules.servesAlone) tasks.failMachine(text);
    else {
      replica.mustKeepJournal = true;
      status.reportIncident("damage", [text, KEEPS_FILE]);
      done();
    }
  }

  #reportUnusable(name: string, cause: string): void {
    this.parts.status.reportIncident("damage", [
      `This node cannot use its file ${name}: ${cause}.`,
      `${KEEPS_FILE} Check the node's disk.`,
    ]);
  }

  /**
   * Reports the service's files that belong to other clusters or node ids. Only an administrator can know whether those
   * files hold this cluster's data.
   */
  #reportOtherFiles(files: readonly OtherFile[]): void {
    const { replica, host, status, rules } = this.parts;
    const listed = votersOf(host.map, []).map(({ nodeId }) => nodeId);
    // A node that serves alone and has no record simply starts afresh, which leaves data unused only if one of the files
    // holds a state. For any other node, a round finds out whether the files are needed.
    const beginsAnew = replica.record === null && rules.servesAlone;
    // Files of another node in this cluster's nodelist are usually harmless, because nodes on one machine may share a
    // state directory.
    const suspect = files.filter(
      ({ name, isForeign, nodeId, isSnapshot }) =>
        isForeign || !listed.includes(nodeId) || (beginsAnew && isSnapshot && !isJournal(name)),
    );
    if (beginsAnew && suspect.length === 0)
      this.#journalsInDoubt = files.filter(({ name }) => isJournal(name));
    this.hasBegunAnew = this.#journalsInDoubt.length > 0;
    if (suspect.length > 0) status.reportIncident("files", describeOtherFiles(suspect, this.parts));
    else if (files.length > 0 && replica.record === null)
      status.log("warning", describeOtherFiles(files, this.parts));
  }
}

function isJournal(name: string): boolean {
  return name.endsWith(".journal");
}

/**
 * Returns the log lines that report unused files. The list of files comes last, because the text is truncated in the
 * configuration map.
 */
function describeOtherFiles(files: readonly OtherFile[], { host, outline }: FileParts): string[] {
  const names = files.map(({ name }) => name).sort();
  // Only a node can read the snapshot of format 3.
  const advice = names.some((name) => name.endsWith(".snapshot"))
    ? `To adopt the unused files, stop all nodes, move away any files that already have the new names, and rename the unused files to ${host.storage.fileName}, keeping the suffix .journal or .snapshot.`
    : `To adopt the unused files, give the newest .journal among all nodes to: corosync-service restore ${shellOperand(outline.name)} FILE`;
  return [
    "The state directory has files of another cluster or node id, which this node keeps but does not use. Adopt the files only if they hold this cluster's data and the service lacks that data. Otherwise move them out of the directory, unless another node uses them.",
    advice,
    `The unused files in the state directory are: ${names.join(", ")}.`,
  ];
}
