import { CmapClient } from "@corosync/cmap";
import type { ServiceConnector } from "@corosync/engine";

/**
 * The client for the local node's configuration map (cmap), which holds its settings and runtime state as typed keys.
 * The property `statistics` gives access to the node's counters.
 */
export class Cmap extends CmapClient {
  /**
   * The client for the node's statistics map, whose keys begin with `stats.`. Statistics can be read, tracked and
   * cleared, but not set.
   */
  readonly statistics: CmapClient;

  /** Called by `connect`. Programs use `cluster.cmap` instead. */
  constructor(connector: ServiceConnector) {
    super(connector);
    this.statistics = new CmapClient(connector, "stats");
  }
}
