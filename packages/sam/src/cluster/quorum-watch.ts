import type { SamCluster } from "./sam-cluster.ts";

/** Keeps track of quorum. It can be opened before the supervisor exists. */
export class QuorumWatch {
  #listener: ((quorate: boolean) => void) | null = null;
  #quorate = false;
  /** Null only during `open`, because the cluster reports the first state before it returns this function. */
  #end: (() => Promise<void>) | null = null;

  private constructor() {}

  /** @throws CsError if the daemon cannot be reached or has no quorum service */
  static async open(cluster: SamCluster): Promise<QuorumWatch> {
    const watch = new QuorumWatch();
    watch.#end = await cluster.watchQuorum((quorate) => watch.#set(quorate));
    return watch;
  }

  get quorate(): boolean {
    return this.#quorate;
  }

  /** Sets the listener, replacing any earlier one. It hears only of later changes; `quorate` has the present state. */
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
