import type { Configuration } from "@corosync/config";
import { SUITE_KEYS } from "@corosync/config/internal";
import { DEFAULT_PATHS } from "@corosync/support/defaults";

/** The statistic that counts the packets which knet has encrypted, including pings. */
export const ENCRYPTED_PACKETS_KEY = "stats.knet.handle.tx_crypt_packets";

/**
 * Returns the configuration as a running C daemon reads it. The standard build of Corosync 3.2 encrypts even if its file
 * names no cipher (spec config 3.2). A daemon does not report its build options, but its statistics show the encryption.
 * @param keys the keys of the daemon's maps
 */
export function withDefaultEncryption(
  configuration: Configuration,
  keys: ReadonlyMap<string, string | number>,
): Configuration {
  const { cmap, crypto } = configuration;
  const isChosen = SUITE_KEYS.some((key) => keys.has(key) || cmap.get(key) !== undefined);
  if (isChosen || Number(keys.get(ENCRYPTED_PACKETS_KEY) ?? 0) === 0) return configuration;
  const path = cmap.string("totem.keyfile");
  const keySource =
    path === undefined && cmap.string("totem.key") !== undefined
      ? ({ from: "configuration" } as const)
      : ({ from: "file", path: path ?? DEFAULT_PATHS.keyFile } as const);
  return { ...configuration, crypto: { ...crypto, cipher: "aes256", hash: "sha256", keySource } };
}
