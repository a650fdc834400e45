import { resolve } from "node:path";
import { type Configuration, inlineKey, readAuthkey } from "@corosync/config";
import {
  type Authkey,
  authkeyFromConfig,
  BARE_ENVELOPE,
  ChangingEnvelope,
  createEnvelope,
  fillSystemRandom,
  type PacketEnvelope,
  suiteFingerprint,
} from "@corosync/crypto";
import { type EnvelopeKind, RingCrypto, type Suite } from "./ring-crypto.ts";

/**
 * Reads the key that a configuration names. Returns null if no key is needed.
 * @param warn receives problems that do not prevent the key from being used
 * @throws AuthkeyError
 */
export function readRingKey(
  { crypto, cmap, system }: Configuration,
  warn: (text: string) => void,
): Authkey | null {
  const { keySource } = crypto;
  if (keySource.from === "none") return null;
  if (keySource.from === "configuration") return authkeyFromConfig(inlineKey(cmap)!);
  const { key, warning } = readAuthkey(resolve(system.stateDirectory, keySource.path));
  if (warning !== null) warn(warning);
  return key;
}

/** How packets are to be sealed. */
export interface RingSuite {
  readonly cipher: Configuration["crypto"]["cipher"];
  readonly hash: Configuration["crypto"]["hash"];
  /** Null when neither the cipher nor the hash needs a key. */
  readonly key: Authkey | null;
}

/** Returns the description and the fingerprint of a suite. */
export function suiteOf({ cipher, hash, key }: RingSuite): Suite {
  const fingerprint = key === null ? 0 : suiteFingerprint({ cipher, hash, key });
  return { words: `${cipher}/${hash}`, fingerprint };
}

/** Creates the envelope of a suite. @throws CipherSuiteError when this OpenSSL lacks the cipher or hash */
export function envelopeOf({ cipher, hash, key }: RingSuite, kind: EnvelopeKind): PacketEnvelope {
  if (key === null) return BARE_ENVELOPE;
  return createEnvelope({ ...kind, cipher, hash, key, fillRandom: fillSystemRandom }) ?? BARE_ENVELOPE;
}

/**
 * Creates the ring's envelope, whose key can be replaced later. The caller may wipe the key afterwards.
 * @throws CipherSuiteError when this OpenSSL does not offer cipher or hash
 */
export function ringCrypto(suite: RingSuite, kind: EnvelopeKind, log: (text: string) => void): RingCrypto {
  return new RingCrypto(new ChangingEnvelope(envelopeOf(suite, kind)), suiteOf(suite), kind, log);
}
