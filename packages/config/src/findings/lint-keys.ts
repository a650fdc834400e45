import { LINK_DEFAULTS } from "@corosync/support/defaults";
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
import { ConfigMap, type ReadonlyConfigMap } from "../config-map.ts";
import { nodeKeys, nodePositions } from "../evaluation/node-keys.ts";
import { readTotemTimers } from "../evaluation/totem/totem-timers.ts";
import { type IneffectiveSetting, ineffectiveSettings } from "../warnings/ineffective-settings.ts";
import { misreadServiceValues, misreadValues } from "../warnings/misread-values.ts";
import { type KnownUnusedKey, unusedKeys } from "../warnings/unused-keys.ts";
import type { Mark } from "./marked-part.ts";
import { nearest } from "./nearest.ts";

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

/** Keys of a link for which 0 selects the default. */
const LINK_KEY_WITHOUT_ZERO = /^totem\.interface\.knet_(link_priority|ping_\w+|pong_count)$/;

/**
 * Reports keys that are unknown, have no effect, or have a value that is not read as it seems, and missing heuristics.
 * The search for suggestions is costly, so it is made only for the lints that the caller takes.
 */
export function* lintKeys(map: ReadonlyConfigMap): Generator<KeyLint, void, undefined> {
  // Unknown keys are handled below, where they get a suggestion.
  for (const unused of unusedKeys(map)) if (unused.kind !== "unknown") yield unusedKey(unused);
  yield* ineffectiveSettings(map).map(ineffectiveSetting);
  for (const key of map.keys()) {
    if (map.position(key) === undefined) continue;
    const path = filePath(key);
    const entry = catalogueKey(path);
    const lint = entry === undefined ? unknownKey(key, path) : replacedZero(map, key, entry);
    if (lint !== null) yield lint;
    for (const { subject, problem, reason, suggestion } of misreadValues(map, key))
      yield { severity: "warning", key, mark: "value", text: `${subject} ${problem}`, reason, suggestion };
  }
  for (const { key, position, subject, problem, reason } of misreadServiceValues(map))
    yield {
      severity: "warning",
      key,
      position,
      mark: "line",
      text: `${subject} ${problem}`,
      reason,
      suggestion: null,
    };
  yield* missingHeuristics(map);
}

function missingHeuristics(map: ReadonlyConfigMap): readonly KeyLint[] {
  const key = "quorum.device.model";
  const hasHeuristics = (map.string("quorum.device.heuristics.mode") ?? "off") !== "off";
  if (map.string(key) !== "net" || nodePositions(map).length !== 2 || hasHeuristics) return [];
  const text =
    "without heuristics, the quorum device can vote for a node that loses packets, and the healthy node then loses quorum";
  const reason =
    "The device cannot tell which of two nodes is healthy. See heuristics in corosync-qdevice(8).";
  return [{ severity: "note", key, mark: "line", text, reason, suggestion: null }];
}

function unusedKey({ key, kind, meaning }: KnownUnusedKey): KeyLint {
  const text = kind === "never" ? `${key} has no effect` : `this version does not use ${key}`;
  return {
    severity: "warning",
    key,
    mark: "key",
    text,
    reason: `Meaning: ${meaning}.`,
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
  const stored = "Corosync stores this key for other programs, but does not use it.";
  if (known)
    return { severity, key, mark: "key", text: `unknown key ${key}`, reason: stored, suggestion: meant };
  const reason = meant === null ? stored : `${stored} Did you mean the section ${meant}?`;
  return { severity, key, mark: "key", text: `unknown section in ${key}`, reason, suggestion: null };
}

/** Reports a 0 that looks like "lowest" or "off", but has the same effect as the default. */
function replacedZero(map: ReadonlyConfigMap, key: string, { fallback, path }: CatalogueKey): KeyLint | null {
  if ((map.number(key, "u32") ?? map.number(key, "u8")) !== 0) return null;
  if (!isTimerWithoutZero(key) && !LINK_KEY_WITHOUT_ZERO.test(path)) return null;
  const isTied = path.endsWith("priority") && hasLinkOfPriorityOne(map);
  return {
    severity: isTied ? "warning" : "note",
    key,
    mark: "value",
    text: `${key} is 0, which has the same effect as ${fallback}`,
    reason: isTied
      ? "Another link has priority 1, and among links of equal priority, the link with the lowest number is used. Give the preferred link a priority of 2 or more."
      : "0 selects the default.",
    suggestion: null,
  };
}

/** Whether evaluation replaces a 0 for this key of `totem` with a default. Trying it avoids a second list of keys. */
function isTimerWithoutZero(key: string): boolean {
  const trial = new ConfigMap();
  trial.setNumber(key, "u32", 0);
  const memberCount = 1;
  const isKnet = true;
  readTotemTimers(trial, memberCount, isKnet);
  return Boolean(trial.number(`runtime.config.${key}`, "u32"));
}

/** Whether a link has priority 1, in the file or by default. */
function hasLinkOfPriorityOne(map: ReadonlyConfigMap): boolean {
  const links = [...nodeKeys(map)].flatMap(({ name }) => /^ring(\d)_addr$/.exec(name)?.[1] ?? []);
  return links.some(
    (link) =>
      (map.number(`totem.interface.${link}.knet_link_priority`, "u8") ?? LINK_DEFAULTS.knet_link_priority) ===
      1,
  );
}
