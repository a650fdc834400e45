import type { CfgEnvironment } from "@corosync/cfg";
import { killedText } from "@corosync/cmap/internal";
import type { Configuration } from "@corosync/config";
import type { TotemDriver } from "@corosync/totem/internal";
import { nodeAddresses, nodeStatus, ringStatus } from "./link-status.ts";
import type { NodePlatform } from "./platform.ts";
import type { Reloader } from "./reload.ts";
import type { RingCrypto } from "./ring-crypto.ts";

/** The parts of a node that the cfg service uses. The ring and the file are read at each request. */
interface CfgNode {
  readonly ring: TotemDriver;
  readonly file: Configuration | null;
  readonly crypto: RingCrypto | null;
  readonly reloader: Reloader | null;
  die(detail: string): void;
}

/** Connects the requests of the cfg service to the node with the id `self`. */
export function cfgEnvironment(self: number, node: CfgNode, platform: NodePlatform): CfgEnvironment {
  const { crypto, reloader } = node;
  return {
    ringStatus: () => ringStatus(node.ring, self, platform.bindAddress),
    nodeStatus: (nodeId) => nodeStatus(nodeId, node.ring, self),
    nodeAddresses: (nodeId) => nodeAddresses(nodeId, node.file, node.ring),
    reopenLogFiles: () => platform.reopenLogFiles?.(),
    reload: (done) => {
      if (reloader !== null) reloader.reload(done);
      else done({ error: "CS_ERR_NOT_SUPPORTED", pendingSuite: null });
    },
    cryptoBlocked: (nodeIds) => reloader?.cryptoBlocked(nodeIds),
    activateCrypto: () => {
      crypto?.activate();
      reloader?.publishCrypto();
    },
    cleanUpCrypto: () => crypto?.cleanUp(),
    shutDown: () => platform.stop("shutdown"),
    die: (killerId) => node.die(killedText(killerId)),
  };
}
