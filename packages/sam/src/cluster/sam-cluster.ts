/**
 * The value of a key in the daemon's configuration map (cmap). SAM writes only strings and unsigned 64-bit integers.
 */
export type ProcessKeyValue =
  { readonly type: "str"; readonly value: string } | { readonly type: "u64"; readonly value: bigint };

/** Write access to the daemon's configuration map (cmap), in which SAM publishes the status of a program. */
export interface ProcessMap {
  /** Sets the value of a key. @throws CsError if the write fails */
  set(key: string, value: ProcessKeyValue): Promise<void>;
  /** Deletes a key. @throws CsError if the deletion fails */
  delete(key: string): Promise<void>;
}

/**
 * The interface through which SAM reaches the daemon. If the daemon is lost, an implementation tries to reconnect until
 * it succeeds or is refused permanently.
 */
export interface SamCluster {
  /**
   * Watches whether this node's partition of the cluster has quorum. A lost daemon counts as lost quorum.
   * @param changed called with the current state before this resolves, and then with each change
   * @returns a function that stops watching
   * @throws CsError when the daemon cannot be reached or has no quorum service
   */
  watchQuorum(changed: (quorate: boolean) => void): Promise<() => Promise<void>>;
  /**
   * Opens the daemon's configuration map for writing.
   *
   * @param changed called with the map before the promise resolves, with null when the daemon is lost, and with a new
   *   map after each reconnect
   * @returns a function that closes the map. Writes that are in progress may then fail.
   * @throws CsError if the daemon cannot be reached or has no cmap service
   */
  openMap(changed: (map: ProcessMap | null) => void): Promise<() => Promise<void>>;
}
