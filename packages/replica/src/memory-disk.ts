import { type Disk, decodeSave, type Saved } from "./storage.ts";

/** An in-memory disk for simulations and tests. A simulated power loss can discard the write in progress. */
export class MemoryDisk {
  #pieces: readonly string[] = [];
  #records: readonly string[] = [];
  #life = 0;
  /** Completes the write in progress. */
  #finish: (() => void) | null = null;

  /** The contents that a starting member would find, or null if the disk is empty. */
  get saved(): Saved | null {
    return this.#records.length === 0
      ? null
      : { pieces: [...this.#pieces], saves: this.#records.map(decodeSave) };
  }

  /**
   * Opens the disk for one run of a member. Handles from earlier calls can no longer write.
   * @param later schedules the completion of a write, to simulate the disk's latency
   */
  open(later: (write: () => void) => void): Disk {
    const life = ++this.#life;
    this.#finish = null;
    const write = (change: () => void) =>
      new Promise<void>((resolve) => {
        const finish = () => {
          if (this.#finish !== finish) return;
          this.#finish = null;
          change();
          if (life === this.#life) resolve();
        };
        if (life !== this.#life) return;
        this.#finish = finish;
        later(finish);
      });
    return {
      append: (record) =>
        write(() => {
          this.#records = [...this.#records, record];
        }),
      replace: async (pieces, record) => {
        const taken: string[] = [];
        for (const piece of pieces) {
          taken.push(piece);
          await write(() => undefined);
        }
        const text = record();
        if (text === null) return;
        await write(() => {
          this.#pieces = taken;
          this.#records = [text];
        });
      },
    };
  }

  /** Simulates a power loss. @param isWritten whether the write in progress reaches the disk, unacknowledged */
  cut(isWritten: boolean): void {
    this.#life++;
    if (isWritten) this.#finish?.();
    this.#finish = null;
  }

  /** Erases everything, as if the disk had been replaced. */
  erase(): void {
    this.cut(false);
    this.#pieces = [];
    this.#records = [];
  }
}
