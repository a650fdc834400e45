import { type LoadOptions, startLoad } from "@corosync/pload/internal";
import type { Cmap } from "./cmap.ts";

/** The load test of the ring. It has no connection of its own: keys of the configuration map start it. */
export class Pload {
  readonly #map: Cmap;

  /** Only `connect` creates instances. */
  constructor(map: Cmap) {
    this.#map = map;
  }

  /**
   * Loads the ring with as many messages as it can carry, and resolves once the load has been requested. Use it only
   * for tests: at the end, this node's engine and all C nodes of the ring exit with status 99. The other nodes log how
   * long the messages took and keep running.
   * @throws CsError; the signal's reason when it aborts
   */
  start(options?: LoadOptions): Promise<void> {
    return startLoad(this.#map, options);
  }
}
