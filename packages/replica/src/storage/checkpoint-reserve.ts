/**
 * The write-ahead log can be emptied only after the database file has grown by the pages that are new in it. If the log,
 * or another program, had filled the volume by then, there would be no way out. So a file holds that room from before
 * each commit, and is released when a checkpoint needs it.
 */
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";

/** The file grows in steps of this size, so that few commits have to write it. */
const STEP_BYTES = 64 * 1024;

export class CheckpointReserve {
  constructor(readonly file: string) {}

  get bytes(): number {
    return fs.statSync(this.file, { throwIfNoEntry: false })?.size ?? 0;
  }

  /** @returns the size of the reserve. @throws the system's error if there is no room */
  growTo(neededBytes: number): number {
    let { bytes } = this;
    // Zeros would take no room on a file system that compresses.
    for (; bytes < neededBytes; bytes += STEP_BYTES)
      fs.appendFileSync(this.file, randomBytes(STEP_BYTES), { mode: 0o600 });
    return bytes;
  }

  release(): void {
    fs.rmSync(this.file, { force: true });
  }
}
