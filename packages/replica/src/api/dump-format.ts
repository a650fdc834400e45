/**
 * Reads a dump, which is UTF-8 text with one JSON object on each line. `dumpLines` writes the lines of the entries. The
 * first and the last line are fixed: without them, a dump that was cut short would pass for that of a smaller map.
 */
import { isUtf8 } from "node:buffer";
import { FORMATS, unreadableFormat } from "@corosync/codec/internal";
import { checkArgument, invisibleCharacter, STRING, STRING_OR_BYTES } from "@corosync/support";
import { LineTooLongError, readLines } from "@corosync/support/system";
import * as v from "valibot";
import { inMib } from "../store/store-limits.ts";
import { restoredText } from "./value-text.ts";

/** A dump has the oldest format, because it is the way back to an older release. */
export const DUMP_START = `{"format":${FORMATS.oldest}}`;
export const DUMP_END = '{"end":true}';
/** The largest entry has 4 MiB, and JSON needs six bytes for a control character. */
const MAX_LINE_BYTES = 32 * 2 ** 20;
/** An editor may leave a few empty lines. The limit ends an input that has nothing else. */
const MAX_EMPTY_LINES = 10_000;

export const TTL_MS = v.message(
  v.nullable(v.pipe(v.number(), v.finite(), v.minValue(0))),
  "a finite number that is not negative, or null",
);

/** A dump as lines, or as chunks of bytes. */
export type DumpSource = Iterable<string | Uint8Array> | AsyncIterable<string | Uint8Array>;
export type DumpEntry = [key: string, value: string, ttlMs: number | null];

/**
 * Yields the entries of a dump, each with the number of its line.
 * @throws SyntaxError if the dump is incomplete, malformed or not UTF-8, or has an unknown format
 */
export async function* parseDump(source: DumpSource): AsyncGenerator<[DumpEntry, lineNumber: number]> {
  let expects: "start" | "entry" | "nothing" = "start";
  let number = 0;
  let emptyLines = 0;
  /** It is thrown at the next line. If there is none, the dump was cut off within the invalid line. */
  let invalid: SyntaxError | undefined;
  try {
    for await (const bytes of readLines(chunksOf(source), MAX_LINE_BYTES)) {
      number++;
      if (invalid !== undefined) throw invalid;
      // This also removes a byte order mark.
      const line = bytes.toString().trim();
      emptyLines = line === "" ? emptyLines + 1 : 0;
      if (emptyLines > MAX_EMPTY_LINES)
        throw refusal(
          `The dump has more than the limit of ${MAX_EMPTY_LINES} empty lines in a row, up to line ${number}`,
          "Pass the output of dump.",
        );
      if (line === "") continue;
      if (expects === "nothing")
        throw refusal(
          `Line ${number} of the dump follows its end, ${DUMP_END}`,
          "Restore one dump at a time.",
        );
      if (!isUtf8(bytes)) {
        invalid = refusal(`Line ${number} of the dump is not UTF-8`, "Convert the dump to UTF-8.");
        if (expects === "start") throw invalid;
      } else if (expects === "start") {
        checkStart(line, number);
        expects = "entry";
      } else if (line === DUMP_END) expects = "nothing";
      else {
        const entry = parseEntry(line, number);
        if (entry instanceof SyntaxError) invalid = entry;
        else yield [entry, number];
      }
    }
  } catch (error) {
    if (!(error instanceof LineTooLongError)) throw error;
    const problem = `Line ${number + 1} of the dump is longer than ${inMib(MAX_LINE_BYTES)}, which is the limit`;
    throw invalid ?? refusal(problem, "Pass the output of dump.");
  }
  if (expects === "nothing") return;
  const where = expects === "start" ? "it is empty" : `it ends at line ${number}, without ${DUMP_END}`;
  throw refusal(`The dump is incomplete: ${where}`, "Restore a complete dump.");
}

async function* chunksOf(source: DumpSource): AsyncGenerator<Uint8Array> {
  let number = 0;
  for await (const item of source) {
    number++;
    checkArgument("each part of a dump", item, STRING_OR_BYTES);
    if (typeof item !== "string") yield item;
    else if (item.isWellFormed()) yield Buffer.from(`${item}\n`);
    else
      throw refusal(`Line ${number} of the dump has a lone surrogate`, "Pass the output of dump unchanged.");
  }
}

function checkStart(line: string, number: number): void {
  const format = /^\{"format":(\d+)(?:,[^\r]*)?\}$/.exec(line)?.[1];
  if (format === undefined)
    throw refusal(
      `The input does not begin with ${DUMP_START}, but has something else on line ${number}`,
      "Pass the complete output of dump, in UTF-8, with LF or CRLF at the end of each line.",
    );
  const unreadable = unreadableFormat(Number(format));
  if (unreadable !== null) throw new SyntaxError(`The dump ${unreadable}.`);
}

function parseEntry(line: string, number: number): DumpEntry | SyntaxError {
  try {
    const { key, value, ttlMs = null } = JSON.parse(line) ?? {};
    checkArgument("key", key, STRING);
    checkArgument("value", value, STRING);
    checkArgument("ttlMs", ttlMs, TTL_MS);
    return [key, restoredText(key, value), ttlMs];
  } catch (cause) {
    const problem = `Line ${number} of the dump is not valid: ${(cause as Error).message}`;
    const character = cause instanceof SyntaxError ? invisibleCharacter(line) : null;
    const hint = character === null ? "" : `The line contains ${character}. `;
    return refusal(problem, `${hint}Correct or remove the line.`, { cause });
  }
}

function refusal(problem: string, advice: string, options?: ErrorOptions): SyntaxError {
  return new SyntaxError(`${problem}. Nothing was restored. ${advice}`, options);
}
