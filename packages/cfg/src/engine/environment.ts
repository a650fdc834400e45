import type { CsErrorName } from "@corosync/engine";
import type { NodeAddresses } from "../protocol/node-addresses.ts";
import type { CfgNodeStatus } from "../protocol/node-status.ts";
import type { RingStatusEntry } from "../protocol/ring-status.ts";

/** The result of a reload on this node. */
export interface ReloadOutcome {
  /** The error to return to the client that requested the reload, or null on success. */
  readonly error: CsErrorName | null;
  /**
   * The fingerprint of the new key, cipher and hash. This node now accepts packets that use these settings, but does
   * not send with them yet. Null if no change of key, cipher or hash is in progress.
   */
  readonly pendingSuite: number | null;
}

/** The operations that the cfg engine needs from the daemon or the simulator. Every call is synchronous. */
export interface CfgEnvironment {
  /** Returns the status of this node's own links, ordered by link number. */
  ringStatus(): readonly RingStatusEntry[];
  /** Returns the status of a node, or the error to respond with if the node is unknown. */
  nodeStatus(nodeId: number): CfgNodeStatus | CsErrorName;
  /** Returns the configured addresses of a node, or null if the node is not in the configuration. */
  nodeAddresses(nodeId: number): NodeAddresses | null;
  /** Reopens the log files after a rotation. */
  reopenLogFiles(): void;
  /**
   * Reads the configuration file again, and applies the settings that can change at run time. Calls `done` exactly
   * once: synchronously, unless host names have to be resolved first. No other reload begins until `done` has been
   * called.
   */
  reload(done: (outcome: ReloadOutcome) => void): void;
  /**
   * Called with the members that are holding up a change of the encryption key, because they have not loaded the new
   * key (phase 1 of the change). The call is made when that phase is overdue, and again whenever the list changes.
   */
  cryptoBlocked(nodeIds: readonly number[]): void;
  /**
   * Starts encrypting packets with the new key, while packets with the old key are still accepted. This ends phase 1 of
   * a key change.
   */
  activateCrypto(): void;
  /**
   * Stops accepting packets that use the old encryption key, and wipes that key from memory. This ends phase 2, the
   * last phase of a key change.
   */
  cleanUpCrypto(): void;
  /** Unloads the services and exits normally. Called when the ring delivers this node's own shutdown message. */
  shutDown(): void;
  /**
   * Exits immediately with status 255, without notifying the other nodes. Called when a client on node `killerId` has
   * asked to kill this node.
   */
  die(killerId: number): void;
}
