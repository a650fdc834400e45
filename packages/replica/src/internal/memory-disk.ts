import type { Saved } from "../protocol/persistence.ts";
import type { Disk } from "../storage/log-writer.ts";

/** An in-memory disk for simulations and tests. A simulated power cut can discard the write in progress. */
export class MemoryDisk {
  #chunks: readonly string[] = [];
  #records: readonly string[] = [];
  #isCopy = false;
  #incarnation = 0;
  /** Completes the write in progress. */
  #finish: (() => void) | null = null;

  /** The contents that a starting member would find, or null if the disk is empty. */
  get saved(): Saved | null {
    if (this.#records.length === 0) return null;
    const encode = (texts: readonly string[]) => texts.map((text) => Buffer.from(text));
    return { chunks: encode(this.#chunks), records: encode(this.#records), isCopy: this.#isCopy };
  }

  /**
   * Opens the disk for one run of a member. Handles from earlier calls can no longer write.
   * @param later schedules the completion of a write, to simulate the disk's latency
   */
  open(later: (write: () => void) => void): Disk {
    const incarnation = ++this.#incarnation;
    this.#finish = null;
    const write = (change: () => void) =>
      new Promise<void>((resolve) => {
        const finish = () => {
          if (this.#finish !== finish) return;
          this.#finish = null;
          change();
          if (incarnation === this.#incarnation) resolve();
        };
        if (incarnation !== this.#incarnation) return;
        this.#finish = finish;
        later(finish);
      });
    return {
      append: (record) =>
        write(() => {
          this.#records = [...this.#records, record];
        }),
      replace: async (chunks, record) => {
        const taken: string[] = [];
        for (const chunk of chunks) {
          taken.push(chunk);
          await write(() => undefined);
        }
        const text = record();
        if (text === null) return;
        await write(() => {
          this.#chunks = taken;
          this.#records = [text];
          this.#isCopy = false;
        });
      },
    };
  }

  /** Simulates a power cut. @param isWritten whether the write in progress reaches the disk, unacknowledged */
  cut(isWritten: boolean): void {
    this.#incarnation++;
    if (isWritten) this.#finish?.();
    this.#finish = null;
  }

  /** Returns a backup of the disk. @param isCopy false for an image of a whole volume, which a member cannot detect */
  backUp(isCopy = true): MemoryDisk {
    const backup = new MemoryDisk();
    backup.#chunks = this.#chunks;
    backup.#records = this.#records;
    backup.#isCopy = isCopy || this.#isCopy;
    return backup;
  }
}
