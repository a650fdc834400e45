import { checkArgument, STRING } from "@corosync/support";
import { ConfigMap, type ReadonlyConfigMap } from "../config-map.ts";
import { fileOutline } from "./file-outline.ts";
import { readSections } from "./grammar.ts";
import { MainFileReader, type Section } from "./main-file.ts";

/**
 * Parses the text of a corosync.conf into a map of typed keys, such as `totem.token`. Defaults are not applied; use
 * `loadConfig` for that.
 *
 * This function accesses no files and resolves no names. Users and groups that a `uidgid` section gives by name are
 * therefore missing from the result.
 * @throws ConfigError for the first line with a syntax error or an invalid value
 * @example
 * ```ts
 * import { parseConfig } from "@corosync/config";
 *
 * const keys = parseConfig("totem {\n  cluster_name: orders\n  token: 5000\n}\n");
 * console.log(keys.string("totem.cluster_name"), keys.number("totem.token")); // orders 5000
 * ```
 */
export function parseConfig(text: string): ReadonlyConfigMap {
  return parseText(text).keys;
}

/** The text of a corosync.conf, with its keys and the lines of its sections. */
export interface ParsedText {
  readonly text: string;
  readonly keys: ReadonlyConfigMap;
  readonly sections: readonly Section[];
}

/** Like `parseConfig`, but also returns where the sections are. */
export function parseText(text: string): ParsedText {
  checkArgument("text", text, STRING);
  const main = { path: "corosync.conf", content: new TextEncoder().encode(text) };
  const keys = new ConfigMap();
  const reader = new MainFileReader(keys, { userId: () => null, groupId: () => null }, fileOutline(main));
  readSections(main.path, main.content, reader, (error) => {
    if (error.code !== "unknown-account") throw error;
  });
  return { text, keys, sections: reader.sections };
}
