import type { CatalogueKey } from "../catalogue/catalogue-key.ts";
import {
  CATALOGUE_SECTIONS,
  catalogueKey,
  filePath,
  isFreeKey,
  legacyMeaning,
  sectionKeys,
} from "../catalogue/key-catalogue.ts";
import { type UnusedKey, unusedKeys } from "../catalogue/unused-keys.ts";
import type { ReadonlyConfigMap } from "../config-map.ts";
import { type IneffectiveSetting, ineffectiveSettings } from "../evaluation/ineffective-settings.ts";
import type { Mark } from "./diagnosis.ts";
import { beforeHash, HASH_IS_VALUE } from "./hidden-causes.ts";
import { nearest } from "./nearest.ts";

/** A remark about a key that the C daemon silently ignores. */
export interface KeyRemark {
  readonly severity: "warning" | "note";
  readonly key: string;
  readonly mark: Mark;
  readonly text: string;
  readonly reason: string;
  readonly suggestion: string | null;
}

/** Keys that take a fixed set of words, which neither the parser nor evaluation checks. */
const UNCHECKED_WORDS =
  /^totem\.(secauth|clear_node_high_bit|block_unlisted_ips|trust_port_unreachable|cancel_token_hold_on_retransmit|interface\.broadcast)$/;

/** Returns remarks on keys that are unknown, have no effect, or have a value that is not read as it seems. */
export function remarksOnKeys(map: ReadonlyConfigMap): readonly KeyRemark[] {
  // Unknown keys are handled below, where they get a suggestion.
  const unused = unusedKeys(map).filter(({ kind }) => kind !== "unknown");
  const remarks = [...unused.map(unusedKey), ...ineffectiveSettings(map).map(ineffectiveSetting)];
  for (const key of map.keys()) {
    if (map.position(key) === undefined) continue;
    const path = filePath(key);
    const entry = catalogueKey(path);
    const remark = entry === undefined ? unknownKey(key, path) : ineffectiveWord(map, key, entry);
    if (remark !== null) remarks.push(remark);
    const value = beforeHash(`: ${map.string(key) ?? ""}`);
    if (value !== null) remarks.push(hashInValue(key, value));
  }
  return remarks;
}

function hashInValue(key: string, value: string): KeyRemark {
  const text = `the value of ${key} goes on behind the #`;
  return { severity: "warning", key, mark: "value", text, reason: HASH_IS_VALUE, suggestion: value };
}

function unusedKey({ key, kind, meaning }: UnusedKey): KeyRemark {
  const name = key;
  const text = kind === "never" ? `${name} has no effect` : `this version does not use ${name}`;
  return { severity: "warning", key, mark: "key", text, reason: `It is for: ${meaning}.`, suggestion: null };
}

function ineffectiveSetting({ key, at, says, reason }: IneffectiveSetting): KeyRemark {
  const text = `${key} ${says}`;
  return { severity: "warning", key, mark: at, text, reason, suggestion: null };
}

function unknownKey(key: string, path: string): KeyRemark | null {
  if (isFreeKey(path) || legacyMeaning(path) !== null) return null;
  const dot = path.lastIndexOf(".");
  const section = path.slice(0, Math.max(dot, 0));
  const known = CATALOGUE_SECTIONS.has(section);
  const meant = known
    ? nearest(path.slice(dot + 1), sectionKeys(section))
    : nearest(section, CATALOGUE_SECTIONS);
  const stored = "Corosync keeps it for other programs and does nothing with it.";
  return {
    // An unknown key may belong to another program, but one that resembles ours is more likely a typo.
    severity: meant === null ? "note" : "warning",
    key,
    mark: "key",
    text: known ? `unknown key ${key}` : `unknown section of ${key}`,
    reason: known || meant === null ? stored : `${stored} The section may be meant to be ${meant}.`,
    suggestion: known ? meant : null,
  };
}

/** Reports an invalid word for which C silently uses the default. */
function ineffectiveWord(
  map: ReadonlyConfigMap,
  key: string,
  { words, fallback, path }: CatalogueKey,
): KeyRemark | null {
  const value = map.string(key);
  if (!UNCHECKED_WORDS.test(path) || value === undefined || words?.includes(value) !== false) return null;
  return {
    severity: "warning",
    key,
    mark: "value",
    text: `${key}: "${value}" is none of ${words.join(", ")}`,
    reason: `It counts as the default: ${fallback ?? "none"}.`,
    suggestion: nearest(value, words),
  };
}
