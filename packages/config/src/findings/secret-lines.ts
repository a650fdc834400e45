/**
 * Keeps the cluster's encryption key out of logs and reports. A mistake can put it under any name, or under none, so a
 * value is shown only after a name that is known to hold something else.
 */
import { CATALOGUE_SECTIONS, keyName, sectionKeys } from "../catalogue/key-catalogue.ts";
import { HIDDEN, hideEnd, KEY_CHARACTERS_MIN, misplacedKey } from "../misplaced-key.ts";

/** The minimum length of a piece of a secret that is hidden in messages. A shorter one could match ordinary words. */
const PIECE_CHARACTERS = 4;

const KEY_NAMES = [...CATALOGUE_SECTIONS].flatMap(sectionKeys);
const SECTION_NAMES = [...CATALOGUE_SECTIONS].map(keyName);
const PUBLIC_NAMES: ReadonlySet<string> = new Set(
  [...KEY_NAMES, ...SECTION_NAMES].filter((name) => name !== "key"),
);

/** Splits a text into its first word and a value, however they are separated. Each part may be empty. */
const SETTING = /^\s*(?<name>[^\s:={}]*)(?<separator>[\s:=]*)(?<value>.*)$/s;
/** The length of the longest key name in the catalogue. A longer word counts as a value and is hidden. */
const NAME_CHARACTERS_MAX = Math.max(...KEY_NAMES.map((name) => name.length));

/** Returns the end of a line that must be hidden, which may be empty. */
function hiddenEnd(line: string): string {
  const [value, misplaced] = [hiddenValue(line), misplacedKey(line)];
  return value.length >= misplaced.length ? value : misplaced;
}

function hiddenValue(line: string): string {
  const { name = "", separator = "", value = "" } = SETTING.exec(line)?.groups ?? {};
  if (name.startsWith("#")) return "";
  if (name === "key") return value;
  if (PUBLIC_NAMES.has(keyName(name))) return hiddenAfterBrace(value);
  const isName = name.length <= NAME_CHARACTERS_MAX && (value !== "" || separator.includes(":"));
  if (!isName) return line.trimStart();
  return /^[{}]/.test(value) ? hiddenAfterBrace(value) : value;
}

/** What follows a brace is read like a line of its own. */
function hiddenAfterBrace(text: string): string {
  const brace = text.search(/[{}]/);
  return brace === -1 ? "" : hiddenValue(text.slice(brace + 1));
}

/** Returns the line as it may be shown. */
export function withoutSecret(line: string): string {
  return hideEnd(line, hiddenEnd(line));
}

/** Returns the value of a key of the map as it may be shown. */
export function shownValue(key: string, value: string): string {
  const mayBeKey = value.length >= KEY_CHARACTERS_MIN && hiddenEnd(`${keyName(key)}: ${value}`) !== "";
  return key === "totem.key" || mayBeKey ? HIDDEN : value;
}

/** Pieces of a line that a text about it must not quote. */
export function secretPieces(line: string): readonly string[] {
  const pieces = hiddenEnd(line).split(/[\s:{}]+/);
  return pieces.filter((piece) => piece.length >= PIECE_CHARACTERS);
}
