import { CmapClient } from "@corosync/cmap";
import type { ServiceConnector } from "@corosync/service";

/** The configuration map of the node, and its statistics. */
export class Cmap extends CmapClient {
  /** The map of statistics, which can only be read, tracked and cleared. */
  readonly statistics: CmapClient;

  /** Only `connect` creates instances. */
  constructor(connector: ServiceConnector) {
    super(connector);
    this.statistics = new CmapClient(connector, "stats");
  }
}
