/** The first and the last line of a dump. Without them, one that was cut short would pass for a smaller map. */
import { FORMATS, unreadableFormat } from "@corosync/codec/internal";

/** A dump has the oldest format, because it is the way back to an older release. */
export const DUMP_START = `{"format":${FORMATS.oldest}}`;
export const DUMP_END = '{"end":true}';

/** Yields the lines of a dump's entries. @throws SyntaxError if it is incomplete, or has an unknown format */
export async function* entryLines(lines: Iterable<string> | AsyncIterable<string>): AsyncGenerator<string> {
  let last: string | undefined;
  for await (const line of lines) {
    if (line === "") continue;
    if (last === undefined) checkStart(line);
    else if (line !== DUMP_END) yield line;
    last = line;
  }
  if (last !== DUMP_END)
    throw new SyntaxError(
      `The dump is incomplete: it does not end with ${DUMP_END}. Some of its entries may have been set. Restore a complete dump.`,
    );
}

function checkStart(line: string): void {
  const format = /^\{"format":(\d+)[,}]/.exec(line)?.[1];
  if (format === undefined)
    throw new SyntaxError(`The input does not begin with ${DUMP_START}. Pass the complete output of dump.`);
  const unreadable = unreadableFormat(Number(format));
  if (unreadable !== null) throw new SyntaxError(`The dump ${unreadable}.`);
}
