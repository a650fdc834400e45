/** What a service keeps across restarts of its node: one short text, and one snapshot of any size. */
export interface ServiceStorage {
  /**
   * Returns the text that was saved last, or null if there is none. It may block, so call it only during `start`.
   * @throws when the text exists but cannot be read
   */
  load(): string | null;
  /**
   * Tells whether the text was copied here, as from a backup, and returns the first text of the snapshot, or null if
   * there is none. `otherNodes` are those for which the same directory has files of this service, as after a
   * change of this node's id. It may block, so call it only during `start`.
   * @throws when one of them exists but cannot be read
   */
  inspect(): {
    readonly isCopied: boolean;
    readonly snapshotHeader: string | null;
    readonly otherNodes?: readonly { readonly nodeId: number; readonly hasSnapshot: boolean }[];
  };
  /** Replaces the text. `done` is called when it would survive a power cut, or with the error. Saves keep their order. */
  save(text: string, done: (error: Error | null) => void): void;
  /** Replaces the snapshot atomically with a sequence of texts. Resolves when it would survive a power cut. */
  writeSnapshot(texts: AsyncIterable<string>): Promise<void>;
  /** Renames the snapshot, so that the next one does not replace it. Resolves with its new name, or null if it is missing. */
  setSnapshotAside(): Promise<string | null>;
  /** Yields the texts of the snapshot. @throws before the first text if it is missing or damaged */
  readSnapshot(): AsyncIterable<string>;
}

/** Returns the storage of each service by its name, in memory. It lasts as long as the returned function. */
export function memoryStorage(): (service: string) => ServiceStorage {
  const texts = new Map<string, string>();
  const snapshots = new Map<string, readonly string[]>();
  return (service) => ({
    load: () => texts.get(service) ?? null,
    inspect: () => ({ isCopied: false, snapshotHeader: snapshots.get(service)?.[0] ?? null }),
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
