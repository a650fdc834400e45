import { ReloadRefusal } from "@corosync/config/internal";
import type {
  Authkey,
  CipherName,
  CryptoLibrary,
  EnvelopeOptions,
  HashName,
  PacketEnvelope,
} from "@corosync/crypto";
import {
  BARE_ENVELOPE,
  ChangingEnvelope,
  CRYPTO_LIBRARIES,
  suiteFingerprint,
} from "@corosync/crypto/internal";
import { SYSTEM_DEFAULTS } from "@corosync/support/defaults";

/** The fingerprint of a suite without a key. */
export const KEYLESS_FINGERPRINT = 0;

/** A cipher, a hash and their key. */
export interface CryptoSuite {
  readonly cipher: CipherName;
  readonly hash: HashName;
  /** Null when neither the cipher nor the hash needs a key. */
  readonly key: Authkey | null;
}

/** What all envelopes of a ring have in common. */
interface RingCryptoOptions extends Omit<EnvelopeOptions, keyof CryptoSuite> {
  /** Default "openssl". */
  readonly library?: CryptoLibrary;
}

/** What is remembered of a suite after its key has been wiped. */
interface SuiteId {
  readonly cipher: CipherName;
  readonly hash: HashName;
  readonly fingerprint: number;
  readonly isAuthenticated: boolean;
  readonly isEncrypted: boolean;
}

/**
 * The progress of a change of key, cipher or hash. In `accepting`, packets are sent with the old suite, and the new one
 * is accepted too. In `activated` it is the other way round.
 */
type Change =
  { readonly phase: "none" } | { readonly phase: "accepting" | "activated"; readonly alsoAccepted: SuiteId };

/** The envelope of a ring, and the progress of a change of its key, cipher or hash. */
export class RingCrypto {
  readonly envelope: ChangingEnvelope;
  #sending: SuiteId;
  #change: Change = { phase: "none" };
  readonly #options: RingCryptoOptions;
  readonly #log: (text: string) => void;

  /**
   * @param suite the caller may wipe its key afterwards
   * @throws CipherSuiteError when the cipher or hash is not available
   */
  constructor(suite: CryptoSuite, options: RingCryptoOptions, log: (text: string) => void) {
    this.#options = options;
    this.#log = log;
    this.envelope = new ChangingEnvelope(this.#createEnvelope(suite));
    this.#sending = idOf(suite);
  }

  /** The fingerprint of the suite that encrypts outgoing packets. */
  get fingerprint(): number {
    return this.#sending.fingerprint;
  }

  /** The cipher and hash of outgoing packets. */
  get inUse(): Pick<CryptoSuite, "cipher" | "hash"> {
    return this.#sending;
  }

  /** The fingerprint of the new suite during a change, or null when no change is under way. */
  get pending(): number | null {
    const change = this.#change;
    if (change.phase === "none") return null;
    return change.phase === "activated" ? this.#sending.fingerprint : change.alsoAccepted.fingerprint;
  }

  /** How well packets are protected. During a change, the weaker of the two accepted suites counts. */
  get protection(): "none" | "authenticated" | "encrypted" {
    const change = this.#change;
    const suites = change.phase === "none" ? [this.#sending] : [this.#sending, change.alsoAccepted];
    if (!suites.every(({ isAuthenticated }) => isAuthenticated)) return "none";
    return suites.every(({ isEncrypted }) => isEncrypted) ? "encrypted" : "authenticated";
  }

  /**
   * Prepares a suite. The returned function, which never fails, makes the ring accept it beside the current one.
   * @throws ReloadRefusal when the previous change is not finished; CipherSuiteError
   */
  prepare(suite: CryptoSuite): () => void {
    const id = idOf(suite);
    // Only knet can turn encryption off at run time.
    if (suite.key === null && this.#options.format !== "knet") return () => undefined;
    if (this.pending === id.fingerprint) return () => undefined;
    if (this.#change.phase === "activated") {
      throw new ReloadRefusal("crypto", "the previous change of key, cipher or hash is still in progress");
    }
    // Going back to the suite in use abandons a change that has not been activated.
    if (id.fingerprint === this.#sending.fingerprint) return () => this.cleanUp();
    const next = this.#createEnvelope(suite);
    return () => {
      this.envelope.accept(next);
      this.#change = { phase: "accepting", alsoAccepted: id };
    };
  }

  /** Starts sending with the new suite. Called once all members accept it. */
  activate(): void {
    if (this.#change.phase !== "accepting") return;
    const next = this.#change.alsoAccepted;
    this.envelope.activate();
    this.#change = { phase: "activated", alsoAccepted: this.#sending };
    this.#sending = next;
    this.#log(`crypto reconfigured: ${next.cipher}/${next.hash}`);
  }

  /** Wipes the key that is not used for sending. Called once all members send with the new suite. */
  cleanUp(): void {
    this.envelope.forget();
    this.#change = { phase: "none" };
  }

  #createEnvelope({ cipher, hash, key }: CryptoSuite): PacketEnvelope {
    if (key === null) return BARE_ENVELOPE;
    const { library = SYSTEM_DEFAULTS.crypto_library, ...options } = this.#options;
    const createEnvelope = CRYPTO_LIBRARIES[library];
    return createEnvelope({ ...options, cipher, hash, key }) ?? BARE_ENVELOPE;
  }
}

function idOf({ cipher, hash, key }: CryptoSuite): SuiteId {
  return {
    cipher,
    hash,
    isAuthenticated: key !== null && hash !== "none",
    isEncrypted: key !== null && cipher !== "none",
    fingerprint: key === null ? KEYLESS_FINGERPRINT : suiteFingerprint({ cipher, hash, key }),
  };
}
