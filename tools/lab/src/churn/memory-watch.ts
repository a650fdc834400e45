import type { DaemonNode } from "../daemon-node.ts";
import { type ProcessMemory, processMemory } from "./process-memory.ts";

/** Memory of a daemon at a moment, in bytes. */
export interface MemorySample extends ProcessMemory {
  /** The time since the watch began. */
  readonly seconds: number;
  /** JavaScript's heap and external memory, according to the latest report. */
  readonly usedBytes: number;
}

/** The measurements of one daemon. */
export interface NodeMemory {
  readonly nodeId: number;
  /** Whether garbage was collected before each report. */
  readonly collected: boolean;
  /** The samples of each phase: idle, warm-up, measured changes, and idle again. */
  readonly before: readonly MemorySample[];
  readonly warmUp: readonly MemorySample[];
  readonly changes: readonly MemorySample[];
  readonly after: readonly MemorySample[];
}

type Phase = "before" | "warmUp" | "changes" | "after";

const NOTE_EVERY_SECONDS = 60;

/** Samples the memory of daemons until it is ended. */
export class MemoryWatch {
  /** Rejects when a daemon has ended. */
  readonly failed: Promise<never>;
  readonly #startMs = performance.now();
  readonly #watched: readonly WatchedNode[];
  readonly #timer: NodeJS.Timeout;
  readonly #note: (line: string) => void;
  #phase: Phase = "before";
  #notedSeconds = 0;

  constructor(
    daemons: readonly DaemonNode[],
    sampleMs: number,
    collected: readonly number[],
    note: (line: string) => void = () => undefined,
  ) {
    this.#note = note;
    this.#watched = daemons.map((daemon) => new WatchedNode(daemon, collected.includes(daemon.nodeId)));
    let fail: (error: unknown) => void = () => undefined;
    this.failed = new Promise((_, reject) => {
      fail = reject;
    });
    this.failed.catch(() => undefined);
    this.#timer = setInterval(() => {
      try {
        this.#sample();
      } catch (error) {
        clearInterval(this.#timer);
        fail(error);
      }
    }, sampleMs);
  }

  begin(phase: Phase): void {
    this.#phase = phase;
  }

  end(): NodeMemory[] {
    clearInterval(this.#timer);
    return this.#watched.map(({ memory }) => memory);
  }

  #sample(): void {
    const seconds = (performance.now() - this.#startMs) / 1000;
    for (const node of this.#watched) node.sample(seconds, this.#phase);
    if (seconds - this.#notedSeconds < NOTE_EVERY_SECONDS) return;
    this.#notedSeconds = seconds;
    const levels = this.#watched.map((node) => node.line());
    this.#note(`${Math.round(seconds)} s: ${levels.join("; ")}`);
  }
}

class WatchedNode {
  readonly memory: NodeMemory & Record<Phase, MemorySample[]>;
  readonly #daemon: DaemonNode;
  #last: MemorySample | undefined;
  #nextLine = 0;
  #usedBytes = Number.NaN;

  constructor(daemon: DaemonNode, collected: boolean) {
    this.#daemon = daemon;
    this.memory = { nodeId: daemon.nodeId, collected, before: [], warmUp: [], changes: [], after: [] };
  }

  /** @throws Error when the daemon has ended */
  sample(seconds: number, phase: Phase): void {
    if (!this.#daemon.process.running) {
      throw new Error(`${this.#daemon.process.title} has exited:\n${this.#daemon.log.tail()}`);
    }
    const { lines } = this.#daemon.log;
    for (; this.#nextLine < lines.length; this.#nextLine++) {
      const report = /^memory (\d+) (\d+)$/.exec(lines[this.#nextLine]!);
      if (report !== null) this.#usedBytes = Number(report[1]) + Number(report[2]);
    }
    // The daemon has not reported yet.
    if (Number.isNaN(this.#usedBytes)) return;
    this.#last = { seconds, usedBytes: this.#usedBytes, ...processMemory(this.#daemon.pid) };
    this.memory[phase].push(this.#last);
  }

  line(): string {
    const { nodeId } = this.memory;
    if (this.#last === undefined) return `node ${nodeId} has not reported`;
    const { residentBytes, fileBytes, usedBytes } = this.#last;
    return `node ${nodeId} ${megabytes(residentBytes)} MB, file-backed ${megabytes(fileBytes)}, used ${megabytes(usedBytes)}`;
  }
}

export function megabytes(bytes: number): string {
  return (bytes / 1e6).toFixed(1);
}
