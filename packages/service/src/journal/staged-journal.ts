import type { JournalFile } from "@corosync/engine";
import { concatenate } from "../node-library.ts";
import { FORMAT_LINE, JournalEnd } from "./journal-format.ts";

/** A journal that is being written next to the current one. Use it within an operation of the disk queue. */
export class StagedJournal {
  /** The end of the lines that are on disk. */
  end: JournalEnd = new JournalEnd();

  constructor(private readonly file: Pick<JournalFile, "stage">) {}

  /** After an error, the same lines may be written again. */
  write(lines: readonly string[], done: (error: Error | null) => void): void {
    if (lines.length === 0) {
      done(null);
      return;
    }
    const offset = this.end.bytes;
    const end = this.end.clone();
    const texts = offset === 0 ? [FORMAT_LINE, ...lines] : lines;
    this.file.stage(offset, concatenate(texts.map((text) => end.encode(text))), (error) => {
      if (error === null) this.end = end;
      done(error);
    });
  }
}
