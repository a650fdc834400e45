/** For tests and simulations: the real storage code on a disk that loses what was not synced. */
import type { CsError } from "@corosync/service";
import type { Persistence } from "../protocol/persistence.ts";
import type { Directory, File } from "./directory.ts";
import { LogFile } from "./log-file.ts";
import { LogWriter } from "./log-writer.ts";

/** A write, or without bytes a truncation. */
type Change = { readonly position: number; readonly bytes: Uint8Array | null };

interface Inode {
  readonly number: number;
  /** What programs read, what the medium has, and the changes between the two. */
  cached: Bytes;
  durable: Bytes;
  pending: Change[];
}

/** The contents of a file, with room to grow. */
class Bytes {
  #buffer = Buffer.alloc(0);
  length = 0;

  get view(): Buffer {
    return this.#buffer.subarray(0, this.length);
  }

  apply({ position, bytes }: Change): this {
    const end = position + (bytes?.length ?? 0);
    if (end > this.#buffer.length) this.#buffer = Buffer.concat([this.view], 2 * end);
    if (bytes === null) this.#buffer.fill(0, end);
    else this.#buffer.set(bytes, position);
    this.length = bytes === null ? end : Math.max(this.length, end);
    return this;
  }

  copy(): Bytes {
    return new Bytes().apply({ position: 0, bytes: this.view });
  }
}

/** A write of up to this many bytes at the start of a block is never torn. */
const SECTOR_BYTES = 512;
let lastInode = 0;

/** One directory on a simulated disk. */
export class SimulatedDisk {
  capacityBytes = Number.POSITIVE_INFINITY;
  #names = new Map<string, Inode>();
  #durableNames = new Map<string, Inode>();

  get usedBytes(): number {
    return [...this.#names.values()].reduce((sum, { cached }) => sum + cached.length, 0);
  }

  /**
   * Loads a replica from the disk, and returns its writer.
   * @param later schedules the completion of a sync
   */
  attach(
    persistence: Persistence,
    host: { later(work: () => void): void; nowMs(): number; written(): void; failed(error: CsError): void },
    slackBytes: number,
  ): LogWriter {
    const scheduler = { nowMs: () => host.nowMs(), yield: () => new Promise<void>(host.later) };
    const file = new LogFile(this.open(host.later), "a simulation", scheduler);
    file.load(persistence);
    return new LogWriter(file, persistence, { ...host, slackBytes });
  }

  /** Opens the directory for one run of a program. */
  open(later: (work: () => void) => void): Directory {
    const [names, durableNames] = [this.#names, this.#durableNames];
    const afterSync = (work: () => void) => new Promise<void>((resolve) => later(() => resolve(work())));
    const openFile = (inode: Inode): File => {
      const change = (each: Change) => {
        inode.cached.apply(each);
        inode.pending.push(each);
      };
      return {
        read: (buffer, position) => void inode.cached.view.copy(buffer, 0, position),
        write: (bytes, position) => {
          const room = inode.cached.length - position + this.capacityBytes - this.usedBytes;
          const fits = Math.min(bytes.length, Math.max(room, inode.cached.length - position, 0));
          if (fits > 0) change({ position, bytes: Uint8Array.from(bytes.subarray(0, fits)) });
          if (fits < bytes.length)
            throw Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
        },
        truncate: (position) => change({ position, bytes: null }),
        sync: () => {
          const covered = new Set(inode.pending);
          return afterSync(() => {
            while (covered.has(inode.pending[0]!)) inode.durable.apply(inode.pending.shift()!);
          });
        },
        close: () => undefined,
      };
    };
    return {
      path: "simulated",
      list: () => [...names.keys()],
      open: (name) => {
        if (!names.has(name))
          names.set(name, { number: ++lastInode, cached: new Bytes(), durable: new Bytes(), pending: [] });
        return openFile(names.get(name)!);
      },
      stat: (name) => {
        const inode = names.get(name);
        return inode ? { inode: `${inode.number}`.padStart(12), birth: "", size: inode.cached.length } : null;
      },
      rename: (from, to) => void names.set(to, names.get(from)!).delete(from),
      remove: (name) => void names.delete(name),
      sync: () => {
        const covered = [...names];
        return afterSync(() => {
          durableNames.clear();
          for (const [name, inode] of covered) durableNames.set(name, inode);
        });
      },
      freeBytes: () => Math.max(0, this.capacityBytes - this.usedBytes),
      close: async () => undefined,
    };
  }

  /** The program ends, but the kernel keeps what it has written. Its handles no longer reach this disk. */
  killProgram(): void {
    this.#replaceInodes(({ number, cached, durable, pending }) => ({
      number,
      cached: cached.copy(),
      durable: durable.copy(),
      pending: [...pending],
    }));
  }

  /** Each change that was not synced is lost, kept or torn. @param below returns a random integer below its argument */
  cutPower(below: (limit: number) => number): void {
    if (below(2) === 0) this.#durableNames = this.#names;
    this.#names = this.#durableNames;
    this.#replaceInodes(({ number, durable, pending }) => {
      const left = durable.copy();
      for (const { position, bytes } of pending) {
        const fate = below(3);
        const isTorn = fate === 1 && bytes !== null && !(position === 0 && bytes.length <= SECTOR_BYTES);
        if (fate > 0)
          left.apply({ position, bytes: isTorn ? bytes.subarray(0, below(bytes.length)) : bytes });
      }
      return { number, cached: left, durable: left.copy(), pending: [] };
    });
  }

  /** Returns a backup of the files. @param isCopy false for an image of a whole volume, which a member cannot detect */
  backUp(isCopy = true): SimulatedDisk {
    const backup = new SimulatedDisk();
    backup.#names = backup.#durableNames = this.#names;
    backup.#replaceInodes(({ number, cached }) => ({
      number: isCopy ? ++lastInode : number,
      cached: cached.copy(),
      durable: cached.copy(),
      pending: [],
    }));
    return backup;
  }

  #replaceInodes(replace: (inode: Inode) => Inode): void {
    const inodes = new Set([...this.#names.values(), ...this.#durableNames.values()]);
    const replaced = new Map([...inodes].map((inode) => [inode, replace(inode)]));
    const rebuilt = (names: Map<string, Inode>) =>
      new Map([...names].map(([name, inode]) => [name, replaced.get(inode)!]));
    [this.#names, this.#durableNames] = [rebuilt(this.#names), rebuilt(this.#durableNames)];
  }
}
