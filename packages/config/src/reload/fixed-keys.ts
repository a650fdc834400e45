import { numberValue } from "@corosync/icmap/internal";
import type { ConfigMap, ReadonlyConfigMap } from "../config-map.ts";
import type { Configuration } from "../evaluation/configuration.ts";
import { changedKeys, effectiveValues } from "../evaluation/effective-values.ts";
import { ringKeys } from "../evaluation/node-keys.ts";

/** Keys that cannot change while the daemon runs, in the order in which C reports them (spec config 8, step 6). */
const FIXED_KEYS: readonly string[] = [
  "totem.version",
  "totem.ip_version",
  "totem.rrp_mode",
  "totem.ip_dscp",
  "totem.netmtu",
  "totem.transport",
  "totem.cluster_name",
  "quorum.provider",
  "system.move_to_root_cgroup",
  "system.sched_rr",
  "system.priority",
  "system.state_dir",
  "system.ipc_socket_dir",
  "system.ipc_backlog_limit",
  "system.crypto_library",
  "totem.nodeid",
  "totem.cluster_uuid",
];
/** The keys that decide how packets are encrypted and authenticated. */
export const CRYPTO_KEYS: readonly string[] = [
  "totem.secauth",
  "totem.crypto_hash",
  "totem.crypto_cipher",
  "totem.keyfile",
  "totem.key",
];
/** The keys with which the sockets of a link are made. */
const INTERFACE_NAMES: readonly string[] = ["bindnetaddr", "broadcast", "mcastaddr", "mcastport", "ttl"];

/** Returns the keys that a file cannot change. They include the socket settings of the links that it keeps. */
export function fixedKeys({ links, transport }: Configuration, files: ReadonlyConfigMap): readonly string[] {
  const kept = links.filter(
    ({ linkNumber }) => transport !== "knet" || ringKeys(files, linkNumber).length > 0,
  );
  const prefixes = kept.map(({ linkNumber }) => `totem.interface.${linkNumber}.`);
  return [...FIXED_KEYS, ...prefixes.flatMap((prefix) => INTERFACE_NAMES.map((name) => prefix + name))];
}

/** Resets `keys` in `next` to their running values, and returns those that the file would have changed. */
export function restoreKeys(next: ConfigMap, running: ReadonlyConfigMap, keys: readonly string[]): string[] {
  const changed = changedKeys(running, next).filter((key) => keys.includes(key));
  if (changed.length === 0) return [];
  for (const key of changed) {
    const value = running.get(key);
    const position = running.position(key);
    // A value without a position was derived, and evaluation will derive it again.
    if (value === undefined || position === undefined) next.delete(key);
    else next.set(key, value, position);
  }
  // A restored key, such as the transport, can change what the others mean.
  const others = keys.filter((key) => !changed.includes(key));
  const restored = [...changed, ...restoreKeys(next, running, others)];
  return keys.filter((key) => restored.includes(key));
}

/** Like `restoreKeys`, for default ports, which move when another link with `broadcast` comes or goes. */
export function restorePorts(next: ConfigMap, { links, transport }: Configuration): string[] {
  const effective = effectiveValues(next);
  return links.flatMap(({ linkNumber, port }) => {
    const key = `totem.interface.${linkNumber}.mcastport`;
    const [addressKey] = ringKeys(next, linkNumber);
    if (transport !== "knet" || addressKey === undefined || effective(key) === `${port}`) return [];
    // With a position, the port counts as written, so that the doctor sees that the file differs.
    next.set(key, numberValue("u16", port), next.position(addressKey));
    return key;
  });
}
