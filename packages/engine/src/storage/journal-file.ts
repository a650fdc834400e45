import { concatenate } from "@corosync/codec/internal";

/**
 * A file to which a service appends, and which the service replaces from time to time. Each method reports its result
 * or its error to `done`, possibly before the method returns. Call a method only after the previous call has finished.
 */
export interface JournalFile {
  /** The file's name, for use in messages. */
  readonly name: string;
  /** Reads up to `length` bytes at `offset`. The result is empty at the end of the file, or if there is no file. */
  read(offset: number, length: number, done: (result: Uint8Array | Error) => void): void;
  /**
   * Discards everything from `offset` on, and writes `bytes` there. Calls `done` with null once the file's name and
   * these bytes would survive a power cut. The file must have been created with `replace`. It may have zeros after `bytes`.
   */
  append(offset: number, bytes: Uint8Array, done: (error: Error | null) => void): void;
  /**
   * Writes bytes again that `read` has returned, and calls `done` with null once they would survive a power cut. After a
   * restart, do this with the last append before you append behind it. If that append has failed, its bytes can be
   * readable without being on disk, and no sync would write them.
   */
  rewrite(offset: number, bytes: Uint8Array, done: (error: Error | null) => void): void;
  /**
   * Atomically replaces the file's contents. After an error, the old contents are unchanged. A power cut may bring the
   * old contents back until the next `append` has finished. The previous journal is deleted.
   */
  replace(chunks: Iterable<Uint8Array>, done: (error: Error | null) => void): void;
  /**
   * Writes `bytes` to the *staged journal*, a second file that is built while this file is still in use. The offset 0 begins
   * that file anew, and any other offset must be its length. Calls `done` with null once the bytes are on disk.
   */
  stage(offset: number, bytes: Uint8Array, done: (error: Error | null) => void): void;
  /**
   * Like `replace`, with the contents of the staged journal. The result is false if something has removed that file.
   *
   * @param keepsPrevious true if the old contents become the *previous journal*, as far as the file system allows
   */
  install(keepsPrevious: boolean, done: (result: boolean | Error) => void): void;
  /** Like `read`, for the previous journal. */
  readPrevious(offset: number, length: number, done: (result: Uint8Array | Error) => void): void;
  /** Deletes the staged or the previous journal, if it exists. Errors are ignored. */
  discard(file: "staged" | "previous", done: () => void): void;
  /**
   * Gives the file a second name, so that `replace` does not destroy its contents. The file also keeps its own name, so a
   * crash before `replace` loses nothing. The result is the second name, or null without a file.
   */
  setAside(done: (result: string | null | Error) => void): void;
  /** Releases the file's descriptor once the current call has finished. A later call opens the file again. */
  close(): void;
}

/** A journal file in memory, for a node without a state directory. Each call finishes before it returns. */
export class MemoryJournalFile implements JournalFile {
  /** The number of times that `setAside` has found a file. */
  setAsideCount = 0;
  /** The file's contents are the first `#length` bytes. Null if there is no file. */
  #buffer: Uint8Array | null = null;
  #length = 0;
  /** The writes to the staged journal, or null if there is no such file. */
  #staged: Uint8Array[] | null = null;
  /** The contents of the previous journal, or null. */
  previous: Uint8Array | null = null;

  constructor(readonly name: string) {}

  /** The file's contents, or null if there is no file. */
  get bytes(): Uint8Array | null {
    return this.#buffer?.subarray(0, this.#length) ?? null;
  }

  get hasStaged(): boolean {
    return this.#staged !== null;
  }

  read(offset: number, length: number, done: (result: Uint8Array | Error) => void): void {
    done(new Uint8Array(this.bytes?.subarray(offset, offset + length) ?? []));
  }

  append(offset: number, bytes: Uint8Array, done: (error: Error | null) => void): void {
    if (this.#buffer === null || offset > this.#length) {
      done(new Error(`${this.name} is missing or has been truncated`));
      return;
    }
    this.#length = offset + bytes.length;
    if (this.#length > this.#buffer.length) {
      const larger = new Uint8Array(Math.ceil(1.5 * this.#length));
      larger.set(this.#buffer);
      this.#buffer = larger;
    }
    this.#buffer.set(bytes, offset);
    done(null);
  }

  rewrite(offset: number, bytes: Uint8Array, done: (error: Error | null) => void): void {
    if (this.#buffer === null || offset + bytes.length > this.#length) {
      done(new Error(`${this.name} is missing or has been truncated`));
      return;
    }
    this.#buffer.set(bytes, offset);
    done(null);
  }

  replace(chunks: Iterable<Uint8Array>, done: (error: Error | null) => void): void {
    this.#buffer = concatenate([...chunks]);
    this.#length = this.#buffer.length;
    this.previous = null;
    done(null);
  }

  stage(offset: number, bytes: Uint8Array, done: (error: Error | null) => void): void {
    if (offset === 0) this.#staged = [];
    this.#staged?.push(bytes);
    done(null);
  }

  install(keepsPrevious: boolean, done: (result: boolean | Error) => void): void {
    const { bytes } = this;
    if (this.#staged === null) done(false);
    else
      this.replace(this.#staged, (error) => {
        if (error !== null) return done(error);
        this.#staged = null;
        if (keepsPrevious) this.previous = bytes;
        done(true);
      });
  }

  readPrevious(offset: number, length: number, done: (result: Uint8Array | Error) => void): void {
    done(new Uint8Array(this.previous?.subarray(offset, offset + length) ?? []));
  }

  discard(file: "staged" | "previous", done: () => void): void {
    if (file === "staged") this.#staged = null;
    else this.previous = null;
    done();
  }

  setAside(done: (result: string | null | Error) => void): void {
    done(this.#buffer === null ? null : `${this.name}.unused-${++this.setAsideCount}`);
  }

  /** Deletes the file, with the staged and the previous journal. */
  remove(): void {
    this.#buffer = this.#staged = this.previous = null;
  }

  close(): void {
    // There is no descriptor.
  }
}
