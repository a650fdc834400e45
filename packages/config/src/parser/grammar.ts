import { UTF16_HINT } from "@corosync/support";
import { ConfigError, type FilePosition, LineError } from "../config-error.ts";
import { MAX_KEY_CHARACTERS } from "../config-map.ts";
import { displayText } from "./byte-text.ts";

const TOP_LEVEL_PATH = "";
const BEFORE_FIRST_LINE = 0;
/**
 * The maximum length of a line of corosync.conf, in bytes. The line buffer of C Corosync holds 511 characters,
 * including the newline (spec config 1.1).
 */
export const MAX_LINE_BYTES = 510;
const NEWLINE = 0x0a;
/** U+FEFF in UTF-8, with one character for each byte. */
const BYTE_ORDER_MARK = "\xef\xbb\xbf";

/**
 * The callbacks that `readSections` calls for the sections and keys of a file. Every method may throw a `LineError`.
 *
 * `S` is the reader's state, which decides which keys are treated specially. Each section passes its state on to the
 * sections nested in it.
 */
export interface SectionReader<S> {
  /** The reader's state for lines that are outside all sections. */
  readonly topLevel: S;
  /**
   * Called when a section begins. Returns the reader's state for the lines within the section.
   * @param path the section's dotted path, such as `totem.interface`
   */
  enter(path: string, outer: S): S;
  /**
   * Called for each key.
   * @param path dotted path of the key, section included
   * @param position the line that it is on
   */
  item(path: string, value: string, state: S, position: FilePosition): void;
  /**
   * Called when a section ends.
   * @param path the section's dotted path, such as `totem.interface`
   */
  leave(path: string, state: S, lines: SectionLines): void;
}

/** The line numbers of a section's opening and closing brace, counted from 1. */
export interface SectionLines {
  readonly start: number;
  readonly end: number;
}

interface OpenSection<S> {
  readonly path: string;
  readonly state: S;
  /** The line that opened it. */
  readonly line: number;
  /** Whether its content is ignored, because it or a section around it failed to open. */
  readonly skipped: boolean;
}

/**
 * Reads a file of sections and keys (spec config 1.2 to 1.4).
 * @param file the file name for error messages
 * @param tolerate receives each error, and reading continues on the next line; without it, the first error is thrown
 * @throws ConfigError of step "file" with file and line
 */
export function readSections<S>(
  file: string,
  content: Uint8Array,
  reader: SectionReader<S>,
  tolerate?: (error: ConfigError) => void,
): void {
  let line = BEFORE_FIRST_LINE;
  const sections = new OpenSections(reader);
  const attempt = (text: string, step: () => void): void => {
    const section = sections.innermost.path;
    try {
      step();
    } catch (error) {
      if (!(error instanceof LineError)) throw error;
      const fault = parserError({ file, line }, section, text, error);
      if (tolerate === undefined) throw fault;
      tolerate(fault);
    }
  };
  for (const text of cutLines(content)) {
    line++;
    attempt(text, () => sections.readLine(checkedLine(text), { file, line }));
  }
  attempt("", () => sections.end());
}

/** The sections that are open at the current line. The content of a section that failed to open is skipped. */
class OpenSections<S> {
  readonly #open: OpenSection<S>[] = [];
  readonly #topLevel: OpenSection<S>;
  readonly #reader: SectionReader<S>;

  constructor(reader: SectionReader<S>) {
    this.#reader = reader;
    this.#topLevel = {
      path: TOP_LEVEL_PATH,
      state: reader.topLevel,
      line: BEFORE_FIRST_LINE,
      skipped: false,
    };
  }

  get innermost(): OpenSection<S> {
    return this.#open.at(-1) ?? this.#topLevel;
  }

  readLine(text: string, position: FilePosition): void {
    const line = trimBlanks(text);
    if (line === "" || line.startsWith("#")) return;
    const section = this.innermost;
    const brace = line.indexOf("{");
    const colon = line.indexOf(":");
    if (brace !== -1) this.#enter(section, line.slice(0, brace), line.slice(brace + 1), position.line);
    else if (colon !== -1) {
      const path = keyPath(section.path, line.slice(0, colon));
      if (!section.skipped)
        this.#reader.item(path, trimBlanks(line.slice(colon + 1)), section.state, position);
    } else if (line.includes("}")) this.#leave(section, line, position.line);
    else throw new LineError("invalid-line", "The line needs a colon or a brace");
  }

  end(): void {
    const section = this.#open.at(-1);
    if (section === undefined) return;
    const details = { key: section.path, sectionLine: section.line };
    throw new LineError(
      "missing-closing-brace",
      "The file ends inside a section. Add its closing brace",
      details,
    );
  }

  #enter(outer: OpenSection<S>, left: string, right: string, line: number): void {
    try {
      const path = sectionPath(outer.path, left, right);
      const state = this.#reader.enter(path, outer.state);
      this.#open.push({ path, state, line, skipped: outer.skipped });
    } catch (error) {
      // If reading continues, it skips the section's content. `name { }` on one line has none, and is already closed.
      if (!right.includes("}")) this.#open.push({ ...outer, line, skipped: true });
      throw error;
    }
  }

  #leave(section: OpenSection<S>, line: string, end: number): void {
    const closed = this.#open.pop();
    if (line !== "}")
      throw new LineError("text-around-closing-brace", "A closing brace has other text on its line");
    if (closed === undefined) throw new LineError("unexpected-closing-brace", "This brace closes no section");
    if (!section.skipped) this.#reader.leave(section.path, section.state, { start: section.line, end });
  }
}

function sectionPath(outer: string, left: string, right: string): string {
  const name = trimName(left);
  // If a blank follows the brace, C takes the brace for the name, and reports the text after it instead.
  if (name === "" && !isBlank(right[0]))
    throw new LineError("missing-section-name", "The section needs a name");
  if (trimBlanks(right) !== "")
    throw new LineError("text-after-opening-brace", "Text follows an opening brace on the same line");
  if (outer.length + name.length + 1 > MAX_KEY_CHARACTERS) {
    throw new LineError("path-too-long", "The full name of the section is too long");
  }
  return outer === TOP_LEVEL_PATH ? name : `${outer}.${name}`;
}

function keyPath(section: string, left: string): string {
  const name = trimName(left);
  // C took the colon itself for the name until 3.1.10 (spec config 1.4).
  if (name === "") throw new LineError("empty-key-name", "The key needs a name");
  if (section.length + name.length + 1 > MAX_KEY_CHARACTERS) {
    throw new LineError("path-too-long", "The full name of the key is too long");
  }
  return section === TOP_LEVEL_PATH ? name : `${section}.${name}`;
}

/** Only space and tab are blank. */
function trimBlanks(text: string): string {
  let start = 0;
  let end = text.length;
  while (start < end && isBlank(text[start])) start++;
  while (end > start && isBlank(text[end - 1])) end--;
  return text.slice(start, end);
}

/** Removes blanks, and colons and braces at the end, but never the first character. */
function trimName(text: string): string {
  let start = 0;
  while (start < text.length && isBlank(text[start])) start++;
  let end = text.length;
  while (end > start + 1 && " \t:{".includes(text.charAt(end - 1))) end--;
  return text.slice(start, end);
}

function isBlank(character: string | undefined): boolean {
  return character === " " || character === "\t";
}

function parserError(position: FilePosition, section: string, line: string, error: LineError): ConfigError {
  const { code, message, details } = error;
  const prefix = `parser error: ${position.file}:${position.line}: `;
  const decoded = { ...details, section: displayText(section), position };
  if (details.key !== undefined) decoded.key = displayText(details.key);
  if (details.value !== undefined) decoded.value = displayText(details.value);
  const source = code === "nul-byte" ? "" : displayText(withoutCarriageReturn(line).slice(0, MAX_LINE_BYTES));
  // A long line may have been cut in the middle of a character.
  const whole = line.length > MAX_LINE_BYTES ? source.replace(/\ufffd$/, "") : source;
  return new ConfigError("file", code, displayText(message), decoded, prefix, whole);
}

/** Whether a file begins with the byte order mark of UTF-8. */
export function hasByteOrderMark(content: Uint8Array): boolean {
  return Buffer.from(content.subarray(0, BYTE_ORDER_MARK.length)).toString("latin1") === BYTE_ORDER_MARK;
}

/** Returns the number of the first comment line in which a carriage return is followed by settings, or null. */
export function unendedCommentLine(content: Uint8Array): number | null {
  let line = BEFORE_FIRST_LINE;
  for (const text of cutLines(content)) {
    line++;
    if (/^[ \t]*#.*\r[ \t]*[^\s#]/s.test(text)) return line;
  }
  return null;
}

/** Yields the lines of a file with one character for each byte, without newlines and without a byte order mark. */
export function* cutLines(content: Uint8Array): Generator<string, void, undefined> {
  const bytes = Buffer.from(content.buffer, content.byteOffset, content.length);
  for (let start = hasByteOrderMark(content) ? BYTE_ORDER_MARK.length : 0; start < bytes.length;) {
    const newline = bytes.indexOf(NEWLINE, start);
    const end = newline === -1 ? bytes.length : newline;
    yield bytes.toString("latin1", start, end);
    start = end + 1;
  }
}

/**
 * Returns a line without a carriage return at its end.
 * @throws LineError for a line with a NUL byte, and for one of more than 510 bytes
 */
function checkedLine(line: string): string {
  if (line.includes("\0")) throw new LineError("nul-byte", `Line contains a NUL byte. ${UTF16_HINT}`);
  if (line.length > MAX_LINE_BYTES)
    throw new LineError("line-too-long", `The line is longer than ${MAX_LINE_BYTES} bytes`);
  return withoutCarriageReturn(line);
}

function withoutCarriageReturn(line: string): string {
  return line.endsWith("\r") ? line.slice(0, -1) : line;
}
