import { ReloadRefusal } from "@corosync/config";
import type { ChangingEnvelope, EnvelopeOptions, PacketEnvelope } from "@corosync/crypto";

/** The description and the fingerprint of a combination of cipher, hash and key. */
export interface Suite {
  /** For the log: `aes256/sha256`. */
  readonly words: string;
  readonly fingerprint: number;
}

/** The properties that all envelopes of a ring have in common. */
export type EnvelopeKind = Required<Pick<EnvelopeOptions, "format" | "openssl">>;

/** The envelope of a ring, and the progress of a change of its key, cipher or hash. */
export class RingCrypto {
  #sealing: Suite;
  /** The second suite accepted for incoming packets: the new one before activation, the old one afterwards. */
  #other: Suite | null = null;
  #activated = false;

  constructor(
    readonly envelope: ChangingEnvelope,
    suite: Suite,
    readonly kind: EnvelopeKind,
    readonly log: (text: string) => void,
  ) {
    this.#sealing = suite;
  }

  /** The fingerprint of the new suite during a change, or null when no change is under way. */
  get pending(): number | null {
    if (this.#other === null) return null;
    return this.#activated ? this.#sealing.fingerprint : this.#other.fingerprint;
  }

  /**
   * Prepares a suite. The returned function, which never fails, makes the ring accept it beside the current one.
   * @param make creates the suite's envelope; called only when there is a change
   * @throws ReloadRefusal when the previous change is not finished; also any error of `make`
   */
  prepare(suite: Suite, make: () => PacketEnvelope): () => void {
    const { fingerprint } = suite;
    if (this.pending === fingerprint) return () => undefined;
    if (this.#activated && this.#other !== null) {
      throw new ReloadRefusal("crypto", "the last change of key, cipher or hash is not finished");
    }
    if (fingerprint === this.#sealing.fingerprint) {
      return () => {
        this.envelope.forget();
        this.#other = null;
      };
    }
    const next = make();
    return () => {
      this.envelope.accept(next);
      this.#other = suite;
      this.#activated = false;
    };
  }

  /** Starts sending with the new suite. Called once all members accept it. */
  activate(): void {
    const next = this.#other;
    if (next === null || this.#activated) return;
    this.envelope.activate();
    this.#other = this.#sealing;
    this.#sealing = next;
    this.#activated = true;
    this.log(`crypto reconfigured: ${next.words}`);
  }

  /** Wipes the old key. Called once all members send with the new suite. */
  cleanUp(): void {
    this.envelope.forget();
    this.#other = null;
    this.#activated = false;
  }
}
