import type { Outcome } from "./application.ts";
import type { Invitation, Offer } from "./messages.ts";
import type { Saved } from "./storage.ts";

/** A process in the group. */
export interface Process {
  readonly nodeId: number;
  readonly pid: number;
}

/** Receives a message. The bytes are valid only during the call. */
export type Take = (message: Uint8Array) => void;

/** Direct connections to other members. Each delivers its messages in order and without gaps, until it breaks. */
export interface Lines {
  /** Sends a message on every connection. */
  send(message: Uint8Array): void;
  /** Closes the connections. No message is received after this call. */
  close(): void;
}

/** The environment of a replica. Its methods must not call back into the replica before they return. */
export interface ReplicaHost {
  /** Multicasts to the group, in the order of the calls. */
  send(message: Uint8Array): void;
  /**
   * Multicasts a message that the others will rely on. If the replica has a disk, the result of `unsaved` must be
   * written first. Each promise includes all earlier ones, so only the latest waiting promise has to be sent.
   */
  promise(message: Uint8Array): void;
  /**
   * Sends the messages of a transfer to the member `to`, in order. The first is multicast at once. The others are
   * read only when there is room to send them, and may use a direct connection.
   */
  stream(messages: Iterable<Uint8Array>, to: string, number: number): void;
  /** Called when the rest of a transfer is offered over TCP. Pass the messages from there to `Replica.message`. */
  offered?(sender: Process, offer: Offer): void;
  /**
   * Multicasts an `Invitation`, and waits for `count` members to connect. Call `Replica.flush` after `take`.
   * @returns null if this member makes no direct connections
   */
  invite(term: number, count: number, take: Take): Lines | null;
  /** Connects to the sender of an invitation. `take` and the result are as in `invite`. */
  accept(sender: Process, invitation: Invitation, take: Take): Lines | null;
  /** Reports the outcome of a command that this member proposed. */
  settled(command: Proposal, outcome: Outcome): void;
  /** Reports that `writable` has changed. */
  changed(): void;
  /** Reports that this member's state differed from the majority's and is being replaced. */
  diverged(place: number): void;
  /** Reports that this replica cannot continue. */
  failed(reason: string, cause?: unknown): void;
  /** A monotonic clock, in milliseconds. */
  nowMs(): number;
  /** The wall clock, in milliseconds since 1970. */
  timeMs(): number;
  /** Returns a random integer below 2^32. Members must not share a sequence of numbers. */
  random(): number;
}

/** A command that this member proposed. */
export interface Proposal {
  /** The command as JSON. */
  readonly text: string;
  /** Whether the text is the state of one side of a partition, which can safely be merged twice. */
  readonly isSide?: boolean;
}

/** The options of a replica. Like the state machine, they must match at all members of a group. */
export interface ReplicaOptions {
  /**
   * How long a member that lost its engine may take to return before it is removed from the voters. Use 0 if members
   * end with their engines.
   */
  readonly returnMs: number;
  /** How many messages are kept for members that were away; a member that was away for longer gets the whole state. */
  readonly keptEntries?: number;
  /** How many messages a member must write alone between two ticks before it sends them past the group. */
  readonly soloEntries?: number;
  /** The member's disk. Such a member remains a voter while it is away, so all members must have a disk, or none. */
  readonly disk?: {
    /** A name that is unique among the members on this node. */
    readonly name: string;
    /** The contents of the disk, or null if it is empty. */
    readonly saved: Saved | null;
  };
}
