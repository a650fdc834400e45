import { type JournalFile, MemoryJournalFile } from "./journal-file.ts";

/**
 * A file in the state directory that belongs to the same service, but has another node id or cluster identity in its
 * name. The node keeps such a file, but does not use it.
 */
export interface OtherFile {
  /** The file's name, such as `service_jobs_3@staging.journal`. */
  readonly name: string;
  readonly nodeId: number;
  /** True if the cluster identity in the file's name differs from this node's cluster identity. */
  readonly isForeign: boolean;
  /** True if the file is a snapshot or a journal, and so may hold a state. */
  readonly isSnapshot: boolean;
}

/**
 * Persistent storage for one service on one node. It holds three items across restarts: a short text, a snapshot of
 * any size, which is a sequence of strings, and a journal.
 */
export interface ServiceStorage {
  /**
   * The name of the file that holds the short text, for use in messages. The snapshot's file has the same name followed
   * by `.snapshot`.
   */
  readonly fileName: string;
  /** The service's journal. Its file has the name `fileName`, followed by `.journal`. */
  readonly journal: JournalFile;
  /**
   * Returns the text that was last passed to `save`, or null if there is none. This method may block, so call it only
   * during the engine's `start`.
   *
   * @throws Error if the text exists but cannot be read, or its file cannot be renamed for a new cluster identity
   */
  load(): string | null;
  /**
   * Returns information about the service's stored files. This method may block, so call it only during the engine's
   * `start`.
   *
   * @throws the same errors as `load`; Error if the snapshot exists but cannot be read
   */
  inspect(): {
    /**
     * True if the stored text may not be the latest text that this node saved, for example because the file was copied
     * from a backup.
     */
    readonly isCopied: boolean;
    /** The first string of the snapshot, or null if there is no snapshot. */
    readonly snapshotHeader: string | null;
    /** True if the journal's file exists. */
    readonly hasJournal: boolean;
    /** The service's files in the state directory that belong to another cluster or node id, and so are not used. */
    readonly otherFiles?: readonly OtherFile[];
  };
  /**
   * Replaces the stored text. Calls `done` with null once the text would survive a power cut, or with the error if the
   * write fails. Writes take effect in the order of the calls.
   */
  save(text: string, done: (error: Error | null) => void): void;
  /**
   * Calls `done` with the names of the short text's file and of the journal, if something else has removed, truncated or
   * replaced them since this node has used them. Each change is reported once. Call it only between the calls of `save` and
   * of the journal. Storage in memory lacks this method.
   */
  findDisplaced?(done: (names: readonly string[]) => void): void;
  /**
   * Atomically replaces the snapshot with a sequence of strings. Resolves once the new snapshot would survive a power
   * cut.
   */
  writeSnapshot(texts: AsyncIterable<string>): Promise<void>;
  /**
   * Renames the snapshot's file, so that the next `writeSnapshot` does not overwrite it. Resolves with the new file
   * name, or with null if there is no snapshot.
   */
  setSnapshotAside(): Promise<string | null>;
  /**
   * Yields the strings of the snapshot, in the order in which they were written.
   *
   * @throws Error, before the first string, if the snapshot is missing or damaged
   */
  readSnapshot(): AsyncIterable<string>;
}

/** Returns the storage of each service by its name, in memory. It lasts as long as the returned function. */
export function memoryStorage(): (service: string) => ServiceStorage {
  const texts = new Map<string, string>();
  const snapshots = new Map<string, readonly string[]>();
  const journals = new Map<string, MemoryJournalFile>();
  const journalOf = (service: string): MemoryJournalFile => {
    if (!journals.has(service)) journals.set(service, new MemoryJournalFile(`${service}.journal`));
    return journals.get(service)!;
  };
  return (service) => ({
    fileName: service,
    journal: journalOf(service),
    load: () => texts.get(service) ?? null,
    inspect: () => ({
      isCopied: false,
      snapshotHeader: snapshots.get(service)?.[0] ?? null,
      hasJournal: journalOf(service).bytes !== null,
    }),
    save: (text, done) => {
      texts.set(service, text);
      done(null);
    },
    async writeSnapshot(source) {
      const snapshot: string[] = [];
      for await (const text of source) snapshot.push(text);
      snapshots.set(service, snapshot);
    },
    async setSnapshotAside() {
      const snapshot = snapshots.get(service);
      if (snapshot === undefined) return null;
      const name = `${service}.unused-${snapshots.size}`;
      snapshots.set(name, snapshot).delete(service);
      return name;
    },
    async *readSnapshot() {
      const snapshot = snapshots.get(service);
      if (snapshot === undefined) throw new Error("the snapshot is missing");
      yield* snapshot;
    },
  });
}
