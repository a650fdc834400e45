import { chmodSync, writeFileSync } from "node:fs";
import { endianness } from "node:os";
import { join } from "node:path";
import { MAX_SMALL_FILE_BYTES } from "@corosync/support/defaults";
import { readBoundedSync, replaceFile } from "@corosync/support/system";
import type { ExpectedVotesStore } from "@corosync/votequorum/internal";
import type { StateDirectory } from "./state-directory.ts";

const FILE_NAME = "ev_tracking";
/** The mode that the C daemon gives the file. */
const FILE_MODE = 0o700;
const BYTES = 4;

/**
 * Stores the tracked expected votes in the state directory, as four bytes in host byte order like the C daemon
 * (spec services-quorum-cmap-cfg 3.12). The file is read before the ring starts and is written asynchronously, so that
 * the disk never delays the token.
 */
export class ExpectedVotesFile implements ExpectedVotesStore {
  readonly #directory: StateDirectory;
  readonly #path: string;
  readonly #warn: (text: string) => void;
  /** The number that is to be written; null when there is nothing new. */
  #next: number | null = null;
  /** Null while no write is in progress. */
  #writing: Promise<void> | null = null;

  constructor(directory: StateDirectory, warn: (text: string) => void) {
    this.#directory = directory;
    this.#path = join(directory.path, FILE_NAME);
    this.#warn = warn;
  }

  /** Reads the file. A missing or short file is created with the value 0. @throws when it cannot be read or created */
  load(): number {
    const stored = this.#read();
    if (stored !== null) return stored;
    try {
      writeFileSync(this.#path, new Uint8Array(BYTES), { mode: FILE_MODE });
      // The file gets its mode whatever the umask is.
      chmodSync(this.#path, FILE_MODE);
    } catch (error) {
      this.#warn(`Cannot create ${this.#path}`);
      throw error;
    }
    return 0;
  }

  save(expectedVotes: number): void {
    this.#next = expectedVotes;
    this.#writing ??= this.#writeAll();
  }

  /** Resolves when everything that was saved is on disk. */
  async written(): Promise<void> {
    while (this.#writing !== null) await this.#writing;
  }

  /** Returns null if the file is missing or too short. */
  #read(): number | null {
    try {
      const bytes = readBoundedSync(this.#path, MAX_SMALL_FILE_BYTES);
      if (bytes.length < BYTES) return null;
      return endianness() === "LE" ? bytes.readUInt32LE() : bytes.readUInt32BE();
    } catch (error) {
      // Replacing a file that is merely unreadable would lose the expected votes, and so lower the quorum.
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
      this.#warn(`Cannot read ${this.#path}`);
      throw error;
    }
  }

  async #writeAll(): Promise<void> {
    for (let value = this.#next; value !== null; value = this.#next) {
      this.#next = null;
      try {
        const bytes = new Uint8Array(new Uint32Array([value]).buffer);
        await this.#directory.write(this.#path, () => replaceFile(this.#path, bytes, FILE_MODE));
      } catch (error) {
        this.#warn(`Cannot save the expected votes in ${this.#path}: ${(error as Error).message}`);
      }
    }
    this.#writing = null;
  }
}
