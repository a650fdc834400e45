import type { CipherName, HashName } from "@corosync/crypto";
import { CIPHER_NAMES, HASH_NAMES, MAX_AUTHKEY_BYTES, MIN_AUTHKEY_BYTES } from "@corosync/crypto/internal";
import { stringBytes } from "@corosync/icmap/internal";
import { TOTEM_DEFAULTS } from "@corosync/support/defaults";
import type { ReadonlyConfigMap } from "../../config-map.ts";
import { shownValue } from "../../findings/secret-lines.ts";
import type { TotemDraft } from "./totem-draft.ts";
import { totemError } from "./totem-errors.ts";
import { isWithoutNodelist } from "./without-nodelist.ts";

/**
 * The place where the cluster's secret key is stored: in a file, in `totem.key`, or nowhere if no key is needed. The
 * key's bytes are not included; they are read only when they are needed.
 */
export type KeySource =
  | { readonly from: "none" }
  /** A relative path is resolved against the state directory. */
  | { readonly from: "file"; readonly path: string }
  /** The value of `totem.key`, which stays in the map only (`inlineKey` fetches it). */
  | { readonly from: "configuration" };

/** How packets are encrypted and authenticated, and where the key is. */
export interface CryptoSettings {
  readonly model: string;
  readonly cipher: CipherName;
  readonly hash: HashName;
  readonly keySource: KeySource;
}

/**
 * Reads the cipher, the hash and the source of the key (spec config 3.2 and 11). The key is checked, so that a missing
 * one is reported now, but it is not kept.
 * @throws ConfigError of step "totem"
 */
export function readCrypto(draft: TotemDraft, stateDirectory: string): CryptoSettings {
  const { map, withoutNodelist, warnings } = draft;
  const { cipher, hash } = cipherSuite(map);
  const isUnset = (name: string) => map.get(`totem.${name}`) === undefined;
  if (withoutNodelist && isUnset("secauth")) {
    if (isUnset("crypto_cipher")) warnings.add("cipherUnset");
    if (isUnset("crypto_hash")) warnings.add("hashUnset");
  }
  if (cipher !== "none" && hash === "none") {
    throw totemError(
      "cipher-without-hash",
      "crypto_cipher is set, but crypto_hash is none. Encryption needs a hash, such as sha256",
      {
        key: "totem.crypto_cipher",
        value: cipher,
        relatedKeys: ["totem.crypto_hash"],
      },
    );
  }
  const needsKey = cipher !== "none" || hash !== "none";
  return {
    model: map.string("totem.crypto_model") ?? TOTEM_DEFAULTS.crypto_model,
    cipher,
    hash,
    keySource: needsKey ? findKey(draft, stateDirectory) : { from: "none" },
  };
}

/** Returns the cipher and the hash, and whether `secauth` is on, which decides their defaults. */
export function cipherSuite(map: ReadonlyConfigMap): {
  secauth: boolean;
  cipher: CipherName;
  hash: HashName;
} {
  // 2.x encrypts by default (spec config 6.1).
  const isLegacy = isWithoutNodelist(map);
  const secauth = isLegacy ? map.string("totem.secauth") !== "off" : map.string("totem.secauth") === "on";
  const secureHash = isLegacy ? "sha1" : "sha256";
  const cipher = choice(CIPHER_NAMES, map.string("totem.crypto_cipher")) ?? (secauth ? "aes256" : "none");
  const hash = choice(HASH_NAMES, map.string("totem.crypto_hash")) ?? (secauth ? secureHash : "none");
  return { secauth, cipher, hash };
}

function findKey(draft: TotemDraft, stateDirectory: string): KeySource {
  const { map, environment } = draft;
  const configured = map.string("totem.keyfile");
  const inline = inlineKey(map);
  if (configured === undefined && inline !== null) {
    // C counts the NUL after the text as a byte of the key.
    const details = { key: "totem.key", min: MIN_AUTHKEY_BYTES - 1, max: MAX_AUTHKEY_BYTES - 1 };
    if (inline.length < details.min || inline.length > details.max) {
      const message = `key must have between ${details.min} and ${details.max} bytes, but has ${inline.length}`;
      throw totemError("invalid-inline-key", message, details);
    }
    return { from: "configuration" };
  }
  const path = configured ?? environment.defaultKeyFile;
  const found = environment.readKeyFile(path, stateDirectory);
  const relatedKeys = ["totem.secauth", "totem.crypto_cipher", "totem.crypto_hash"];
  const shown = configured === undefined ? path : shownValue("totem.keyfile", path);
  const unusable = (message: string) =>
    totemError("unusable-key-file", message, {
      key: "totem.keyfile",
      value: shown,
      relatedKeys,
      min: MIN_AUTHKEY_BYTES,
    });
  if ("failed" in found) throw unusable(`Cannot ${found.failed} the key file ${shown}: ${found.reason}`);
  if (found.lengthBytes < MIN_AUTHKEY_BYTES) {
    const bits = found.lengthBytes * 8;
    throw unusable(`The key in ${path} has ${bits} bits, but needs at least ${MIN_AUTHKEY_BYTES * 8}.`);
  }
  draft.keyFileFlaw = found.flaw ?? null;
  return { from: "file", path };
}

function choice<W extends string>(choices: readonly W[], value: string | undefined): W | undefined {
  return choices.find((known) => known === value);
}

/**
 * The bytes of `totem.key`, without the NUL that Corosync counts as part of the key.
 * @returns null when the configuration has no such key
 */
export function inlineKey(map: ReadonlyConfigMap): Uint8Array | null {
  const value = map.get("totem.key");
  return value?.type === "str" ? stringBytes(value).slice() : null;
}
