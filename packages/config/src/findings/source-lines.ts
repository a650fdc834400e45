import type { FilePosition } from "../config-error.ts";
import { HIDDEN } from "../misplaced-key.ts";
import type { FileContent } from "../parser/file-outline.ts";
import { cutLines } from "../parser/grammar.ts";
import type { ConfigurationFiles } from "../parser/parse-configuration.ts";
import { secretPieces, withoutSecret } from "./secret-lines.ts";

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** Longest part of a line that is shown. */
const SHOWN_BYTES = 510;

/** The minimum length of a secret that is hidden in messages about other lines. A shorter one could match by chance. */
const LONG_PIECE_CHARACTERS = 8;

/** The original lines of the files for display, with encryption keys hidden. */
export class SourceLines {
  readonly #files: readonly FileContent[];
  readonly #lines = new Map<string, readonly Uint8Array[]>();

  #secrets: readonly string[] | null = null;

  constructor(files: ConfigurationFiles) {
    this.#files = [files.main, ...files.uidgid];
  }

  /** The text of a line, "" when there is none. */
  line(position: FilePosition | undefined): string {
    return withoutSecret(this.#raw(position));
  }

  /** Removes the secrets of this line and of all others from a message. */
  redact(position: FilePosition | undefined, text: string): string {
    this.#secrets ??= this.#longSecrets();
    const pieces = [...secretPieces(this.#raw(position)), ...this.#secrets];
    return pieces.reduce((shown, piece) => shown.replaceAll(piece, HIDDEN), text);
  }

  /**
   * Returns the secrets of all lines that contain `{`. A stray brace makes the parser take a secret for the name of a
   * section, which messages about later lines then quote.
   */
  #longSecrets(): readonly string[] {
    const pieces = new Set<string>();
    for (const { content } of this.#files) {
      for (const bytes of cutLines(content)) {
        const text = decodeLine(bytes);
        if (!text.includes("{")) continue;
        for (const piece of secretPieces(text)) pieces.add(piece);
      }
    }
    return [...pieces].filter((piece) => piece.length >= LONG_PIECE_CHARACTERS);
  }

  #raw(position: FilePosition | undefined): string {
    if (position === undefined) return "";
    let lines = this.#lines.get(position.file);
    if (lines === undefined) {
      const content = this.#files.find(({ path }) => path === position.file)?.content;
      lines = content === undefined ? [] : [...cutLines(content)];
      this.#lines.set(position.file, lines);
    }
    const bytes = lines[position.line - 1] ?? new Uint8Array(0);
    return decodeLine(bytes);
  }
}

function decodeLine(bytes: Uint8Array): string {
  return utf8.decode(bytes.subarray(0, SHOWN_BYTES + 1));
}

/** The part of a line that a finding is about. */
export type Mark = "line" | "key" | "value" | "afterBrace" | "end";

/** The first marked column, counted from 1, and the number of marked characters, which is at least one. */
export interface MarkedPart {
  readonly column: number;
  readonly length: number;
}

/** Locates a part of a line. If the line has no such part, its whole text is marked. */
export function markedPart(line: string, mark: Mark): MarkedPart {
  const { start, end } = bounds(line, mark);
  // Only space and tab count as blanks. Another character that looks blank may be the cause of the error.
  const part = line.slice(start, end);
  const leadingBlanks = part.length - part.replace(/^[ \t]+/, "").length;
  const first = start + leadingBlanks;
  const last = start + part.replace(/[ \t\r]+$/, "").length;
  if (last > first) return { column: first + 1, length: last - first };
  return { column: Math.min(end, line.length) + 1, length: 1 };
}

function bounds(line: string, mark: Mark): { start: number; end: number } {
  const colon = line.indexOf(":");
  const brace = line.indexOf("{");
  if (mark === "key" && colon !== -1) return { start: 0, end: colon };
  const end = line.length;
  if (mark === "value" && colon !== -1) return { start: colon + 1, end };
  if (mark === "afterBrace" && brace !== -1) return { start: brace + 1, end };
  if (mark === "end") return { start: Math.max(0, end - 1), end };
  return { start: 0, end };
}

/** Characters that are invisible or look blank, other than space and tab. */
const INVISIBLE = /[^\P{Z} ]|\p{Cf}/u;
const CHARACTER_NAMES: ReadonlyMap<number, string> = new Map([
  [0xa0, "a no-break space"],
  [0x200b, "a zero-width space"],
  [0xfeff, "a byte order mark"],
]);

/** Points out an invisible character in a line, or returns null. */
export function invisibleCharacterHint(line: string): string | null {
  const code = INVISIBLE.exec(line)?.[0].codePointAt(0);
  if (code === undefined) return null;
  const name = CHARACTER_NAMES.get(code) ?? "an invisible character";
  const number = code.toString(16).toUpperCase().padStart(4, "0");
  return `The line contains ${name} (U+${number}), which is not treated as whitespace. Retype the line.`;
}

/** If a value contains what looks like a trailing comment, returns the part before it, and otherwise null. */
export function beforeComment(value: string): string | null {
  return /^\s*(.*?)\s+#/.exec(value)?.[1] ?? null;
}

/** The explanation for a value that seems to end with a comment. */
export const COMMENT_HINT =
  "A # begins a comment only at the start of a line, so here it is part of the value. Move the comment to its own line.";
