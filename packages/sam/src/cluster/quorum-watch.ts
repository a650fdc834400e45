import type { SamCluster } from "./sam-cluster.ts";

/** Tracks whether this node has quorum. The watch can be opened before the supervisor exists. */
export class QuorumWatch {
  #listener: ((quorate: boolean) => void) | null = null;
  #quorate = false;
  /** Null only during `open`, because the cluster reports the first state before it returns this function. */
  #end: (() => Promise<void>) | null = null;

  private constructor() {}

  /**
   * Starts tracking quorum, and resolves when the current state is known.
   *
   * @throws CsError if the daemon cannot be reached or has no quorum service
   */
  static async open(cluster: SamCluster): Promise<QuorumWatch> {
    const watch = new QuorumWatch();
    watch.#end = await cluster.watchQuorum((quorate) => watch.#set(quorate));
    return watch;
  }

  get quorate(): boolean {
    return this.#quorate;
  }

  /**
   * Sets the listener that is called when quorum is gained or lost, replacing any earlier listener. The listener is not
   * called with the current state; read `quorate` for that.
   */
  onChange(listener: (quorate: boolean) => void): void {
    this.#listener = listener;
  }

  async close(): Promise<void> {
    await this.#end?.();
  }

  #set(quorate: boolean): void {
    if (quorate === this.#quorate) return;
    this.#quorate = quorate;
    this.#listener?.(quorate);
  }
}
