import { MAX_LINKS } from "@corosync/support/defaults";
import type { CatalogueKey } from "./catalogue-key.ts";
import { OTHER_CATALOGUE } from "./other-keys.ts";
import { TOTEM_CATALOGUE } from "./totem-keys.ts";

/**
 * The list of all keys of `corosync.conf`, with their types, defaults and meanings. It covers the keys of C Corosync
 * 3.1.7 and 2.3.5, and the keys that this implementation adds (spec config 2 and 6.1).
 */
export const KEY_CATALOGUE: readonly CatalogueKey[] = [...TOTEM_CATALOGUE, ...OTHER_CATALOGUE];

const BY_PATH: ReadonlyMap<string, CatalogueKey> = new Map(KEY_CATALOGUE.map((key) => [key.path, key]));

const RING_ADDRESS = /^nodelist\.node\.ring[0-9]+_addr$/;
/** Rules that translate cmap keys to their paths in the file. */
const FILE_NAMES: readonly { readonly pattern: RegExp; readonly replacement: string }[] = [
  { pattern: /^nodelist\.node\.[0-9]+\./, replacement: "nodelist.node." },
  { pattern: /^totem\.interface\.[0-9]+\.member\.[0-9]+$/, replacement: "totem.interface.member.memberaddr" },
  { pattern: /^totem\.interface\.[0-9]+\./, replacement: "totem.interface." },
  { pattern: /^logging\.logger_subsys\..+\./, replacement: "logging.logger_subsys." },
  { pattern: /^logging\.logging_daemon\..+\./, replacement: "logging.logging_daemon." },
  { pattern: /^uidgid\.config\.(uid|gid)\.[0-9]+$/, replacement: "uidgid.$1" },
];

/** Meanings of the sections, and of keys outside of sections, in 1.x and 2.x. */
const LEGACY_NAMES: ReadonlyMap<string, string> = new Map([
  ["compatibility", "obsolete setting for compatibility with Corosync 1.x"],
  ["aisexec", "obsolete setting for the user and group of the Corosync 1.x daemon"],
  ["amf", "obsolete setting for the availability management of Corosync 1.x"],
  ["pload", "setting of the load test, which reads it from cmap at run time and not from this file"],
  [
    "service",
    "obsolete setting that loaded a service in Corosync 1.x; the built-in services are always loaded",
  ],
]);

/** Returns the path that a cmap key has in the file: `totem.interface.ttl` for `totem.interface.0.ttl`. */
export function filePath(key: string): string {
  const rule = FILE_NAMES.find(({ pattern }) => pattern.test(key));
  return rule === undefined ? key : key.replace(rule.pattern, rule.replacement);
}

/** Returns a key without its sections: `mcastport` for `totem.interface.0.mcastport`. */
export function keyName(key: string): string {
  return key.slice(key.lastIndexOf(".") + 1);
}

/** Returns the path of the section that a key is in, or "" at the top level. */
export function sectionOf(key: string): string {
  return key.includes(".") ? key.slice(0, key.lastIndexOf(".")) : "";
}

/** Returns the meaning that an obsolete section or top-level key had in 1.x or 2.x, or null for other keys. */
export function legacyMeaning(path: string): string | null {
  return LEGACY_NAMES.get(path.split(".")[0]!) ?? null;
}

/**
 * The catalogue's entry for a key.
 * @param path section and name as the file has them
 */
export function catalogueKey(path: string): CatalogueKey | undefined {
  return BY_PATH.get(RING_ADDRESS.test(path) ? "nodelist.node.ringX_addr" : path);
}

/** Sections that may contain any key, because other programs read them or the user chooses the names. */
const FREE_SECTIONS = /^(quorum\.device\.[^.]+|resources\.(system|process)\..+|pacemaker|sbd)\./;

/** Whether a key is in a section that may contain any key. */
export function isFreeKey(path: string): boolean {
  return FREE_SECTIONS.test(path);
}

/** Whether this is an unknown key in a known section. Nodes are exempt, because other programs add keys to them. */
export function isUnknownKey(path: string): boolean {
  if (catalogueKey(path) !== undefined || isFreeKey(path) || legacyMeaning(path) !== null) return false;
  const section = sectionOf(path);
  return section !== "nodelist.node" && CATALOGUE_SECTIONS.has(section);
}

/** The paths of all sections that have keys in the catalogue, and of their parent sections. */
export const CATALOGUE_SECTIONS: ReadonlySet<string> = new Set(KEY_CATALOGUE.flatMap(enclosingSections));

/** Returns `totem` and `totem.interface` for `totem.interface.ttl`. */
function enclosingSections({ path }: CatalogueKey): string[] {
  const names = path.split(".").slice(0, -1);
  return names.map((_, index) => names.slice(0, index + 1).join("."));
}

const RING_ADDRESSES = Array.from({ length: MAX_LINKS }, (_, link) => `ring${link}_addr`);

/** The names of the keys that a section can have. */
export function sectionKeys(path: string): readonly string[] {
  const within = KEY_CATALOGUE.filter((key) => sectionOf(key.path) === path);
  const names = within.map((key) => keyName(key.path));
  if (path !== "nodelist.node") return names;
  return [...names.filter((name) => name !== "ringX_addr"), ...RING_ADDRESSES];
}
