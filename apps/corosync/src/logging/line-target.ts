import { closeSync, constants, openSync } from "node:fs";
import { open } from "node:fs/promises";
import { resolve } from "node:path";
import { strerrorWithNumber } from "@corosync/support";
import { pino } from "pino";

/** A destination for log lines. It never blocks the caller: lines that do not fit are dropped and counted. */
export interface LineTarget {
  write(line: string): void;
  /** Flushes the queue, giving up at the deadline, and closes the target. */
  close(deadlineMs: number): Promise<void>;
}

/** The mode that C uses for log files. The umask restricts it. */
const FILE_MODE = 0o666;
/** Opens a file for appending, and creates it if necessary. Fails for a pipe that has no reader. */
const TEST_FLAGS = constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT | constants.O_NONBLOCK;
/** Bytes that may wait for a slow terminal, pipe or disk. */
const QUEUE_LIMIT_BYTES = 1024 * 1024;
/** About as many lines as fill that queue. */
const HELD_LINES_MAX = 10_000;

/** How long a target that cannot be written waits before it is tried again, in milliseconds. */
const RETRY_MS = 1_000;

/** Receives status reports from a target. */
export interface TargetReports {
  /** Called when the queue drains after `count` lines were lost. The returned line is written to the same target. */
  dropped(count: number): string;
  /** Called once when writing starts to fail. Lines are queued, and dropped when the queue is full. */
  failed(reason: string): void;
  /** The target works again after a failure. */
  recovered(): void;
}

interface TargetLimits {
  readonly queueLimitBytes?: number;
  readonly retryMs?: number;
}

/** `failing`: a failure has been reported, and the recovery has not. */
type TargetState = "working" | "failing" | "closed";

/** `stale`: the path must be reopened, but cannot be opened yet. `reopening`: the stream is opening it. */
type FileState = "current" | "stale" | "reopening";

/** A file or stream written asynchronously through a bounded queue. */
export class FileTarget implements LineTarget {
  readonly #stream: ReturnType<typeof pino.destination>;
  readonly #path: string | null;
  readonly #reports: TargetReports;
  readonly #retryMs: number;
  #dropped = 0;
  #state: TargetState = "working";
  #file: FileState = "current";
  #hasLastWriteFailed = false;
  #retry: NodeJS.Timeout | null = null;
  /** The test of the path before it is reopened, and the lines that wait for it: logrotate may remove the old file. */
  #test: { readonly lines: string[]; readonly done: Promise<void> } | null = null;

  /** @param file an open descriptor, or a path to append to. @throws when the path cannot be opened */
  constructor(file: number | string, reports: TargetReports, limits: TargetLimits = {}) {
    // Reopening must find the same file even after the working directory has changed.
    this.#path = typeof file === "string" ? resolve(file) : null;
    this.#reports = reports;
    this.#retryMs = limits.retryMs ?? RETRY_MS;
    // The stream opens the file asynchronously, but a bad path must be reported at once.
    if (this.#path !== null) closeSync(openSync(this.#path, TEST_FLAGS, FILE_MODE));
    this.#stream = pino.destination({
      dest: this.#path ?? file,
      mode: FILE_MODE,
      sync: false,
      maxLength: limits.queueLimitBytes ?? QUEUE_LIMIT_BYTES,
    });
    this.#stream.on("drop", () => this.#dropped++);
    this.#stream.on("drain", () => this.#reportDropped());
    this.#stream.on("write", (lengthBytes: number) => {
      if (lengthBytes === 0) return;
      this.#hasLastWriteFailed = false;
      if (this.#file === "current") this.#succeeded();
    });
    // A full disk or a closed pipe must not end the daemon.
    this.#stream.on("error", (error: NodeJS.ErrnoException) => {
      if (error.syscall === "write") this.#hasLastWriteFailed = true;
      this.#failed(error);
    });
  }

  /** Queues a line. Lines that arrive after `close`, such as another target's status reports, are discarded. */
  write(line: string): void {
    if (this.#state === "closed") return;
    if (this.#test === null) this.#stream.write(`${line}\n`);
    else if (this.#test.lines.length < HELD_LINES_MAX) this.#test.lines.push(line);
    else this.#dropped++;
  }

  /** Reopens the path, since the file may have been renamed. Until that succeeds, lines go to the old file. */
  reopen(): void {
    if (this.#path === null || this.#state === "closed" || this.#test !== null) return;
    if (this.#file === "current") this.#file = "stale";
    const lines: string[] = [];
    const done = this.#reopen(this.#path).then(() => {
      this.#test = null;
      for (const line of lines) this.#stream.write(`${line}\n`);
    });
    this.#test = { lines, done };
  }

  async #reopen(path: string): Promise<void> {
    try {
      // Test the path first, because the stream does not survive repeated failures to open it.
      await (await open(path, TEST_FLAGS, FILE_MODE)).close();
    } catch (error) {
      this.#failed(error);
      return;
    }
    this.#file = "reopening";
    this.#stream.once("ready", () => {
      this.#file = "current";
      // A file on a full disk can be opened too.
      if (!this.#hasLastWriteFailed) this.#succeeded();
    });
    this.#stream.reopen(path);
  }

  async close(deadlineMs: number): Promise<void> {
    if (this.#dropped > 0) this.#reportDropped();
    this.#state = "closed";
    if (this.#retry !== null) clearTimeout(this.#retry);
    await new Promise<void>((resolve) => {
      const timer = setTimeout(() => {
        // A test that is still waiting for the disk needs the stream, and ends it afterwards.
        if (this.#test === null) this.#stream.destroy();
        resolve();
      }, deadlineMs);
      this.#stream.once("close", () => {
        clearTimeout(timer);
        resolve();
      });
      void this.#end();
    });
  }

  async #end(): Promise<void> {
    await this.#test?.done;
    // A stream that is ended before it has reopened its file never writes its queued lines.
    if (this.#file === "reopening") this.#stream.once("ready", () => this.#stream.end());
    else this.#stream.end();
  }

  #failed(error: unknown): void {
    if (this.#state === "closed") return;
    if (this.#state === "working") {
      this.#state = "failing";
      this.#reports.failed(strerrorWithNumber(error));
    }
    if (this.#retry !== null) return;
    this.#retry = setTimeout(() => {
      this.#retry = null;
      if (this.#file !== "current") this.reopen();
      // An empty write makes the stream retry its queue. A real line would be refused if the queue is full.
      else this.#stream.write("");
    }, this.#retryMs);
    this.#retry.unref();
  }

  #succeeded(): void {
    if (this.#state !== "failing") return;
    this.#state = "working";
    this.#reports.recovered();
  }

  #reportDropped(): void {
    if (this.#dropped === 0) return;
    const count = this.#dropped;
    this.write(this.#reports.dropped(count));
    // If the report itself was dropped, keep the count and report it later.
    this.#dropped = this.#dropped > count ? count : 0;
  }
}
