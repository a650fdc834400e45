import { type KeyFlaw, keyFlaw } from "@corosync/crypto/internal";
import { type CryptoSettings, inlineKey } from "../evaluation/totem/crypto-settings.ts";
import type { TotemDraft } from "../evaluation/totem/totem-draft.ts";
import type { RiskySetting } from "./risky-settings.ts";

const REPLACE = 'Make a new key with "corosync-cluster rotate-key", or with corosync-keygen on one node.';
const COMPARE =
  "Every byte of the file is part of the key, so a copy that was saved in another way is a different key. Check with sha256sum that all nodes have the same file.";

const FLAWS: Readonly<Record<KeyFlaw, Omit<RiskySetting, "key">>> = {
  zeros: {
    text: "consists of zero bytes, so it is not secret",
    reason: `A crash or a failed copy can leave such a file. Copy the key from a node where it is intact, or replace the key. ${REPLACE}`,
  },
  repetitive: { text: "repeats only a few different bytes, so it is easy to guess", reason: REPLACE },
  "many-zeros": {
    text: "has many zero bytes, as if it was saved as UTF-16 or not completely written",
    reason: COMPARE,
  },
  "byte-order-mark": { text: "begins with a byte order mark", reason: COMPARE },
  crlf: { text: "is text with Windows line ends (CRLF)", reason: COMPARE },
};

/** Warns if the cluster's key looks damaged, or is easy to guess. Such a key is still used, as in C Corosync. */
export function weakKey(
  { map, keyFileFlaw }: TotemDraft,
  { keySource }: CryptoSettings,
): readonly RiskySetting[] {
  const inline = keySource.from === "configuration" ? inlineKey(map) : null;
  const flaw = inline === null ? keyFileFlaw : keyFlaw(inline);
  if (flaw === null) return [];
  const { text, reason } = FLAWS[flaw];
  if (keySource.from !== "file")
    return [{ key: "totem.key", text: `totem.key ${text}`, reason: "Replace it with a random key." }];
  return [{ key: "totem.keyfile", text: `The key in ${keySource.path} ${text}`, reason }];
}
