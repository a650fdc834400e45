import { plainValue } from "@corosync/icmap/internal";
import type { ReadonlyConfigMap } from "../config-map.ts";

/**
 * The keys that are compared. Those of `totem.interface` are left out because evaluation rewrites them, and `totem.key`
 * because it is secret.
 */
const COMPARED = /^(nodelist|quorum|totem)\.(?!interface\.|key$)/;

/**
 * Returns the keys of the sections totem, nodelist and quorum in which a file differs from a running daemon.
 * @param file the keys of the file as it is now
 * @param running returns a key's value in the daemon's map as text, or undefined if the key is absent
 * @param loaded the keys that are known to come from the file that the daemon loaded
 */
export function changedKeys(
  file: ReadonlyConfigMap,
  running: (key: string) => string | undefined,
  loaded: readonly string[],
): readonly string[] {
  const changed: string[] = [];
  for (const [key, value] of file) {
    const isFromFile = file.position(key) !== undefined;
    if (isFromFile && String(plainValue(value)) !== running(key)) changed.push(key);
  }
  const removed = loaded.filter((key) => file.get(key) === undefined && running(key) !== undefined);
  return [...changed, ...removed].filter((key) => COMPARED.test(key));
}
