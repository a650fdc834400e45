/** What a service keeps across restarts of its node: one short text, and one snapshot of any size. */
export interface ServiceStorage {
  /**
   * Returns the text that was saved last, or null if there is none. It may block, so call it only during `start`.
   * @throws when the text exists but cannot be read
   */
  load(): string | null;
  /** Replaces the text. `done` is called when it would survive a power cut, or with the error. Saves keep their order. */
  save(text: string, done: (error: Error | null) => void): void;
  /**
   * Replaces the snapshot with a sequence of texts. Resolves with its id when it would survive a power cut. Keep the id
   * in the short text.
   */
  writeSnapshot(texts: AsyncIterable<string>): Promise<string>;
  /** Yields the texts of the snapshot. @throws before the first text if it is missing, damaged, or has another id */
  readSnapshot(id: string): AsyncIterable<string>;
  /** Frees the space of the snapshot. */
  removeSnapshot(): Promise<void>;
}

/** Returns the storage of each service by its name, in memory. It lasts as long as the returned function. */
export function memoryStorage(): (service: string) => ServiceStorage {
  const texts = new Map<string, string>();
  const snapshots = new Map<string, { readonly id: string; readonly texts: readonly string[] }>();
  let snapshotCount = 0;
  return (service) => ({
    load: () => texts.get(service) ?? null,
    save: (text, done) => {
      texts.set(service, text);
      done(null);
    },
    async writeSnapshot(source) {
      const snapshot = { id: `${++snapshotCount}`, texts: [] as string[] };
      for await (const text of source) snapshot.texts.push(text);
      snapshots.set(service, snapshot);
      return snapshot.id;
    },
    async *readSnapshot(id) {
      const snapshot = snapshots.get(service);
      if (snapshot?.id !== id) throw new Error("the snapshot is missing");
      yield* snapshot.texts;
    },
    removeSnapshot: async () => void snapshots.delete(service),
  });
}
