import { checkArgument, expecting } from "@corosync/support";
import { keyName, sectionOf } from "../catalogue/key-catalogue.ts";
import { differingKeys, valueText } from "../config-map.ts";
import { type ParsedText, parseText } from "../parser/parse-config.ts";
import { ConfigEditError } from "./config-edit-error.ts";
import { indentStep, indentWithin, lineAt, spliced, withoutLines } from "./lines.ts";

const KEY = /^[\w/-]+(\.[\w/-]+)+$/;
/** The sections of which a file may have several, with the key that tells them apart. */
const NAMING_KEYS: ReadonlyMap<string, string> = new Map([
  ["totem.interface", "linknumber"],
  ["logging.logger_subsys", "subsys"],
  ["logging.logging_daemon", "name"],
]);
/** The paths of lines that the map has under another name, or not at all. */
const NOT_IN_MAP = [
  // The map has these with the number of their node or link, or the name of their section.
  /^nodelist\.node\.\D/,
  /^totem\.interface\.\D/,
  /^logging\.(logger_subsys|logging_daemon)\.[a-z_]+$/,
  // The values of these become a part of other keys.
  /^totem\.interface\.\d+\.(link|ring)number/,
  /^uidgid\.[ug]id$/,
];
const KEY_SCHEMA = expecting(
  'a path such as "totem.token"',
  (key) => typeof key === "string" && KEY.test(key),
);
const VALUE_SCHEMA = expecting(
  "a string, a number or null",
  (value) => value === null || ["string", "number", "bigint"].includes(typeof value),
);

/**
 * Returns the text of a corosync.conf with one key set to `value`, or removed if `value` is null. Comments and layout
 * are preserved, and `config_version` is not incremented.
 *
 * A missing section is added, except for a `node` section. If `key` names a subsection, such as `quorum.device`, null
 * removes the whole subsection.
 * @param key the key's name as in the result of `parseConfig`: for example `totem.token`, `totem.interface.1.mcastport`
 *   for link 1, or `nodelist.node.0.name` for the first node
 * @throws ConfigError if `parseConfig` rejects the original or the edited text
 * @throws ConfigEditError if the edit cannot be made, or would change anything other than the requested key
 * @example
 * ```ts
 * import { setValue } from "@corosync/config";
 *
 * const text = "totem {\n  version: 2\n  token: 3000\n}\n";
 * console.log(setValue(text, "totem.token", 5000)); // the same text, with "token: 5000"
 * ```
 */
export function setValue(text: string, key: string, value: string | number | bigint | null): string {
  checkArgument("key", key, KEY_SCHEMA);
  checkArgument("value", value, VALUE_SCHEMA);
  return withKey(parseText(text), key, value).text;
}

/** Like `setValue`, for a file that has been parsed. The result is parsed once, and only if the text has changed. */
export function withKey(file: ParsedText, key: string, value: string | number | bigint | null): ParsedText {
  const refusal = (reason: string) => new ConfigEditError("invalid", `Cannot change ${key}: ${reason}.`);
  if (/[\r\n{]/.test(`${value}`)) throw refusal('a value must not contain a line break or "{"');
  const { keys, sections } = file;
  const isAsked = (other: string) => other === key || (value === null && other.startsWith(`${key}.`));
  if (NOT_IN_MAP.some((pattern) => pattern.test(key)) && !keys.keys().some(isAsked))
    throw refusal("name the key as parseConfig does, as in nodelist.node.0.name or totem.interface.1.ttl");
  if (key.startsWith("service.") && sections.filter(({ path }) => path === "service").length > 1)
    throw refusal("the file has several service sections, so the key is ambiguous");
  if (value !== null && valueText(keys, key) === `${value}`) return file;

  const text = value === null ? without(file, key) : withValue(file, key, `${value}`);
  const edited = text === file.text ? file : parseText(text);
  const result = edited.keys;
  // A number is not compared, because it has several spellings, such as af41 for ip_dscp. The keys of uidgid are the
  // exception: their value is always 1, whatever was asked.
  const isNumber = result.number(key) !== undefined && !key.startsWith("uidgid.");
  const isDone =
    value === null ? !result.keys().some(isAsked) : isNumber || valueText(result, key) === `${value}`;
  if (!isDone) throw refusal("parsing the edited file would not give the requested result");
  // A section that had to be added brings the key that names it.
  const namesNewSection = (other: string) => other === namingKeyBeside(key) && keys.get(other) === undefined;
  const other = differingKeys(keys, result).find((one) => !isAsked(one) && !namesNewSection(one));
  if (other !== undefined) throw refusal(`the edit would also change ${other}`);
  return edited;
}

/** Returns the key that names the section of `key`, such as `logging.logger_subsys.CPG.subsys`, or null. */
function namingKeyBeside(key: string): string | null {
  const prefix = sectionOf(key);
  const name = NAMING_KEYS.get(sectionOf(prefix));
  return name === undefined ? null : `${prefix}.${name}`;
}

/** Removes the sections with this name, or else all lines of the key. */
function without({ text, keys, sections }: ParsedText, key: string): string {
  const named = sections.filter(({ path, prefix }) => path === key || prefix === key);
  const ranges =
    named.length > 0 ? named : keys.positions(key).map(({ line }) => ({ start: line, end: line }));
  return ranges.length === 0 ? text : withoutLines(text, ranges);
}

/** Replaces the value on the line that takes effect, or adds a line if the key is absent. */
function withValue(file: ParsedText, key: string, value: string): string {
  const { text, keys } = file;
  const line = keys.position(key)?.line;
  if (line !== undefined) {
    const replaced = lineAt(text, line).replace(/(:[ \t]*).*?(?=[ \t]*\r?$)/s, (_, colon) => colon + value);
    return text
      .split("\n")
      .with(line - 1, replaced)
      .join("\n");
  }
  // The map has the line `uid: 5` as the key `uidgid.config.uid.5`.
  const [, kind, id] = /^uidgid\.config\.([ug]id)\.(\d+)$/.exec(key) ?? [];
  if (kind !== undefined) return inserted(file, "uidgid", [`${kind}: ${id}`]);
  return inserted(file, sectionOf(key), [`${keyName(key)}: ${value}`]);
}

/** Adds lines at the end of the section whose keys have this prefix, and adds that section if it is missing. */
function inserted(file: ParsedText, prefix: string, lines: readonly string[]): string {
  const { text, sections } = file;
  if (prefix === "") {
    const lastNonEmptyLine =
      text.split(/\r?\n/).findLastIndex((line) => line !== "" && line !== "\ufeff") + 1;
    return spliced(text, lastNonEmptyLine + 1, 0, lines);
  }
  const section = sections.findLast((one) => one.prefix === prefix);
  if (section !== undefined) {
    const indent = indentWithin(text, section);
    const indented = lines.map((line) => indent + line);
    return spliced(text, section.end, 0, indented);
  }
  const naming = NAMING_KEYS.get(sectionOf(prefix));
  const path = naming === undefined ? prefix : sectionOf(prefix);
  if (/\.\d+$/.test(path)) throw new ConfigEditError("invalid", `The configuration has no section ${path}.`);
  const content = naming === undefined ? lines : [`${naming}: ${keyName(prefix)}`, ...lines];
  const indented = content.map((line) => indentStep(text) + line);
  return inserted(file, sectionOf(path), [`${keyName(path)} {`, ...indented, "}"]);
}
