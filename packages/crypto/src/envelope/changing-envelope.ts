import { BARE_ENVELOPE } from "./bare-envelope.ts";
import { isOpenFailure, type PacketEnvelope, type PacketLabel } from "./packet-envelope.ts";

/**
 * An envelope whose key, cipher or hash can be replaced while it is in use. A cluster changes in three phases. First,
 * each member opens both old and new packets (`accept`). Once all do, each seals with the new envelope (`activate`).
 * Once all do that, each drops the old one (`forget`). Between changes, the only overhead is one extra call. Either
 * envelope may be `BARE_ENVELOPE`, which is how encryption is turned on and off.
 */
export class ChangingEnvelope implements PacketEnvelope {
  #sealing: PacketEnvelope;
  /** The next or the previous envelope, which is used only to open packets. */
  #other: PacketEnvelope | null = null;

  /** @param first the envelope that seals packets until the first change; it is wiped together with this one */
  constructor(first: PacketEnvelope) {
    this.#sealing = first;
  }

  /** Starts to accept packets of the next envelope too. Any other envelope that is not sealing is wiped. */
  accept(next: PacketEnvelope): void {
    this.#other?.wipe();
    this.#other = next;
  }

  /**
   * Starts to seal with the accepted envelope, if there is one. Packets of the previous envelope still open. Call this
   * once for each `accept`: it swaps the two, so a second call would return to the previous envelope.
   */
  activate(): void {
    if (this.#other === null) return;
    const former = this.#sealing;
    this.#sealing = this.#other;
    this.#other = former;
  }

  /** Wipes the envelope that is not sealing: the previous one, or a next one that is no longer wanted. */
  forget(): void {
    this.#other?.wipe();
    this.#other = null;
  }

  /** Whether packets of a second envelope open. A sender of those may be unable to open the packets of this one. */
  get isChanging(): boolean {
    return this.#other !== null;
  }

  get carriesLabels(): boolean {
    return (
      this.#sealing.carriesLabels === true && (this.#other === null || this.#other.carriesLabels === true)
    );
  }

  get overheadBytes(): number {
    return this.#sealing.overheadBytes;
  }

  sealedLength(plainLength: number): number {
    return this.#sealing.sealedLength(plainLength);
  }

  seal(
    plain: Uint8Array,
    offset: number,
    length: number,
    out: Uint8Array,
    outOffset: number,
    label?: PacketLabel,
  ): number {
    return this.#sealing.seal(plain, offset, length, out, outOffset, label);
  }

  plainLimit(sealedBytes: number): number {
    return this.#sealing.plainLimit(sealedBytes);
  }

  open(
    packet: Uint8Array,
    offset: number,
    length: number,
    out: Uint8Array,
    outOffset: number,
    label?: PacketLabel,
  ): number {
    const other = this.#other;
    if (other === null) return this.#sealing.open(packet, offset, length, out, outOffset, label);
    // A packet counts as bare only when it does not authenticate, so the bare envelope is asked last.
    const isSealingBare = this.#sealing === BARE_ENVELOPE;
    const first = isSealingBare ? other : this.#sealing;
    const second = isSealingBare ? this.#sealing : other;
    const opened = first.open(packet, offset, length, out, outOffset, label);
    if (!isOpenFailure(opened)) return opened;
    const openedSecond = second.open(packet, offset, length, out, outOffset, label);
    // When neither opens a packet, the failure is that of the envelope that was asked first.
    return isOpenFailure(openedSecond) ? opened : openedSecond;
  }

  wipe(): void {
    this.forget();
    this.#sealing.wipe();
  }
}
