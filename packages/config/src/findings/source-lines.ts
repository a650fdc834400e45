import type { FilePosition } from "../config-error.ts";
import { HIDDEN } from "../misplaced-key.ts";
import type { FileContent } from "../parser/file-outline.ts";
import { cutLines, MAX_LINE_BYTES } from "../parser/grammar.ts";
import type { ConfigurationFiles } from "../parser/parse-configuration.ts";
import { secretPieces, withoutSecret } from "./secret-lines.ts";

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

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

  /** Removes from a message the secrets of this line, and those that the parser has taken for the names of sections. */
  redact(position: FilePosition | undefined, text: string): string {
    this.#secrets ??= this.#secretsBeforeBraces();
    const pieces = [...secretPieces(this.#raw(position)), ...this.#secrets];
    return pieces.reduce((shown, piece) => shown.replaceAll(piece, HIDDEN), text);
  }

  /**
   * Returns the secrets of all lines that contain `{`. A stray brace makes the parser take a secret for the name of a
   * section, which messages about later lines then quote.
   */
  #secretsBeforeBraces(): readonly string[] {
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

/** Of a line that is too long, the first byte beyond the limit is kept, so that a finding can point at it. */
function decodeLine(bytes: Uint8Array): string {
  return utf8.decode(bytes.subarray(0, MAX_LINE_BYTES + 1));
}
