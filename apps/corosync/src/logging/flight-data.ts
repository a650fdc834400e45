import { renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { rename, rm, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { encodeFlightData, type FlightRecorder } from "@corosync/blackbox";
import type { StateDirectory } from "@corosync/executive/internal";
import { strerror } from "@corosync/support";
import { endProcessIfBlocked, setRunningTimeout } from "@corosync/support/system";
import { BLOCKED_LIMIT_S } from "../process/exit-daemon.ts";
import type { LogSystem, SubsystemLog } from "./log-system.ts";

/** How long a request waits for its dump. A slow disk may take several seconds for the 8 MiB. */
const DUMP_TIMEOUT_MS = 10_000;

/** Writes the daemon's flight data on request, and logs the file's path or the error. */
export class FlightData {
  readonly #logs: LogSystem;
  readonly #directory: StateDirectory;
  readonly #dump: FlightDataDump;
  readonly #log: SubsystemLog;

  constructor(logs: LogSystem, stateDirectory: StateDirectory) {
    this.#logs = logs;
    this.#directory = stateDirectory;
    this.#dump = new FlightDataDump(stateDirectory, process.pid, Date.now);
    this.#log = logs.subsystem("MAIN");
  }

  /**
   * Writes a dump. If the disk stalls, the call gives up, but the write continues.
   * @returns whether a dump with all messages up to this call is in place; if not, the log says why
   */
  dump(): Promise<boolean> {
    return new Promise((resolve) => {
      const cancel = setRunningTimeout(() => {
        this.#stalled();
        resolve(false);
      }, DUMP_TIMEOUT_MS);
      void this.#write().then(resolve).finally(cancel);
    });
  }

  async #write(): Promise<boolean> {
    const { recorder } = this.#logs;
    try {
      if (recorder === null) this.#off();
      else if (this.#directory.stalled) this.#stalled();
      else {
        this.#log("notice", `Flight data written to ${await this.#dump.write(recorder)}`);
        return true;
      }
    } catch (error) {
      this.#failed(error);
    }
    return false;
  }

  /** Writes the dump synchronously, for a process that is exiting. If the disk does not respond, the process ends. */
  dumpNow(): void {
    const { recorder } = this.#logs;
    if (recorder === null) return;
    try {
      if (this.#directory.stalled) this.#stalled();
      else endProcessIfBlocked(BLOCKED_LIMIT_S, () => this.#dump.writeNow(recorder));
    } catch (error) {
      this.#failed(error);
    }
  }

  #off(): void {
    this.#log("warning", "Can't write flight data: logging.blackbox is off");
  }

  #stalled(): void {
    this.#log(
      "error",
      `Can't write flight data: the disk of the state directory ${this.#directory.path} is not responding`,
    );
  }

  #failed(error: unknown): void {
    this.#log("error", `Can't write flight data: ${strerror(error)}`);
  }
}

/** The name of the symbolic link to the latest dump. */
const LINK_NAME = "fdata";
/** Only the owner may read a dump, because it contains messages of all levels. */
const FILE_MODE = 0o600;

/** Writes the contents of the flight recorder to files in the state directory (spec config 9.7). */
export class FlightDataDump {
  readonly #directory: StateDirectory;
  readonly #pid: number;
  readonly #now: () => number;
  readonly #link: string;
  /**
   * The file and then the link are made under this name and renamed, so that readers always find a complete dump. Two
   * dumps within a second have the same name.
   */
  readonly #temporary: string;
  #running: Promise<string> | null = null;
  #next: Promise<string> | null = null;

  /** @param now milliseconds since 1970, for the files' names */
  constructor(directory: StateDirectory, pid: number, now: () => number) {
    this.#directory = directory;
    this.#pid = pid;
    this.#now = now;
    this.#link = join(directory.path, LINK_NAME);
    this.#temporary = join(directory.path, `.${LINK_NAME}.${pid}`);
  }

  /**
   * Writes a dump asynchronously. Calls made while a dump is being written share the next one.
   * @returns the file's path
   * @throws the write error, after removing the partial file
   */
  write(recorder: FlightRecorder): Promise<string> {
    if (this.#running !== null) {
      const writeNext = () => {
        this.#next = null;
        return this.write(recorder);
      };
      this.#next ??= this.#running.then(writeNext, writeNext);
      return this.#next;
    }
    const path = this.#path();
    this.#running = this.#directory.watch(path, this.#write(recorder, path)).finally(() => {
      this.#running = null;
    });
    return this.#running;
  }

  /** Writes a dump synchronously, for a process that is exiting. @throws the write error */
  writeNow(recorder: FlightRecorder): string {
    const path = this.#path();
    // An asynchronous dump may still be writing to the usual name.
    const temporary = `${this.#temporary}.last`;
    try {
      rmSync(temporary, { force: true });
      writeFileSync(temporary, encodeFlightData(recorder), { mode: FILE_MODE });
      renameSync(temporary, path);
      symlinkSync(path, temporary);
      renameSync(temporary, this.#link);
    } finally {
      rmSync(temporary, { force: true });
    }
    return path;
  }

  async #write(recorder: FlightRecorder, path: string): Promise<string> {
    const temporary = this.#temporary;
    const bytes = encodeFlightData(recorder);
    try {
      await rm(temporary, { force: true });
      await writeFile(temporary, bytes, { mode: FILE_MODE });
      await rename(temporary, path);
      await symlink(path, temporary);
      await rename(temporary, this.#link);
    } finally {
      await rm(temporary, { force: true });
    }
    return path;
  }

  #path(): string {
    return join(this.#directory.path, `fdata-${localSecond(new Date(this.#now()))}-${this.#pid}`);
  }
}

/** Local time as `2026-01-31T09:05:00`. */
function localSecond(time: Date): string {
  const two = (value: number) => String(value).padStart(2, "0");
  const day = `${time.getFullYear()}-${two(time.getMonth() + 1)}-${two(time.getDate())}`;
  return `${day}T${two(time.getHours())}:${two(time.getMinutes())}:${two(time.getSeconds())}`;
}
