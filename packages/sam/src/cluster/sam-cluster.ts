/** A value of a cmap key, of the two types that SAM writes. */
export type ProcessKeyValue =
  | { readonly type: "str"; readonly value: string }
  | { readonly type: "u64"; readonly value: bigint };

/** The keys of a daemon's cmap. */
export interface ProcessMap {
  /** @throws CsError */
  set(key: string, value: ProcessKeyValue): Promise<void>;
  /** @throws CsError */
  delete(key: string): Promise<void>;
}

/** SAM's access to the cluster. It reconnects to a lost daemon until it succeeds or is refused permanently. */
export interface SamCluster {
  /**
   * Watches whether this node's partition of the cluster has quorum. A lost daemon counts as lost quorum.
   * @param changed called with the current state before this resolves, and then with each change
   * @returns a function that stops watching
   * @throws CsError when the daemon cannot be reached or has no quorum service
   */
  watchQuorum(changed: (quorate: boolean) => void): Promise<() => Promise<void>>;
  /**
   * @param changed gets the map before this resolves, null when the daemon is lost, and a new map on reconnect
   * @returns a function that closes the map; writes that are under way may then fail
   * @throws CsError when the daemon cannot be reached or has no cmap service
   */
  openMap(changed: (map: ProcessMap | null) => void): Promise<() => Promise<void>>;
}
