import type { IcmapValue } from "@corosync/icmap";
import { equalValues } from "@corosync/icmap/internal";
import type { ReadonlyConfigMap } from "../config-map.ts";
import type { Configuration } from "../evaluation/configuration.ts";

/** Keys that cannot change while the daemon runs, in the order in which C reports them (spec config 8, step 6). */
const FIXED_KEYS: readonly string[] = [
  "totem.version",
  "totem.threads",
  "totem.ip_version",
  "totem.rrp_mode",
  "totem.ip_dscp",
  "totem.netmtu",
  "totem.transport",
  "totem.cluster_name",
  "quorum.provider",
  "system.move_to_root_cgroup",
  "system.allow_knet_handle_fallback",
  "system.sched_rr",
  "system.priority",
  "system.qb_ipc_type",
  "system.state_dir",
];
const OWN_FIXED_KEYS: readonly string[] = [
  "system.ipc_socket_dir",
  "system.ipc_backlog_limit",
  "system.crypto_library",
];
/** The keys that decide how packets are encrypted and authenticated. */
const CRYPTO_KEYS: readonly string[] = [
  "totem.secauth",
  "totem.crypto_hash",
  "totem.crypto_cipher",
  "totem.keyfile",
  "totem.key",
];
/** The keys with which the sockets of a link are made. */
const INTERFACE_NAMES: readonly string[] = ["bindnetaddr", "broadcast", "mcastaddr", "mcastport", "ttl"];
const INTERFACE_KEY = /^totem\.interface\.(?<link>[0-9]+)\.(?<name>.+)$/;

/** The keys that cannot change while the daemon runs, with their values from the file that it started with. */
export class FixedKeys {
  readonly #started = new Map<string, IcmapValue>();
  readonly #links: Set<number>;
  readonly #listed: boolean;

  constructor(started: Configuration) {
    const { cmap } = started;
    this.#links = new Set(started.links.map(({ linkNumber }) => linkNumber));
    this.#listed = started.membersListed;
    for (const [key, value] of cmap) if (cmap.position(key) !== undefined) this.#started.set(key, value);
  }

  /** Returns the value that the daemon runs with, or undefined if it uses the default. */
  started(key: string): IcmapValue | undefined {
    return this.#started.get(key);
  }

  /**
   * Updates the fixed values after a file was applied. It adopts the settings of new links and, if `crypto` is true,
   * the encryption settings.
   */
  adopt(files: ReadonlyConfigMap, { links }: Configuration, crypto: boolean): void {
    const take = (key: string): void => {
      const value = files.get(key);
      if (value === undefined) this.#started.delete(key);
      else this.#started.set(key, value);
    };
    if (crypto) CRYPTO_KEYS.forEach(take);
    const numbers = links.map(({ linkNumber }) => linkNumber);
    for (const number of this.#links) if (!numbers.includes(number)) this.#links.delete(number);
    for (const number of numbers) {
      if (this.#links.has(number)) continue;
      this.#links.add(number);
      for (const name of INTERFACE_NAMES) take(`totem.interface.${number}.${name}`);
    }
  }

  /**
   * Returns the keys that a new file may not change, in the order in which they are reported.
   * @param own whether to include our own keys as well as C's
   * @param crypto whether to include the encryption settings
   */
  names(next: ReadonlyConfigMap, own: boolean, crypto: boolean): readonly string[] {
    const names = [...FIXED_KEYS, ...(crypto ? CRYPTO_KEYS : [])];
    if (!own) return names;
    names.push(...OWN_FIXED_KEYS);
    if (!this.#listed) names.push("totem.nodeid");
    return [...names, ...this.#interfaceKeys(next)];
  }

  /** The socket settings of existing links are fixed, because only the sockets of new links are bound. */
  #interfaceKeys(next: ReadonlyConfigMap): readonly string[] {
    const keys = new Set([...this.#started.keys(), ...next.keysUnder("totem.interface.")]);
    return [...keys].sort().filter((key) => {
      const { link, name } = INTERFACE_KEY.exec(key)?.groups ?? {};
      return name !== undefined && this.#links.has(Number(link)) && INTERFACE_NAMES.includes(name);
    });
  }
}

/** Whether two values of a key are the same. */
export function sameValue(a: IcmapValue | undefined, b: IcmapValue | undefined): boolean {
  return a === undefined || b === undefined ? a === b : equalValues(a, b);
}
