import { type ChildProcess, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { escapeControls } from "@corosync/support";
import type { LineTarget } from "./line-target.ts";

/** Bytes that may wait for a slow `logger`. */
const QUEUE_LIMIT_BYTES = 256 * 1024;
/** The time between attempts to reach syslog, and how long `logger` must run to count as working, in milliseconds. */
const RETRY_MS = 5_000;

const DEFAULT_SOCKET = "/dev/log";

/** Receives status reports from the syslog target. */
export interface SyslogReports {
  /** Called once when lines stop reaching syslog. */
  failed(reason: string): void;
  /** Called when lines reach syslog again. */
  recovered(): void;
}

export interface SyslogOptions {
  /** The program to start. Tests replace it. */
  readonly program?: string;
  /** Where the syslog daemon listens. */
  readonly socketPath?: string;
  readonly retryMs?: number;
}

/**
 * Writes to syslog through a long-running `logger` child process, because Node has no Unix datagram sockets for
 * /dev/log. Lines must have a `<N>` prefix. If there is no syslog daemon or `logger` exits, the target retries every
 * few seconds and counts the lines it drops meanwhile.
 */
export class SyslogTarget implements LineTarget {
  readonly #args: readonly string[];
  readonly #program: string;
  readonly #socketPath: string;
  readonly #retryMs: number;
  readonly #reports: SyslogReports;
  #child: ChildProcess | null = null;
  #timer: NodeJS.Timeout | null = null;
  #failing = false;
  #closed = false;
  #dropped = 0;

  constructor(pid: number, reports: SyslogReports, options: SyslogOptions = {}) {
    // With --id, a logger of root sends as that process. Without CAP_SYS_ADMIN, as under our unit, every line is lost.
    // Without --socket-errors, logger silently discards the lines if no daemon is behind the socket file.
    this.#args = ["--prio-prefix", "--socket-errors=on", "--tag", `corosync[${pid}]`];
    this.#program = options.program ?? "logger";
    this.#socketPath = options.socketPath ?? DEFAULT_SOCKET;
    this.#retryMs = options.retryMs ?? RETRY_MS;
    this.#reports = reports;
    this.#start();
  }

  write(line: string): void {
    if (this.#closed) return;
    const input = this.#child?.stdin;
    if (!input || input.writableLength > QUEUE_LIMIT_BYTES) {
      this.#dropped++;
      return;
    }
    if (this.#dropped > 0) {
      input.write(
        `<28>  [MAIN  ] ${this.#dropped} log lines were dropped: syslog was too slow or unavailable\n`,
      );
      this.#dropped = 0;
    }
    input.write(`${line}\n`);
  }

  close(deadlineMs: number): Promise<void> {
    const child = this.#child;
    this.#closed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    if (child === null) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        if (child.pid !== undefined) child.kill("SIGKILL");
        resolve();
      }, deadlineMs);
      child.once("close", () => {
        clearTimeout(timer);
        resolve();
      });
      child.stdin?.end();
    });
  }

  #start(): void {
    if (!existsSync(this.#socketPath)) {
      this.#failed(`nothing is listening on ${this.#socketPath}`);
      return;
    }
    let child: ChildProcess;
    try {
      child = spawn(this.#program, this.#args, { stdio: ["pipe", "ignore", "ignore"] });
    } catch (error) {
      // `spawn` throws some errors, such as a lack of memory, and emits the others.
      this.#failed((error as Error).message);
      return;
    }
    this.#child = child;
    // The child must not keep the daemon alive.
    child.unref();
    const gone = (reason: string) => {
      if (this.#child !== child) return;
      this.#child = null;
      this.#failed(reason);
    };
    child.on("error", (error) => gone(error.message));
    child.once("exit", (code, signal) => gone(`${this.#program} exited with ${signal ?? code}`));
    child.stdin?.on("error", (error) => gone(error.message));
    if (this.#failing) this.#later(() => this.#succeeded());
  }

  #failed(reason: string): void {
    if (this.#closed) return;
    if (!this.#failing) this.#reports.failed(reason);
    this.#failing = true;
    this.#later(() => this.#start());
  }

  #succeeded(): void {
    this.#failing = false;
    this.#reports.recovered();
  }

  #later(action: () => void): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = setTimeout(action, this.#retryMs);
    this.#timer.unref();
  }
}

/** LOG_DAEMON and LOG_ERR, as C writes such a line. */
const DAEMON_ERROR = "<27>";

/**
 * Writes an error to syslog before the log is configured (spec config 3.1), because a service manager may discard
 * stderr. Does nothing if there is no syslog daemon.
 * @param deadlineMs the longest wait for the write, in milliseconds
 */
export async function writeEarlyError(pid: number, text: string, deadlineMs: number): Promise<void> {
  if (!existsSync(DEFAULT_SOCKET)) return;
  const syslog = new SyslogTarget(pid, { failed: () => undefined, recovered: () => undefined });
  syslog.write(`${DAEMON_ERROR}${escapeControls(text)}`);
  await syslog.close(deadlineMs);
}
