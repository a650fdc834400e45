import {
  type CfgServiceEngine,
  createRolloutEngine,
  type RolloutServiceEngine,
} from "@corosync/cfg/internal";
import { acceptsRemoteConfig } from "@corosync/config/internal";
import type { Icmap } from "@corosync/icmap";
import type { TotemDriver } from "@corosync/totem/internal";
import { workingLinks } from "./link-status.ts";
import type { NodePlatform } from "./platform.ts";
import type { Reloader } from "./reload.ts";
import type { RingCrypto } from "./ring-crypto.ts";

/** The parts of a node that the rollout service uses. The ring is first read when the service starts. */
interface RolloutNode {
  readonly ring: TotemDriver;
  readonly map: Icmap;
  readonly crypto: RingCrypto | null;
  readonly reloader: Reloader | null;
}

/**
 * Creates the service that changes corosync.conf on all nodes. Returns null if the node has no file to change, or if its
 * ring is not authenticated, because the service would then refuse everything.
 */
export function createRollout(
  self: number,
  node: RolloutNode,
  platform: NodePlatform,
  cfg: CfgServiceEngine,
): RolloutServiceEngine | null {
  const { crypto, reloader } = node;
  if (!platform.rollout || !reloader || !crypto || crypto.protection === "none") return null;
  const store = platform.rollout.openStore({
    running: () => reloader.running,
    fingerprint: () => crypto.fingerprint,
    preview: (files, environment) => reloader.preview(files, environment),
    reload: (done) =>
      cfg.reloadLocally(({ error }) => {
        if (error === null) done(null);
        else done(node.map.string("config.reload_error_message") ?? error);
      }),
    dependents: () =>
      cfg.shutdownTrackers.map(({ credentials }) => {
        const name = credentials && platform.processName(credentials.pid);
        return name || "a program";
      }),
    workingLinks: () => workingLinks(node.ring, self),
  });
  return createRolloutEngine({
    store,
    acceptsFiles: () => acceptsRemoteConfig(reloader.running.cmap),
    protection: () => crypto.protection,
    isKeyChanging: () => crypto.pending !== null,
    peers: () => node.ring.members.map(({ nodeId }) => nodeId).filter((nodeId) => nodeId !== self),
    channel: () => node.ring.channel,
    stop: () => platform.stop("shutdown"),
  });
}
