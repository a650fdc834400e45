import { type ConfigError, type FilePosition, LineError } from "../config-error.ts";
import { ConfigMap } from "../config-map.ts";
import { type AccountLookup, storeAccount } from "./accounts.ts";
import { type FileContent, fileOutline } from "./file-outline.ts";
import { hasByteOrderMark, readSections, type SectionReader, unendedCommentLine } from "./grammar.ts";
import { MainFileReader } from "./main-file.ts";

/** An entry of `uidgid.d` that is not a file or cannot be read, and why. */
export interface SkippedFile {
  readonly path: string;
  readonly reason: string;
}

/** The bytes of corosync.conf and of the files beside it. */
export interface ConfigurationFiles {
  readonly main: FileContent;
  /** The files of `uidgid.d` beside the main file, in the order of the directory. */
  readonly uidgid: readonly FileContent[];
  /** Entries of `uidgid.d` that cannot be read, which the daemon silently skips. */
  readonly skipped?: readonly SkippedFile[];
}

/**
 * Reads corosync.conf and the files of uidgid.d into cmap keys with types (spec config 1 and 2).
 * @param tolerate receives each error, whose line is then skipped; without it, the first error is thrown
 * @throws ConfigError of step "file": the first error, with its file and line
 */
export function parseConfiguration(
  files: ConfigurationFiles,
  accounts: AccountLookup,
  tolerate?: (error: ConfigError) => void,
): ConfigMap {
  const map = new ConfigMap();
  const reader = new MainFileReader(map, accounts, fileOutline(files.main));
  readSections(files.main.path, files.main.content, reader, tolerate);
  for (const { path, content } of files.uidgid) {
    readSections(path, content, new UidgidFileReader(map, accounts), tolerate);
  }
  for (const { path, content } of [files.main, ...files.uidgid]) {
    if (hasByteOrderMark(content)) map.addMarkedFile(path);
    const line = unendedCommentLine(content);
    if (line !== null) map.addUnendedComment({ file: path, line });
  }
  return map;
}

/**
 * Like `parseConfiguration`, but skips the lines that have errors, and stops when it has found `maxErrors`.
 * @returns the errors, and the keys of the other lines. The map is null if the parser has stopped.
 */
export function parseWithErrors(
  files: ConfigurationFiles,
  accounts: AccountLookup,
  maxErrors: number,
): { readonly map: ConfigMap | null; readonly errors: readonly ConfigError[] } {
  const errors: ConfigError[] = [];
  try {
    const map = parseConfiguration(files, accounts, (error) => {
      if (errors.push(error) === maxErrors) throw error;
    });
    return { map, errors };
  } catch (error) {
    if (error !== errors.at(-1)) throw error;
    return { map: null, errors };
  }
}

/** Reads a file of `uidgid.d` (spec config 1.9). */
class UidgidFileReader implements SectionReader<null> {
  readonly topLevel = null;
  readonly #map: ConfigMap;
  readonly #accounts: AccountLookup;

  constructor(map: ConfigMap, accounts: AccountLookup) {
    this.#map = map;
    this.#accounts = accounts;
  }

  enter(path: string): null {
    if (path !== "uidgid")
      throw new LineError("unexpected-section", "A file in uidgid.d takes only uidgid sections", {
        key: path,
        allowed: ["uidgid"],
      });
    return null;
  }

  item(path: string, value: string, _state: null, position: FilePosition): void {
    storeAccount(this.#map, this.#accounts, path, value, position);
  }

  leave(): void {
    // Nothing is collected: every key is stored when it is read.
  }
}
