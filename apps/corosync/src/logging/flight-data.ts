import { renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { encodeFlightData, type FlightRecorder } from "@corosync/blackbox";
import { strerror } from "@corosync/codec";
import type { LogSystem, SubsystemLog } from "./log-system.ts";

/** Writes the daemon's flight data on request, and logs the file's path or the error. */
export class FlightData {
  readonly #logs: LogSystem;
  readonly #dump: FlightDataDump;
  readonly #log: SubsystemLog;

  constructor(logs: LogSystem, stateDirectory: string) {
    this.#logs = logs;
    this.#dump = new FlightDataDump(stateDirectory, process.pid, Date.now);
    this.#log = logs.subsystem("MAIN");
  }

  async dump(): Promise<void> {
    const { recorder } = this.#logs;
    if (recorder === null) return this.#off();
    try {
      this.#log("notice", `Flight data written to ${await this.#dump.write(recorder)}`);
    } catch (error) {
      this.#failed(error);
    }
  }

  /** Writes the dump synchronously, for a process that is exiting. */
  dumpNow(): void {
    const { recorder } = this.#logs;
    if (recorder === null) return;
    try {
      this.#dump.writeNow(recorder);
    } catch (error) {
      this.#failed(error);
    }
  }

  #off(): void {
    this.#log("warning", "Can't write flight data: logging.blackbox is off");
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
  readonly #directory: string;
  readonly #pid: number;
  readonly #now: () => number;
  #running: Promise<string> | null = null;

  /** @param now milliseconds since 1970, for the files' names */
  constructor(directory: string, pid: number, now: () => number) {
    this.#directory = directory;
    this.#pid = pid;
    this.#now = now;
  }

  /**
   * Writes a dump asynchronously. A call made while a dump is being written returns that dump.
   * @returns the file's path
   * @throws the write error, after removing the partial file
   */
  write(recorder: FlightRecorder): Promise<string> {
    this.#running ??= this.#write(recorder).finally(() => {
      this.#running = null;
    });
    return this.#running;
  }

  /** Writes a dump synchronously, for a process that is exiting. @throws the write error */
  writeNow(recorder: FlightRecorder): string {
    const path = this.#path();
    try {
      writeFileSync(path, encodeFlightData(recorder), { mode: FILE_MODE });
      this.#point(path);
    } catch (error) {
      rmSync(path, { force: true });
      throw error;
    }
    return path;
  }

  async #write(recorder: FlightRecorder): Promise<string> {
    const path = this.#path();
    try {
      await writeFile(path, encodeFlightData(recorder), { mode: FILE_MODE });
      this.#point(path);
    } catch (error) {
      rmSync(path, { force: true });
      throw error;
    }
    return path;
  }

  #path(): string {
    return join(this.#directory, `fdata-${localSecond(new Date(this.#now()))}-${this.#pid}`);
  }

  /** Points the link at the new file atomically, so that readers always find a complete dump. */
  #point(path: string): void {
    const temporary = join(this.#directory, `.${LINK_NAME}.${this.#pid}`);
    rmSync(temporary, { force: true });
    symlinkSync(path, temporary);
    renameSync(temporary, join(this.#directory, LINK_NAME));
  }
}

/** Local time as `2026-01-31T09:05:00`. */
function localSecond(time: Date): string {
  const two = (value: number) => String(value).padStart(2, "0");
  const day = `${time.getFullYear()}-${two(time.getMonth() + 1)}-${two(time.getDate())}`;
  return `${day}T${two(time.getHours())}:${two(time.getMinutes())}:${two(time.getSeconds())}`;
}
