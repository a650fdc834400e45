import type { CsError } from "@corosync/service";
import type { Offer, Status } from "./messages.ts";
import type { ReadOnlyCause, ReadOnlyReason } from "./read-only-reason.ts";

/** A process in the group. */
export interface Process {
  readonly nodeId: number;
  readonly pid: number;
}

/** What a replica knows about a process in the group. */
export interface GroupMember extends Process {
  /** Its status in the current view, once it has sent one. */
  status: Status | null;
  /** Its latest status in any view. */
  lastStatus: Status | null;
  /** The index up to which it has acknowledged the log of the current term; 0 while it is not in sync. */
  matchIndex: number;
  /** Whether it has said in the current term that its disk is full. */
  isDiskFull?: boolean;
  /** When its last message arrived, on the monotonic clock. */
  heardMs: number;
  /** The last transfer that it asked for. */
  transfer: number;
  /** While it catches up, it may ask this member for the entries after this index. By default it may ask for any. */
  neededIndex?: number;
}

/**
 * What happens to a replica. `majorityLost`: the copies of a majority seem gone, and only `recover` may help.
 * `recovered`: the state goes on without them. `conflict`: a member of another node has writes that this state lacks,
 * and has stopped.
 */
export type ReplicaEvent<Why extends ReadOnlyCause = ReadOnlyReason> =
  | { readonly type: "writable" }
  | { readonly type: "readOnly"; readonly reason: Why }
  | { readonly type: "majorityLost"; readonly reason: Why }
  | { readonly type: "recovered" }
  | { readonly type: "conflict"; readonly nodeId: number };

/** The environment of a replica. Its methods must not call back into the replica before they return. */
export interface ReplicaHost {
  /** Multicasts to the group, in the order of the calls. */
  send(message: Uint8Array): void;
  /**
   * Sends the messages of a transfer, in order. The first is read and multicast at once. The others are read only when
   * there is room to send them, and may use a direct connection.
   */
  stream(messages: Iterable<Uint8Array>, transfer: number): void;
  /** Called when the rest of a transfer is offered over TCP. Pass the messages from there to `Replica.message`. */
  offered?(sender: Process, offer: Offer): void;
  /** Reports an event. */
  notify(event: ReplicaEvent<ReadOnlyCause>): void;
  /** Reports that this replica has stopped for good. */
  failed(error: CsError): void;
  /** A monotonic clock, in milliseconds. */
  monotonicMs(): number;
  /** The wall clock, in milliseconds since 1970. */
  wallClockMs(): number;
  /** Returns a random integer below 2^48. Members must not share a sequence of numbers. */
  random(): number;
}
