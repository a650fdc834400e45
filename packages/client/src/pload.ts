import { type LoadOptions, startLoad } from "@corosync/pload/internal";
import { checkOptions, NUMBER, SIGNAL } from "@corosync/support";
import type { Cmap } from "./cmap.ts";

/**
 * The client for the ring's load test (pload), available as `cluster.pload`. The load test has no connection of its
 * own; the client starts it by writing keys of the configuration map.
 */
export class Pload {
  readonly #map: Cmap;

  /** Called by `connect`. Programs use `cluster.pload` instead. */
  constructor(map: Cmap) {
    this.#map = map;
  }

  /**
   * Starts a load test, in which every node sends messages as fast as the ring can carry them. Resolves as soon as the
   * test has been requested.
   *
   * Use this method only on test clusters. When the test ends, this node's daemon and all nodes that run C Corosync
   * exit with status 99. The remaining nodes log how long the messages took, and keep running.
   *
   * @throws CsError if the request fails, or the signal's reason if the signal aborts
   */
  async start(options?: LoadOptions): Promise<void> {
    checkOptions(options, { count: NUMBER, bytes: NUMBER, signal: SIGNAL });
    await startLoad(this.#map, options);
  }
}
