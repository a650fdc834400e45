import type { Directory } from "../../src/storage/directory.ts";
import { LogFile } from "../../src/storage/log-file.ts";
import { SimulatedDisk } from "../../src/storage/simulated-disk.ts";

/** Lets all syncs complete, and what follows from them. */
export const settled = () => new Promise(setImmediate);

/** A simulated disk that lists the calls which change it, and lets a test step in at each. */
export class WatchedDisk extends SimulatedDisk {
  /** Such as "write log" or "sync directory". A write at the start of a file is "begin log". */
  calls: string[] = [];
  openFiles = 0;
  nowMs = 0;
  birth = "";
  /** Each runs once, before the call of that name. A sync waits for what it returns. */
  readonly before = new Map<string, () => unknown>();
  /** For changes behind the back of the log. */
  readonly files = this.open(queueMicrotask);

  failAt(call: string, code: string): void {
    this.before.set(call, () => {
      throw Object.assign(new Error(`${code} at ${call}.`), { code });
    });
  }

  /** Stops at a sync. @returns a function that lets it go on */
  pauseAt(call: string): () => void {
    let resume!: () => void;
    const resumed = new Promise<void>((resolve) => {
      resume = resolve;
    });
    this.before.set(call, () => resumed);
    return resume;
  }

  read(name: string): Buffer {
    const bytes = Buffer.alloc(this.files.stat(name)!.size);
    this.files.open(name).read(bytes, 0);
    return bytes;
  }

  overwrite(name: string, bytes: Uint8Array): void {
    const file = this.files.open(name);
    file.truncate(0);
    file.write(bytes, 0);
  }

  logFile(owner = "a test"): LogFile {
    const scheduler = { nowMs: () => this.nowMs, yield: async () => void (await this.#note("yield")) };
    return new LogFile(this.#watch(this.open(queueMicrotask)), owner, scheduler);
  }

  #note(call: string): unknown {
    this.calls.push(call);
    const step = this.before.get(call);
    this.before.delete(call);
    return step?.();
  }

  #watch(directory: Directory): Directory {
    const noted =
      <Args extends unknown[]>(call: string, work: (...args: Args) => void) =>
      (...args: Args) => {
        this.#note(call);
        work(...args);
      };
    const awaited = (call: string, work: () => Promise<void>) => async () => {
      await this.#note(call);
      await work();
    };
    return {
      ...directory,
      open: (opened) => {
        const file = directory.open(opened);
        const { inode } = directory.stat(opened)!;
        const name = () => directory.list().find((each) => directory.stat(each)!.inode === inode)!;
        this.openFiles++;
        return {
          read: (bytes, position) => {
            if (position + bytes.length > directory.stat(name())!.size)
              throw new Error("read beyond the end");
            file.read(bytes, position);
          },
          write: (bytes, position) =>
            noted(`${position === 0 ? "begin" : "write"} ${name()}`, file.write)(bytes, position),
          truncate: (length) => noted(`truncate ${name()}`, file.truncate)(length),
          sync: () => awaited(`sync ${name()}`, file.sync)(),
          close: () => void this.openFiles--,
        };
      },
      stat: (name) => {
        const stats = directory.stat(name);
        return stats && { ...stats, birth: this.birth };
      },
      rename: (from, to) => noted(`rename ${from}`, directory.rename)(from, to),
      sync: awaited("sync directory", directory.sync),
      close: awaited("close directory", directory.close),
    };
  }
}
