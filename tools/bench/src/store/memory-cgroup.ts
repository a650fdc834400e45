import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Limits the memory of a process as a container does: the page cache counts, and there is no swap. */
export class MemoryCgroup implements Disposable {
  readonly #directory: string;

  constructor(name: string, bytes: number) {
    const ownV1 = /^\d+:memory:(.*)$/m.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
    // In version 2, a group that has processes cannot limit its children.
    this.#directory =
      ownV1 === undefined ? join("/sys/fs/cgroup", name) : join("/sys/fs/cgroup/memory", ownV1, name);
    mkdirSync(this.#directory);
    writeFileSync(
      join(this.#directory, ownV1 === undefined ? "memory.max" : "memory.limit_in_bytes"),
      `${bytes}`,
    );
    const swap = join(this.#directory, ownV1 === undefined ? "memory.swap.max" : "memory.swappiness");
    if (existsSync(swap)) writeFileSync(swap, "0");
  }

  /** Wraps a command so that it runs in the group, with the same pid. */
  enter(command: readonly string[]): string[] {
    return ["sh", "-c", 'echo $$ > "$0/cgroup.procs" && exec "$@"', this.#directory, ...command];
  }

  [Symbol.dispose](): void {
    rmdirSync(this.#directory);
  }
}
