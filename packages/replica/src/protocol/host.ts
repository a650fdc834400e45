import type { CsError } from "@corosync/engine";
import type { Offer, Status } from "./messages.ts";
import type { ReadOnlyCause, ReadOnlyReason } from "./read-only-reason.ts";

/** Identifies a process in the store's process group. */
export interface Process {
  readonly nodeId: number;
  readonly pid: number;
}

/** What the local replica knows about one member of the store's process group. */
export interface GroupMember extends Process {
  /** The status message that the member has sent in the current view, or null if none has arrived yet. */
  status: Status | null;
  /** The member's most recent status message from any view, or null if none has ever arrived. */
  lastStatus: Status | null;
  /**
   * The highest log index that the member has acknowledged in the current term. The value is 0 while the member is not
   * in sync.
   */
  matchIndex: number;
  /** True if the member has reported in the current term that its disk is full. */
  isDiskFull?: boolean;
  /** The time at which the member's last message arrived, in milliseconds on the monotonic clock. */
  heardMs: number;
  /** The id of the state transfer that the member requested most recently, or 0 if it has requested none. */
  transfer: number;
  /**
   * While the member is catching up, it may request the log entries after this index, so the local replica tries to
   * keep them. Undefined means that the member may request any entry.
   */
  neededIndex?: number;
}

/**
 * An event of a replicated store, as passed to the listeners of `Replication.on`.
 *
 * - `writable`: this member can accept writes.
 * - `readOnly`: writes have to wait, for the given `reason`.
 * - `majorityLost`: the copies of a majority of the voters appear to be lost, and only `recover` may help.
 * - `recovered`: the store is continuing without the lost copies.
 * - `conflict`: a member on the node `nodeId` has writes that this member's copy lacks, and that member has stopped.
 */
export type ReplicaEvent<Why extends ReadOnlyCause = ReadOnlyReason> =
  | { readonly type: "writable" }
  | { readonly type: "readOnly"; readonly reason: Why }
  | { readonly type: "majorityLost"; readonly reason: Why }
  | { readonly type: "recovered" }
  | { readonly type: "conflict"; readonly nodeId: number };

/**
 * The services that a replica needs from its environment: the network, clocks and randomness. The methods must not call
 * back into the replica synchronously.
 */
export interface ReplicaHost {
  /** Multicasts a message to the process group. Messages are sent in the order of the calls. */
  send(message: Uint8Array): void;
  /**
   * Sends the messages of a state transfer, in order. The host must take the first message from the iterable and
   * multicast it immediately. The host takes each further message only when there is room to send it, and may send
   * those messages over a direct connection.
   */
  stream(messages: Iterable<Uint8Array>, transfer: number): void;
  /**
   * Called when the source of a state transfer offers to send the remaining messages over TCP. The host should pass
   * each message from that connection to `Replica.message`.
   */
  offered?(sender: Process, offer: Offer): void;
  /** Called for each event of the replica, such as becoming writable or read-only. */
  notify(event: ReplicaEvent<ReadOnlyCause>): void;
  /** Called when the replica has stopped permanently because of an error. */
  failed(error: CsError): void;
  /** Returns the time of a monotonic clock, in milliseconds. */
  monotonicMs(): number;
  /** Returns the wall-clock time, in milliseconds since 1970. */
  wallClockMs(): number;
  /**
   * Returns a random integer below 2^48. The numbers are used as unique ids, so no two members may use the same random
   * sequence.
   */
  random(): number;
}
