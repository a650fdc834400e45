/**
 * The format of a dump, which is UTF-8 text with one JSON object on each line:
 *
 *     {"format":2}
 *     {"key":"42","value":"'paid","expiresAtMs":null}
 *     {"end":true,"entries":1,"sha256":"…"}
 *
 * `dumpLines` writes the lines of the entries. The last line has their number and their hash, because a dump that has
 * lost lines would otherwise pass for that of a smaller map. In format 1, the last line has neither, and an entry has its
 * remaining time to live, `ttlMs`, instead of its expiry time.
 */
import { isUtf8 } from "node:buffer";
import { createHash } from "node:crypto";
import { type Formats, unreadableFormat } from "@corosync/codec/internal";
import { checkArgument, invisibleCharacter, STRING, STRING_OR_BYTES } from "@corosync/support";
import { LineTooLongError, readLines } from "@corosync/support/system";
import * as v from "valibot";
import { inMib } from "../store/store-limits.ts";
import { restoredText } from "./value-text.ts";

/** A dump is the way back from a newer format of the store, so one release must not raise both formats. */
export const DUMP_FORMATS: Formats = { oldest: 1, newest: 2 };
export const DUMP_START = `{"format":${DUMP_FORMATS.newest}}`;
const END_LINE = /^\{"end":true(?:,.*)?\}$/;
const FORMAT_1_END = '{"end":true}';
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
/** `ttlMs` applies only if `expiresAtMs` is null. */
export type DumpEntry = [key: string, value: string, ttlMs: number | null, expiresAtMs: number | null];

/** Counts and hashes the lines of a dump's entries. The hash does not depend on the file's line endings. */
export class DumpChecksum {
  count = 0;
  readonly #hash = createHash("sha256");

  /** Adds the line of an entry, and returns that line. */
  add(line: string): string {
    this.count++;
    this.#hash.update(`${line}\n`);
    return line;
  }

  /** Returns the last line of the dump. Call this method only once. */
  endLine(): string {
    return JSON.stringify({ end: true, entries: this.count, sha256: this.#hash.digest("hex") });
  }
}

/**
 * Yields the entries of a dump, each with the number of its line.
 * @param isEdited accepts a dump whose entries do not match its last line
 * @throws SyntaxError if the dump is incomplete, changed, malformed or not UTF-8, or has an unknown format
 */
export async function* parseDump(
  source: DumpSource,
  isEdited = false,
): AsyncGenerator<[DumpEntry, lineNumber: number]> {
  let expects: "start" | "entry" | "nothing" = "start";
  let format = 0;
  const checksum = new DumpChecksum();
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
        throw refusal(`Line ${number} of the dump follows its end`, "Restore one dump at a time.");
      if (!isUtf8(bytes)) {
        invalid = refusal(`Line ${number} of the dump is not UTF-8`, "Convert the dump to UTF-8.");
        if (expects === "start") throw invalid;
      } else if (expects === "start") {
        format = formatOf(line, number);
        expects = "entry";
      } else if (END_LINE.test(line)) {
        if (!isEdited && !(format === 1 && line === FORMAT_1_END)) checkEnd(line, checksum);
        expects = "nothing";
      } else {
        const entry = parseEntry(checksum.add(line), number);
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
  const where = expects === "start" ? "it is empty" : `it ends at line ${number}, without {"end":true…}`;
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

function formatOf(line: string, number: number): number {
  const format = /^\{"format":(\d+)(?:,[^\r]*)?\}$/.exec(line)?.[1];
  if (format === undefined)
    throw refusal(
      `The input does not begin with ${DUMP_START}, but has something else on line ${number}`,
      "Pass the complete output of dump, in UTF-8, with LF or CRLF at the end of each line.",
    );
  const unreadable = unreadableFormat(Number(format), DUMP_FORMATS);
  if (unreadable !== null) throw new SyntaxError(`The dump ${unreadable}.`);
  return Number(format);
}

function checkEnd(line: string, checksum: DumpChecksum): void {
  if (line === checksum.endLine()) return;
  const written = Number(/"entries":(\d+)/.exec(line)?.[1] ?? checksum.count);
  throw refusal(
    written === checksum.count
      ? "The dump has been changed: its entries do not match the checksum in its last line"
      : `The dump is incomplete or has been changed: its last line counts ${written} entries, but it has ${checksum.count}`,
    "Restore an intact dump. If you have edited it on purpose, pass { edited: true }, or --edited to corosync-map.",
  );
}

function parseEntry(line: string, number: number): DumpEntry | SyntaxError {
  try {
    const { key, value, ttlMs = null, expiresAtMs = null } = JSON.parse(line) ?? {};
    checkArgument("key", key, STRING);
    checkArgument("value", value, STRING);
    checkArgument("ttlMs", ttlMs, TTL_MS);
    checkArgument("expiresAtMs", expiresAtMs, TTL_MS);
    return [key, restoredText(key, value), ttlMs, expiresAtMs];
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
