import type { ConfigError, FilePosition } from "../config-error.ts";
import type { FileContent } from "../file/file-outline.ts";
import { cutLines } from "../file/lines.ts";
import type { ConfigurationFiles } from "../file/parse-configuration.ts";
import { HIDDEN, secretPieces, withoutSecret } from "./secret-lines.ts";

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** Longest part of a line that is shown. */
const SHOWN_BYTES = 510;

/** Shorter secrets may match words in other lines by chance. */
const LONG_PIECE_CHARACTERS = 8;

/** The original lines of the files for display, with encryption keys hidden. */
export class SourceLines {
  private readonly files: readonly FileContent[];
  private readonly lines = new Map<string, readonly Uint8Array[]>();

  private secrets: readonly string[] | null = null;

  constructor(files: ConfigurationFiles | null) {
    this.files = files === null ? [] : [files.main, ...files.uidgid];
  }

  /** The text of a line, "" when there is none. */
  line(position: FilePosition | null): string {
    return withoutSecret(this.bare(position));
  }

  /** Removes the secrets of this line and of all others from a message. */
  textAbout(position: FilePosition | null, text: string): string {
    this.secrets ??= this.longSecrets();
    const pieces = [...secretPieces(this.bare(position)), ...this.secrets];
    return pieces.reduce((shown, piece) => shown.replaceAll(piece, HIDDEN), text);
  }

  /** Secrets of all lines: after a stray `{`, messages about later lines quote the key as the name of a section. */
  private longSecrets(): readonly string[] {
    const pieces = new Set<string>();
    for (const { path, content } of this.files) {
      let line = 0;
      for (const _ of cutLines(content)) {
        line++;
        for (const piece of secretPieces(this.bare({ file: path, line }))) pieces.add(piece);
      }
    }
    return [...pieces].filter((piece) => piece.length >= LONG_PIECE_CHARACTERS);
  }

  private bare(position: FilePosition | null): string {
    if (position === null) return "";
    let lines = this.lines.get(position.file);
    if (lines === undefined) {
      const content = this.files.find(({ path }) => path === position.file)?.content;
      lines = content === undefined ? [] : [...cutLines(content)];
      this.lines.set(position.file, lines);
    }
    const bytes = lines[position.line - 1] ?? new Uint8Array(0);
    return utf8.decode(bytes.subarray(0, SHOWN_BYTES + 1));
  }
}

/**
 * Returns the lines that could not be parsed, each prefixed with its section path: `nodelist.node.id 1`. A setting that
 * is later reported as missing may be in one of them.
 */
export function unreadLines(errors: readonly ConfigError[], source: SourceLines): string[] {
  return errors.flatMap(({ position }) => {
    if (position === null) return [];
    const open: string[] = [];
    for (let line = 1; line < position.line; line++) {
      const text = source.line({ ...position, line }).trim();
      if (text.startsWith("#")) continue;
      const brace = text.indexOf("{");
      if (brace !== -1) open.push(text.slice(0, brace).trim());
      else if (text.startsWith("}")) open.pop();
    }
    return [[...open, source.line(position).trim()].join(".")];
  });
}
