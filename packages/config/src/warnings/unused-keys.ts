import { catalogueKey, filePath, isUnknownKey, legacyMeaning } from "../catalogue/key-catalogue.ts";
import type { FilePosition } from "../config-error.ts";
import type { ReadonlyConfigMap } from "../config-map.ts";

/** The maximum number of keys that one warning lists. */
const NAMED_MAX = 8;

interface KeyInFile {
  /** The name of the key in cmap. */
  readonly key: string;
  readonly position: FilePosition;
}

/** A key that is recognized, but has no effect. */
export interface KnownUnusedKey extends KeyInFile {
  /** `never` is an obsolete key, and `notYet` is one that this version does not use. */
  readonly kind: "never" | "notYet";
  /** The purpose of the key. */
  readonly meaning: string;
}

/** A key of the file that has no effect. */
export type UnusedKey = KnownUnusedKey | (KeyInFile & { readonly kind: "unknown" });

/** The keys of the file that have no effect here, in sections that Corosync knows. */
export function unusedKeys(map: ReadonlyConfigMap): readonly UnusedKey[] {
  const unused: UnusedKey[] = [];
  const ofServices = serviceKeys(map);
  for (const key of map.keys()) {
    const position = map.position(key);
    if (position === undefined) continue;
    if (ofServices.has(key)) continue;
    const path = filePath(key);
    const entry = catalogueKey(path);
    const legacy = entry === undefined ? legacyMeaning(path) : null;
    if (legacy !== null) unused.push({ key, position, kind: "never", meaning: legacy });
    else if (entry?.use === "later") unused.push({ key, position, kind: "notYet", meaning: entry.meaning });
    else if (entry?.use === "legacy" || entry?.use === "stored") {
      unused.push({ key, position, kind: "never", meaning: entry.meaning });
    } else if (isUnknownKey(path)) unused.push({ key, position, kind: "unknown" });
  }
  return unused;
}

/** Returns the keys that load the package of a service, or are for the service itself. */
function serviceKeys(map: ReadonlyConfigMap): ReadonlySet<string> {
  const nameLine = map.position("service.name")?.line;
  const names = map.services.flatMap(({ position, settings }) => [
    ...settings.keys(),
    ...(position.line === nameLine ? ["name"] : []),
  ]);
  return new Set(names.map((name) => `service.${name}`));
}

/** Returns the warnings about unused keys that are logged at startup. */
export function unusedKeyWarnings(unused: readonly UnusedKey[]): readonly string[] {
  const named = ({ key, position }: UnusedKey) => `${key} (${position.file}:${position.line})`;
  const texts = unused.flatMap((one) =>
    one.kind === "never" ? `${named(one)} has no effect: ${one.meaning}` : [],
  );
  const listTogether = (wanted: UnusedKey["kind"], heading: string) => {
    const names = unused.filter(({ kind }) => kind === wanted).map(named);
    if (names.length === 0) return;
    const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "";
    texts.push(`${heading}: ${names.slice(0, NAMED_MAX).join(", ")}${more}`);
  };
  listTogether("notYet", "This version does not use these keys");
  listTogether("unknown", "Unknown keys, which have no effect");
  return texts;
}
