import type { CsErrorName } from "@corosync/service";
import type { NodeAddresses } from "../protocol/node-addresses.ts";
import type { CfgNodeStatus } from "../protocol/node-status.ts";
import type { RingStatusEntry } from "../protocol/ring-status.ts";

/** The result of a reload on this node. */
export interface ReloadOutcome {
  /** The error to return to the program that asked, or null on success. */
  readonly error: CsErrorName | null;
  /**
   * The fingerprint of the new key, cipher and hash, which this node now accepts but does not send with yet. It is null
   * if no such change is under way.
   */
  readonly pendingSuite: number | null;
}

/** The operations that the cfg engine needs from the daemon or the simulator. Every call is synchronous. */
export interface CfgEnvironment {
  /** This node's own links, by number. */
  ringStatus(): readonly RingStatusEntry[];
  /** Returns the status of a node, or the error to respond with if the node is unknown. */
  nodeStatus(nodeId: number): CfgNodeStatus | CsErrorName;
  /** The configured addresses of a node; null when it is not configured. */
  nodeAddresses(nodeId: number): NodeAddresses | null;
  /** Reopens the log files after a rotation. */
  reopenLogFiles(): void;
  /**
   * Reads the configuration file again and applies the settings that may change. `done` is called once, before the call
   * returns unless names have to be resolved. No other reload begins until then.
   */
  reload(done: (outcome: ReloadOutcome) => void): void;
  /** Reports the members that hold up phase 1 of a key change, when it is overdue and whenever they change. */
  cryptoBlocked(nodeIds: readonly number[]): void;
  /** Starts to encrypt with the new key, while the old one is still accepted. This ends phase 1 of a key change. */
  activateCrypto(): void;
  /** Stops accepting the old key and wipes it. This ends phase 2. */
  cleanUpCrypto(): void;
  /** Unloads the services and exits normally. It is called when this node's shutdown message is delivered. */
  shutDown(): void;
  /** Exits at once with status 255, without notifying the other nodes. A client on node `killerId` has asked for it. */
  die(killerId: number): void;
}
