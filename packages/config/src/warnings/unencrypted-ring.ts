import { isLoopback } from "../evaluation/addresses/ip-address.ts";
import type { Configuration } from "../evaluation/configuration.ts";
import { cipherSuite } from "../evaluation/totem/crypto-settings.ts";
import type { RiskySetting } from "./risky-settings.ts";

/** The keys that choose the cipher suite. The warning points at the first that the file has. */
export const SUITE_KEYS = ["totem.crypto_cipher", "totem.crypto_hash", "totem.secauth"];

/** Describes the risk of a ring without a cipher. Returns null if it has one, or if all its addresses are loopback. */
export function unencryptedRing({
  links,
  transport,
  cmap,
}: Pick<Configuration, "links" | "transport" | "cmap">): RiskySetting | null {
  const crypto = cipherSuite(cmap);
  if (crypto.cipher !== "none" || links.every(({ localAddress }) => isLoopback(localAddress))) return null;
  const keys = SUITE_KEYS.filter((one) => cmap.string(one) !== undefined);
  const risk = crypto.hash === "none" ? "read, forge and replay" : "read and replay";
  const rollout =
    transport === "knet"
      ? ", and reload"
      : `; with ${transport} this change requires a restart of all nodes, and excludes nodes that run C Corosync`;
  const advice = `Set crypto_cipher: aes256 and crypto_hash: sha256 on all nodes, with one key from corosync-keygen${rollout}.`;
  // In 3.2 the cipher and the hash each default to encryption, unless secauth is set (spec config 3.2).
  const isEncryptedInC = keys.every((key) => key === "totem.crypto_hash" && crypto.hash !== "none");
  const upstream = isEncryptedInC
    ? "C Corosync 3.2 reads this file as encrypted, and then forms no ring with unencrypted nodes, unless it is built with --enable-unencrypted."
    : "C Corosync 3.2 refuses this file, unless it is built with --enable-unencrypted.";
  return {
    key: keys[0] ?? "totem.crypto_cipher",
    text: `the cluster is not encrypted, so it trusts its whole network: any host that reaches its ports can ${risk} its packets`,
    reason: `${advice} ${upstream}`,
  };
}
