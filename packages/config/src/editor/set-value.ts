import { checkArgument, expecting } from "@corosync/support";
import { parseConfig } from "../parser/parse-config.ts";
import { ConfigEditError } from "./config-edit-error.ts";
import { Outline } from "./outline.ts";

/** A section's path, optionally a number, and a name. */
const KEY = /^([a-z][\w-]*(?:\.[a-z][\w-]*)*)(?:\.(\d+))?\.([\w-]+)$/i;
const KEY_SCHEMA = expecting(
  'a path such as "totem.token"',
  (key) => typeof key === "string" && KEY.test(key),
);
const VALUE_SCHEMA = expecting(
  "a string, a number or null",
  (value) => value === null || ["string", "number", "bigint"].includes(typeof value),
);

/**
 * Returns the text with one key set, or with null removed. Comments and layout stay, and so does `config_version`.
 * @param key such as `totem.token`; a missing section is added. A number selects one of several existing sections:
 *   `totem.interface.1.mcastport` by its link number, and others by position from 0, as in `nodelist.node.0.name`.
 * @throws ConfigEditError if the key does not select one section, or the value would not stay on its line; ConfigError
 *   if `parseConfig` refuses the result
 */
export function setValue(text: string, key: string, value: string | number | bigint | null): string {
  checkArgument("key", key, KEY_SCHEMA);
  checkArgument("value", value, VALUE_SCHEMA);
  if (/[\r\n{]/.test(`${value}`))
    throw new ConfigEditError("invalid", `The value of ${key} must not contain a line break or "{".`);
  const [, path = "", number, name = ""] = KEY.exec(key)!;
  let file = new Outline(text);
  const index = number === undefined ? undefined : indexOf(file, path, Number(number));
  if (index === undefined && file.sections(path).length > 1)
    throw new ConfigEditError(
      "invalid",
      `There are several sections ${path}. Select one, as in ${path}.0.${name}.`,
    );
  if (value !== null && file.sections(path).length === 0) {
    // With an unclosed brace, the new section would end up inside another.
    parseConfig(text);
    file = file.withSection(path);
  }
  const edited = file.with(path, name, value === null ? null : `${value}`, index);
  parseConfig(edited);
  return edited;
}

function indexOf(file: Outline, path: string, number: number): number {
  const numbers = file.sections(path).map(({ entries }, position) => {
    if (path !== "totem.interface") return position;
    return Number((entries.get("linknumber") ?? entries.get("ringnumber"))?.value ?? 0);
  });
  if (numbers.includes(number)) return numbers.lastIndexOf(number);
  throw new ConfigEditError("invalid", `There is no section ${path}.${number}.`);
}
