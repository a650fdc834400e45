import type { CatalogueKey } from "../catalogue/catalogue-key.ts";
import {
  CATALOGUE_SECTIONS,
  catalogueKey,
  filePath,
  isFreeKey,
  keyName,
  legacyMeaning,
  sectionKeys,
  sectionOf,
} from "../catalogue/key-catalogue.ts";
import type { FilePosition } from "../config-error.ts";
import type { ReadonlyConfigMap } from "../config-map.ts";
import { type IneffectiveSetting, ineffectiveSettings } from "../warnings/ineffective-settings.ts";
import { type UnusedKey, unusedKeys } from "../warnings/unused-keys.ts";
import { nearest } from "./nearest.ts";
import { beforeComment, COMMENT_HINT, type Mark } from "./source-lines.ts";

/** A warning or note about a key that the C daemon silently ignores. */
export interface KeyLint {
  readonly severity: "warning" | "note";
  readonly key: string;
  /** The line that it is about. Default: the one that gives the key its value. */
  readonly position?: FilePosition;
  readonly mark: Mark;
  readonly text: string;
  readonly reason: string;
  readonly suggestion: string | null;
}

/** Keys that take a fixed set of values, which neither the parser nor evaluation checks. */
const UNCHECKED_CHOICES = new Set([
  "totem.secauth",
  "totem.clear_node_high_bit",
  "totem.block_unlisted_ips",
  "totem.trust_port_unreachable",
  "totem.cancel_token_hold_on_retransmit",
  "totem.interface.broadcast",
]);

/** Reports keys that are unknown, have no effect, or have a value that is not read as it seems. */
export function lintKeys(map: ReadonlyConfigMap): readonly KeyLint[] {
  // Unknown keys are handled below, where they get a suggestion.
  const unused = unusedKeys(map).filter(({ kind }) => kind !== "unknown");
  const lints = [...unused.map(unusedKey), ...ineffectiveSettings(map).map(ineffectiveSetting)];
  for (const key of map.keys()) {
    if (map.position(key) === undefined) continue;
    const path = filePath(key);
    const entry = catalogueKey(path);
    const lint = entry === undefined ? unknownKey(key, path) : ignoredChoice(map, key, entry);
    if (lint !== null) lints.push(lint);
    const value = beforeComment(map.string(key) ?? "");
    if (value !== null) lints.push(commentInValue(key, value));
  }
  return lints;
}

function commentInValue(key: string, value: string): KeyLint {
  const text = `the value of ${key} includes the text after #`;
  return { severity: "warning", key, mark: "value", text, reason: COMMENT_HINT, suggestion: value };
}

function unusedKey({ key, kind, meaning }: UnusedKey): KeyLint {
  const text = kind === "never" ? `${key} has no effect` : `this version does not use ${key}`;
  return {
    severity: "warning",
    key,
    mark: "key",
    text,
    reason: `Purpose of the key: ${meaning}.`,
    suggestion: null,
  };
}

function ineffectiveSetting({ key, position, at, message, reason }: IneffectiveSetting): KeyLint {
  const text = `${key} ${message}`;
  return { severity: "warning", key, position, mark: at, text, reason, suggestion: null };
}

function unknownKey(key: string, path: string): KeyLint | null {
  if (isFreeKey(path) || legacyMeaning(path) !== null) return null;
  const section = sectionOf(path);
  const known = CATALOGUE_SECTIONS.has(section);
  const meant = known ? nearest(keyName(path), sectionKeys(section)) : nearest(section, CATALOGUE_SECTIONS);
  // An unknown key may belong to another program, but one that resembles ours is more likely a typo.
  const severity = meant === null ? "note" : "warning";
  const stored = "Corosync stores it for other programs, but does not use it.";
  if (known)
    return { severity, key, mark: "key", text: `unknown key ${key}`, reason: stored, suggestion: meant };
  const reason = meant === null ? stored : `${stored} Did you mean the section ${meant}?`;
  return { severity, key, mark: "key", text: `unknown section in ${key}`, reason, suggestion: null };
}

/** Reports an invalid value for which C silently uses the default. */
function ignoredChoice(
  map: ReadonlyConfigMap,
  key: string,
  { choices, fallback, path }: CatalogueKey,
): KeyLint | null {
  const value = map.string(key);
  if (!UNCHECKED_CHOICES.has(path) || choices === undefined) return null;
  if (value === undefined || choices.includes(value)) return null;
  return {
    severity: "warning",
    key,
    mark: "value",
    text: `${key} must be one of ${choices.join(", ")}, but is "${value}"`,
    reason: `The default is used instead: ${fallback ?? "none"}.`,
    suggestion: nearest(value, choices),
  };
}
