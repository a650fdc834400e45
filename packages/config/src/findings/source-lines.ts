import type { FilePosition } from "../config-error.ts";
import { HIDDEN } from "../misplaced-key.ts";
import { displayText } from "../parser/byte-text.ts";
import type { FileContent } from "../parser/file-outline.ts";
import { cutLines, MAX_LINE_BYTES } from "../parser/grammar.ts";
import type { ConfigurationFiles } from "../parser/parse-configuration.ts";
import { secretPieces, withoutSecret } from "./secret-lines.ts";

/** The minimum length of a secret that is hidden in messages about other lines. A shorter one could match by chance. */
const LONG_PIECE_CHARACTERS = 8;

/** The original lines of the files for display, with encryption keys hidden. */
export class SourceLines {
  readonly #files: readonly FileContent[];
  readonly #lines = new Map<string, readonly string[]>();
  readonly #last: FilePosition | undefined;

  #secrets: readonly string[] | null = null;

  /** @param last the last line that is needed of its file. By default, all lines are needed. */
  constructor(files: ConfigurationFiles, last?: FilePosition) {
    this.#last = last;
    this.#files = [files.main, ...files.uidgid];
  }

  /** The text of a line, "" when there is none. */
  line(position: FilePosition | undefined): string {
    return withoutSecret(this.#raw(position));
  }

  /** Removes from a message the secrets of this line, and those that the parser has taken for the names of sections. */
  redact(position: FilePosition | undefined, text: string): string {
    this.#secrets ??= this.#secretsBeforeBraces();
    const pieces = [...secretPieces(this.#raw(position)), ...this.#secrets];
    return pieces.reduce((shown, piece) => shown.replaceAll(piece, HIDDEN), text);
  }

  /**
   * Returns the secrets of all lines that contain `{`, except comments. A stray brace makes the parser take a secret for
   * the name of a section, which messages about later lines then quote.
   */
  #secretsBeforeBraces(): readonly string[] {
    const pieces = new Set<string>();
    for (const file of this.#files) {
      for (const line of this.#linesOf(file)) {
        if (!line.includes("{") || /^[ \t]*#/.test(line)) continue;
        for (const piece of secretPieces(decodeLine(line))) pieces.add(piece);
      }
    }
    return [...pieces].filter((piece) => piece.length >= LONG_PIECE_CHARACTERS);
  }

  #raw(position: FilePosition | undefined): string {
    if (position === undefined) return "";
    let lines = this.#lines.get(position.file);
    if (lines === undefined) {
      const file = this.#files.find(({ path }) => path === position.file);
      lines = file === undefined ? [] : [...this.#linesOf(file)];
      this.#lines.set(position.file, lines);
    }
    return decodeLine(lines[position.line - 1] ?? "");
  }

  #linesOf({ path, content }: FileContent): Iterable<string> {
    return cutLines(content).take(path === this.#last?.file ? this.#last.line : Number.POSITIVE_INFINITY);
  }
}

/** Of a line that is too long, the first byte beyond the limit is kept, so that a finding can point at it. */
function decodeLine(line: string): string {
  return displayText(line.slice(0, MAX_LINE_BYTES + 1));
}
