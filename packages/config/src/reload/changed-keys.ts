import { plainValue } from "@corosync/icmap/internal";
import type { ReadonlyConfigMap } from "../config-map.ts";

/**
 * Returns the keys in which a file differs from a running daemon.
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
    const isFromFile = file.position(key) !== undefined && !isReplacedByNodelist(file, key);
    if (isFromFile && String(plainValue(value)) !== running(key)) changed.push(key);
  }
  const removed = loaded.filter((key) => file.get(key) === undefined && running(key) !== undefined);
  return [...changed, ...removed];
}

/** Evaluation overwrites the `bindnetaddr` of a link on which the nodes have addresses (spec config 3.4). */
function isReplacedByNodelist(file: ReadonlyConfigMap, key: string): boolean {
  const link = /^totem\.interface\.(\d+)\.bindnetaddr$/.exec(key)?.[1];
  return (
    link !== undefined && file.keysUnder("nodelist.node.").some((one) => one.endsWith(`.ring${link}_addr`))
  );
}
