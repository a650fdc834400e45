/** One short text that a service keeps across restarts of its node. */
export interface ServiceStorage {
  /**
   * Returns the text that was saved last, or null if there is none. It may block, so call it only during `start`.
   * @throws when the text exists but cannot be read
   */
  load(): string | null;
  /** Replaces the text. `done` is called when it would survive a power cut, or with the error. Saves keep their order. */
  save(text: string, done: (error: Error | null) => void): void;
}

/** Returns the storage of each service by its name, in memory. It lasts as long as the returned function. */
export function memoryStorage(): (service: string) => ServiceStorage {
  const texts = new Map<string, string>();
  return (service) => ({
    load: () => texts.get(service) ?? null,
    save: (text, done) => {
      texts.set(service, text);
      done(null);
    },
  });
}
