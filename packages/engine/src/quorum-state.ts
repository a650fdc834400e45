import type { RingId } from "@corosync/virtual-synchrony";

const NO_RING: RingId = { representative: 0, sequence: 0 };

/**
 * Holds this node's quorum status, as last reported by its quorum provider (spec services-quorum-cmap-cfg 2.1). Without
 * a provider, the node is always quorate and `view` is empty.
 *
 * All services of a node share one instance. A provider such as votequorum writes the status, the quorum service passes
 * the status on to clients, and any service may read it.
 */
export class QuorumState {
  #hasProvider = false;
  #quorate = true;
  #view: readonly number[] = [];
  #ringId = NO_RING;
  #suspended = false;
  readonly #listeners = new Set<() => void>();

  get hasProvider(): boolean {
    return this.#hasProvider;
  }

  get quorate(): boolean {
    return this.#quorate;
  }

  /** True if `suspend` has made the node inquorate, regardless of what the quorum provider reports. */
  get suspended(): boolean {
    return this.#suspended;
  }

  /** The node ids in the quorum provider's last report, in ascending order. */
  get view(): readonly number[] {
    return this.#view;
  }

  /** The ring id in the quorum provider's last report. Both of its fields are 0 before the first report. */
  get ringId(): RingId {
    return this.#ringId;
  }

  /**
   * Registers a quorum provider. The node is inquorate until the provider reports otherwise.
   *
   * @throws Error if a provider is already registered
   */
  provide(): void {
    if (this.#hasProvider) throw new Error("a quorum provider is already registered");
    this.#hasProvider = true;
    this.#quorate = false;
  }

  /** Records a report from the provider. Listeners are called even when nothing has changed. */
  report(view: readonly number[], quorate: boolean, ringId: RingId): void {
    if (ringId.sequence > this.#ringId.sequence) this.#suspended = false;
    this.#view = [...view];
    this.#quorate = quorate && !this.#suspended;
    this.#ringId = ringId;
    for (const listener of [...this.#listeners]) listener();
  }

  /**
   * Makes the node inquorate until the quorum provider reports a newer ring. This is for a node that cannot form a
   * ring, and so would not notice that the other nodes have excluded it. Has no effect without a provider.
   */
  suspend(): void {
    if (!this.#hasProvider || this.#suspended) return;
    this.#suspended = true;
    this.report(this.#view, false, this.#ringId);
  }

  /**
   * Calls `listener` whenever the quorum provider makes a report. Listeners are called in the order of subscription.
   * Returns a function that unsubscribes.
   */
  subscribe(listener: () => void): () => void {
    const own = () => listener();
    this.#listeners.add(own);
    return () => this.#listeners.delete(own);
  }
}
