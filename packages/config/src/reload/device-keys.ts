import type { ReadonlyConfigMap } from "../config-map.ts";
import { changedKeys } from "../evaluation/effective-values.ts";

/** A rolling restart would leave the nodes with different arbiters meanwhile, and each could make its side quorate. */
export const DEVICE_RESTART =
  "restart corosync-qdevice on all nodes, while all nodes are members: stop it everywhere before you start it anywhere";

/** Whether corosync-qdevice reads a key only when it starts. It follows `heuristics`, and the daemon counts `votes`. */
export function isDeviceStartKey(key: string): boolean {
  return /^quorum\.device\.(model|timeout|sync_timeout|net\..+)$/.test(key);
}

/** Returns the changed keys that take effect only when corosync-qdevice restarts. A device that is removed has none. */
export function deviceRestartKeys(before: ReadonlyConfigMap, after: ReadonlyConfigMap): readonly string[] {
  return after.string("quorum.device.model") ? changedKeys(before, after).filter(isDeviceStartKey) : [];
}

/** Tells the administrator how to put these keys into effect. */
export function deviceRestartAdvice(keys: readonly string[]): string {
  return `For ${keys.join(", ")} to take effect, ${DEVICE_RESTART}.`;
}
