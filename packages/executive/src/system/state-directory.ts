import { readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { Icmap } from "@corosync/icmap";
import { files, setRunningTimeout } from "@corosync/support/system";
import type { ExecutiveLog } from "../rare-log.ts";

/** A write that takes longer than this while the thread runs counts as stalled, in milliseconds. */
const STALLED_AFTER_MS = 1_000;
/** The interval at which the warning about a stalled write is repeated, in milliseconds. */
const WARNING_INTERVAL_MS = 60_000;
const IDLE_POLL_MS = 5;
const PERMISSION_BITS = 0o7777;
const PATH_KEY = "runtime.state_dir.stalled_path";
const SINCE_KEY = "runtime.state_dir.stalled_since";

interface Write {
  readonly path: string;
  /** When it began, in milliseconds since 1970. */
  readonly sinceMs: number;
}

/**
 * The directory in which a node keeps its files. Its disk may stall, as a hung NFS mount or a frozen file system does,
 * so a running node writes to it only asynchronously and passes each write to `write` or `watch`.
 */
export class StateDirectory {
  readonly #log: ExecutiveLog;
  /** The path without links, or null if unknown. It is resolved in advance, as a stalled disk would not answer. */
  readonly #realPath: string | null;
  /** The stalled writes, oldest first. */
  readonly #stalled = new Set<Write>();
  /** Where and how the directory is created again after it was removed. If this is null, writes fail instead. */
  readonly #replacement: { readonly path: string; readonly mode: number } | null;
  /** The number of outstanding writes. */
  #pending = 0;
  #map: Icmap | null = null;

  constructor(
    readonly path: string,
    log: ExecutiveLog,
  ) {
    this.#log = log;
    this.#realPath = orNull(() => realpathSync(path));
    const mode = orNull(() => statSync(path).mode & PERMISSION_BITS);
    this.#replacement = this.#realPath === null || mode === null ? null : { path: this.#realPath, mode };
  }

  /** Whether a write has been outstanding for more than a second. */
  get stalled(): boolean {
    return this.#stalled.size > 0;
  }

  /** Lists the directory. It blocks. The list is empty if that fails, since a node can run without read permission. */
  fileNames(): string[] {
    return orNull(() => readdirSync(this.#realPath ?? this.path)) ?? [];
  }

  /** Resolves when no write is outstanding, or one has stalled. */
  async idleOrStalled(): Promise<void> {
    while (this.#pending > 0 && !this.stalled) await sleep(IDLE_POLL_MS);
  }

  /** Keeps `runtime.state_dir.stalled_path` and `stalled_since` in the map for as long as a write is stalled. */
  publishIn(map: Icmap): void {
    this.#map = map;
    this.#publish();
  }

  /** Runs and watches a write; see `withDirectory`. */
  write(path: string, attempt: () => Promise<void>): Promise<void> {
    return this.watch(path, this.withDirectory(attempt));
  }

  /** Runs a write. A failed one is repeated after creating the directory, which may have been removed. */
  withDirectory(attempt: () => Promise<void>): Promise<void> {
    return attempt().catch(async (error: unknown) => {
      if (this.#replacement === null) throw error;
      const warning = `The state directory ${this.path} was removed, and has been created again.`;
      await files.mkdir(this.#replacement.path, { mode: this.#replacement.mode }).then(
        () => this.#log("MAIN", "warning", warning),
        // A failure is ignored, because another write may have created the directory already.
        () => undefined,
      );
      await attempt();
    });
  }

  /** Returns the result of a write to the file `path`. If it stalls, the log and the map say so. */
  async watch<T>(path: string, result: Promise<T>): Promise<T> {
    const write = { path, sinceMs: Date.now() };
    const startMs = performance.now();
    const elapsed = () => {
      const seconds = (performance.now() - startMs) / 1000;
      return `${seconds.toFixed(1)} s`;
    };
    let repeatTimer: NodeJS.Timeout | undefined;
    const warn = (): void => {
      repeatTimer = setTimeout(warn, WARNING_INTERVAL_MS).unref();
      const text = `The state directory is stalled: a write to ${path} has not finished after ${elapsed()}.`;
      this.#log(
        "MAIN",
        "warning",
        `${text} Check ${this.#disk()}. This node cannot join a new ring while the directory is stalled.`,
      );
      this.#stalled.add(write);
      this.#publish();
    };
    const cancelFirstWarning = setRunningTimeout(warn, STALLED_AFTER_MS);
    this.#pending++;
    try {
      return await result;
    } finally {
      this.#pending--;
      cancelFirstWarning();
      clearTimeout(repeatTimer);
      const wasStalled = this.#stalled.delete(write);
      if (wasStalled) {
        this.#log("MAIN", "notice", `The stalled write to ${path} has ended after ${elapsed()}.`);
        this.#publish();
      }
    }
  }

  #publish(): void {
    const [oldest] = this.#stalled;
    if (oldest === undefined) {
      this.#map?.delete(PATH_KEY);
      this.#map?.delete(SINCE_KEY);
    } else {
      this.#map?.setU64(SINCE_KEY, BigInt(oldest.sinceMs));
      this.#map?.setString(PATH_KEY, oldest.path);
    }
  }

  #disk(): string {
    const mounts = orNull(() => readFileSync("/proc/self/mounts", "utf8"));
    if (mounts === null || this.#realPath === null) return "the directory's disk";
    return describeMount(mounts, this.#realPath) ?? "the directory's disk";
  }
}

/** Names the file system that holds a path. @param mounts a table in the format of fstab(5), oldest mount first */
export function describeMount(mounts: string, path: string): string | null {
  // A later mount hides an earlier one.
  for (const line of mounts.split("\n").reverse()) {
    const [device, mountPoint, type] = line.split(" ").map(unescapeOctal);
    if (mountPoint === undefined) continue;
    const holdsPath = mountPoint === "/" || `${path}/`.startsWith(`${mountPoint}/`);
    if (holdsPath) return `${device} (${type}, mounted on ${mountPoint})`;
  }
  return null;
}

function unescapeOctal(field: string): string {
  return field.replace(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8)));
}

function orNull<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}
