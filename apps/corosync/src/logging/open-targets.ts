import type { LogSettings } from "@corosync/config";
import { strerrorWithNumber } from "@corosync/support";
import { DaemonExit, EXIT } from "../exit.ts";
import type { Starter } from "../process/background.ts";
import { isStderrJournal } from "../process/systemd.ts";
import { FileTarget, type LineTarget, type TargetReports } from "./line-target.ts";
import type { LogSystem } from "./log-system.ts";
import { SyslogTarget } from "./syslog-target.ts";

const STDERR = 2;

/** The longest wait for a log file to be flushed when it is closed, in milliseconds. Disks can stall. */
const FILE_DEADLINE_MS = 5_000;

/** Opens the targets that the settings name and connects the log system to them. */
export class TargetOpener {
  readonly #system: LogSystem;
  readonly #starter: Starter;
  readonly #files = new Map<string, FileTarget>();
  readonly #isStderrJournal = isStderrJournal();
  #stderr: LineTarget | null = null;
  #syslog: SyslogTarget | null = null;
  #configured = false;

  constructor(system: LogSystem, starter: Starter) {
    this.#system = system;
    this.#starter = starter;
  }

  /** Whether the targets have been set up. */
  get configured(): boolean {
    return this.#configured;
  }

  /** @throws DaemonExit 7 when a log file cannot be opened */
  configure(settings: LogSettings): void {
    for (const path of logFiles(settings)) if (!this.#files.has(path)) this.#openFile(path);
    this.#stderr ??= this.#openStderr();
    const isDuplicate = settings.toSyslog && this.#isStderrJournal;
    const stderr = settings.toStderr && !isDuplicate ? this.#stderr : null;
    // Configure the log first, because the syslog target may report a failure as soon as it is created.
    this.#system.configure(settings, { stderr, syslog: this.#syslog, files: this.#files });
    if (settings.toSyslog) this.#syslog ??= this.#openSyslog();
    const syslog = settings.toSyslog ? this.#syslog : null;
    this.#system.configure(settings, { stderr, syslog, files: this.#files });
    this.#configured = true;
  }

  /**
   * Replaces the settings of a running daemon, and closes the files that they no longer name.
   * @throws DaemonExit when a log file cannot be opened; the old settings stay in effect
   */
  reconfigure(settings: LogSettings): void {
    this.configure(settings);
    const wanted = new Set(logFiles(settings));
    for (const [path, file] of this.#files) {
      if (wanted.has(path)) continue;
      this.#files.delete(path);
      void file.close(FILE_DEADLINE_MS);
    }
  }

  /** Reopens the log files after a rotation. */
  reopenFiles(): void {
    for (const file of this.#files.values()) file.reopen();
  }

  /** Flushes and closes all targets. Lines not written by the deadline are lost. Files get a longer deadline. */
  async close(deadlineMs: number): Promise<void> {
    const files = [...this.#files.values()].map((file) => file.close(Math.max(deadlineMs, FILE_DEADLINE_MS)));
    await Promise.all([this.#stderr?.close(deadlineMs), this.#syslog?.close(deadlineMs), ...files]);
  }

  #openStderr(): LineTarget {
    if (!this.#starter.background) return new FileTarget(STDERR, this.#reports("stderr", "stderr"));
    const starter = this.#starter;
    return { write: (line) => starter.write(`${line}\n`), close: () => Promise.resolve() };
  }

  #openFile(path: string): void {
    try {
      this.#files.set(path, new FileTarget(path, this.#reports("file", path)));
    } catch (error) {
      const text = strerrorWithNumber(error);
      throw new DaemonExit(
        EXIT.logConfiguration,
        `parse error in config: Cannot open the log file ${path}: ${text}.`,
      );
    }
  }

  #openSyslog(): SyslogTarget {
    const log = this.#system.subsystem("MAIN");
    // A machine without syslog is normal, so an immediate failure is logged as info, after the startup lines.
    let level: "info" | "warning" = "info";
    queueMicrotask(() => {
      level = "warning";
    });
    return new SyslogTarget(process.pid, {
      failed: (reason) => {
        const line = `Can't write the log to syslog: ${reason}`;
        if (level === "info") queueMicrotask(() => log("info", line));
        else log(level, line);
      },
      recovered: () => log("notice", "Logging to syslog has resumed"),
    });
  }

  #reports(kind: "stderr" | "file", name: string): TargetReports {
    const log = this.#system.subsystem("MAIN");
    return {
      dropped: (count) =>
        this.#system.lineFor(kind, "warning", `${count} log lines were dropped: ${name} was too slow`),
      failed: (reason) => log("warning", `Can't write the log to ${name}: ${reason}`),
      recovered: () => log("notice", `Logging to ${name} has resumed`),
    };
  }
}

/** Returns the settings for a test of the configuration, which must neither create logs nor add to a daemon's. */
export function onlyToStderr(settings: LogSettings): LogSettings {
  // A test logs only as MAIN. If the file turns stderr off, it stays silent unless something is wrong.
  const main = settings.subsystems.get("MAIN") ?? settings.topLevel;
  const topLevel = { ...main, logFile: null, fileLevel: settings.toStderr ? main.fileLevel : "warning" };
  return { ...settings, toStderr: true, toSyslog: false, topLevel, subsystems: new Map() };
}

function logFiles({ topLevel, subsystems }: LogSettings): string[] {
  return [topLevel, ...subsystems.values()].flatMap(({ logFile }) => (logFile === null ? [] : [logFile]));
}
