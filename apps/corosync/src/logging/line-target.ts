import { close, constants, open, openSync, write } from "node:fs";
import { resolve } from "node:path";
import { promisify } from "node:util";
import { strerrorWithNumber } from "@corosync/support";
import { setRunningTimeout } from "@corosync/support/system";

/** A destination for log lines. It never blocks the caller: lines that do not fit are dropped and counted. */
export interface LineTarget {
  write(line: string): void;
  /** Flushes the queue, giving up at the deadline, and closes the target. */
  close(deadlineMs: number): Promise<void>;
}

/** The mode that C uses for log files. The umask restricts it. */
const FILE_MODE = 0o666;
/** With O_NONBLOCK, opening a pipe that has no reader fails, and a full pipe does not hold a thread. */
const APPEND = constants.O_WRONLY | constants.O_APPEND | constants.O_NONBLOCK | constants.O_NOCTTY;
const APPEND_OR_CREATE = APPEND | constants.O_CREAT;
/** Bytes that may wait for a slow terminal, pipe or disk. */
const QUEUE_LIMIT_BYTES = 1024 * 1024;
/** How long a target that cannot be written waits before it is tried again, in milliseconds. */
const RETRY_MS = 1_000;
/** The same for a pipe that is merely full. */
const FULL_PIPE_RETRY_MS = 20;
/** A target that has taken nothing for this long is reported, in milliseconds. */
const STALLED_AFTER_MS = 10_000;
/** How many threads of Node's pool the log files may hold together. Each subsystem can have a file on a stalled disk. */
const FILE_CALLS_MAX = 4;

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
  readonly stalledAfterMs?: number;
}

/** A file or stream written asynchronously through a bounded queue. No error is final: the target keeps trying. */
export class FileTarget implements LineTarget {
  readonly #path: string | null;
  readonly #reports: TargetReports;
  readonly #limits: Required<TargetLimits>;
  #descriptor: number;
  #lines: string[] = [];
  /** The bytes that precede `#lines`, and are being written. */
  #chunk: Uint8Array = new Uint8Array(0);
  /** The size of `#chunk` and `#lines` together. */
  #queuedBytes = 0;
  #dropped = 0;
  /** Whether a failure has been reported, and the recovery has not. */
  #isFailing = false;
  /** Whether the path has to be opened again. Until that succeeds, lines go to the old file. */
  #isStale = false;
  #hasLastWriteFailed = false;
  #state: "open" | "closing" | "abandoned" = "open";
  /** Null while there is nothing to do. */
  #flushing: Promise<void> | null = null;
  /** Ends the wait before the next attempt. */
  #wake: () => void = () => undefined;

  /** @param file an open descriptor, or a path to append to. @throws when the path cannot be opened */
  constructor(file: number | string, reports: TargetReports, limits: TargetLimits = {}) {
    // Reopening must find the same file even after the working directory has changed.
    this.#path = typeof file === "string" ? resolve(file) : null;
    this.#reports = reports;
    this.#limits = {
      queueLimitBytes: QUEUE_LIMIT_BYTES,
      retryMs: RETRY_MS,
      stalledAfterMs: STALLED_AFTER_MS,
      ...limits,
    };
    this.#descriptor = typeof file === "string" ? openSync(file, APPEND_OR_CREATE, FILE_MODE) : file;
  }

  /** Queues a line. Lines that arrive after `close`, such as another target's status reports, are discarded. */
  write(line: string): void {
    if (this.#state !== "open") return;
    if (this.#queuedBytes + Buffer.byteLength(line) < this.#limits.queueLimitBytes) this.#enqueue(line);
    else this.#dropped++;
    this.#flushing ??= this.#flush();
    // Only the new file is failing, so the line need not wait for the next attempt.
    if (this.#isStale && !this.#hasLastWriteFailed) this.#wake();
  }

  /** Reopens the path, since the file may have been renamed. Until that succeeds, lines go to the old file. */
  reopen(): void {
    if (this.#path === null || this.#state !== "open") return;
    this.#isStale = true;
    this.#wake();
    this.#flushing ??= this.#flush();
  }

  async close(deadlineMs: number): Promise<void> {
    const wasOpen = this.#state === "open";
    if (wasOpen) this.#state = "closing";
    this.#wake();
    const closed = Promise.resolve(this.#flushing).then(() =>
      wasOpen && this.#path !== null ? this.#closeFile(this.#descriptor) : undefined,
    );
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, deadlineMs);
      void closed.then(() => clearTimeout(timer)).then(resolve);
    });
    this.#state = "abandoned";
  }

  #enqueue(line: string): void {
    this.#lines.push(line);
    this.#queuedBytes += Buffer.byteLength(line) + 1;
  }

  /** Works until the queue is empty and the file is current. A target that is closing gets only one more attempt. */
  async #flush(): Promise<void> {
    do {
      const isLastAttempt = this.#state !== "open";
      const failure = await this.#attempt();
      if (failure === null) this.#succeeded();
      else if (isLastAttempt) break;
      else {
        this.#failed(failure);
        const mayWriteOldFile = this.#lines.length > 0 && !this.#hasLastWriteFailed;
        if (this.#state === "open" && !mayWriteOldFile) await this.#pause(this.#limits.retryMs);
      }
    } while (this.#state !== "abandoned" && (this.#queuedBytes > 0 || this.#dropped > 0 || this.#isStale));
    this.#flushing = null;
  }

  /** Reopens the file if necessary, and writes a part of the queue. Resolves with the reason for a failure, or null. */
  async #attempt(): Promise<string | null> {
    const { stalledAfterMs } = this.#limits;
    const stalled = () => this.#failed(`nothing could be written for ${stalledAfterMs / 1000} s`);
    const cancel = setRunningTimeout(stalled, stalledAfterMs, stalledAfterMs / 10);
    let openFailure: string | null = null;
    if (this.#isStale) {
      // A rotation during the call sets this again.
      this.#isStale = false;
      openFailure = await this.#openAgain(APPEND_OR_CREATE);
      this.#isStale ||= openFailure !== null;
    } else if (this.#hasLastWriteFailed && this.#path !== null) {
      // The reader of a pipe may have replaced it. No file is created, because it would take the place of the new pipe.
      await this.#openAgain(APPEND);
    }
    const writeFailure = await this.#writeChunk().then(() => null, strerrorWithNumber);
    this.#hasLastWriteFailed = writeFailure !== null;
    cancel();
    return writeFailure ?? openFailure;
  }

  /** Resolves with the reason for a failure, or null. */
  async #openAgain(flags: number): Promise<string | null> {
    try {
      const old = this.#descriptor;
      this.#descriptor = await limited(() => promisify(open)(this.#path!, flags, FILE_MODE));
      await this.#closeFile(old);
      return null;
    } catch (error) {
      return strerrorWithNumber(error);
    }
  }

  /** Makes one successful system call, if anything is queued. */
  async #writeChunk(): Promise<void> {
    if (this.#queuedBytes === 0 && this.#dropped > 0) {
      this.#enqueue(this.#reports.dropped(this.#dropped));
      this.#dropped = 0;
    }
    if (this.#queuedBytes === 0) return;
    if (this.#chunk.length === 0) this.#chunk = Buffer.from(`${this.#lines.splice(0).join("\n")}\n`);
    const call = () => promisify(write)(this.#descriptor, this.#chunk);
    do {
      try {
        const { bytesWritten } = await (this.#path === null ? call() : limited(call));
        this.#chunk = this.#chunk.subarray(bytesWritten);
        this.#queuedBytes -= bytesWritten;
        return;
      } catch (error) {
        const isFull = (error as NodeJS.ErrnoException).code === "EAGAIN";
        if (!isFull || this.#state === "abandoned" || this.#isStale) throw error;
      }
      await this.#pause(FULL_PIPE_RETRY_MS);
    } while (this.#chunk.length > 0);
  }

  /** An error is ignored, because the descriptor is released anyway. */
  #closeFile(descriptor: number): Promise<void> {
    return limited(() => promisify(close)(descriptor)).catch(() => undefined);
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
      setTimeout(resolve, delayMs).unref();
    });
  }

  #failed(reason: string): void {
    if (this.#isFailing || this.#state !== "open") return;
    this.#isFailing = true;
    this.#reports.failed(reason);
  }

  #succeeded(): void {
    if (!this.#isFailing || this.#state !== "open") return;
    this.#isFailing = false;
    this.#reports.recovered();
  }
}

let runningCalls = 0;
/** Each target has at most one call, which bounds this list. */
const waitingCalls: (() => void)[] = [];

/** Runs a call for a log file when fewer than `FILE_CALLS_MAX` are running. */
async function limited<Result>(call: () => Promise<Result>): Promise<Result> {
  if (runningCalls < FILE_CALLS_MAX) runningCalls++;
  else await new Promise<void>((resolve) => waitingCalls.push(resolve));
  try {
    return await call();
  } finally {
    const next = waitingCalls.shift();
    if (next === undefined) runningCalls--;
    else next();
  }
}
