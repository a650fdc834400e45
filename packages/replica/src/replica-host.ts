import type { Outcome } from "./application.ts";
import type { Offer } from "./messages.ts";
import type { Saved } from "./storage.ts";

/** A process in the group. */
export interface Process {
  readonly nodeId: number;
  readonly pid: number;
}

/** The surroundings of a replica. None of it may call back into the replica before it returns. */
export interface ReplicaHost {
  /** Multicasts to the group, in the order of the calls. */
  send(message: Uint8Array): void;
  /**
   * Multicasts what the others will rely on. Where the replica is kept on a disk, all that `unsaved` gives has to be
   * there first. A promise says all that earlier ones did, so of those that wait only the last is needed.
   */
  promise(message: Uint8Array): void;
  /**
   * Sends the messages of a transfer to the member `to`, in order. The first is multicast at once. The others are
   * taken as there is room, and may travel outside the group.
   */
  stream(messages: Iterable<Uint8Array>, to: string, number: number): void;
  /** The sender of the running transfer offers its rest outside the group. Pass those messages to `message`, too. */
  offered?(sender: Process, offer: Offer): void;
  /** A command has its place, and this came of it. */
  settled(command: Proposal, outcome: Outcome): void;
  /** It is, or is no longer, writable. */
  changed(): void;
  /** The state here was not that of the majority. It is taken anew. */
  diverged(place: number): void;
  /** This replica can not go on. */
  failed(reason: string, cause?: unknown): void;
  /** A clock that only goes forward, in milliseconds. */
  nowMs(): number;
  /** The wall clock, in milliseconds since 1970. */
  timeMs(): number;
  /** A number below 2^32 that nobody else draws. */
  random(): number;
}

/** A command that was proposed here. */
export interface Proposal {
  /** As JSON. */
  readonly text: string;
  /** It is the state of another side, which does no harm when it comes twice. */
  readonly isSide?: boolean;
}

/** Options that are the same at all replicas of a group, beside the state machine. */
export interface ReplicaOptions {
  /**
   * How long a member that lost its engine has to come back before it no longer counts; 0 when members end with
   * their engines.
   */
  readonly returnMs: number;
  /** How many messages are kept for members that were away; a member that was away for longer gets the whole state. */
  readonly keptEntries?: number;
  /** For members that return with all they had. They count until then, so all members have to be of this kind. */
  readonly disk?: {
    /** No other member of this node has it. */
    readonly name: string;
    /** Null: it is empty. */
    readonly saved: Saved | null;
  };
}
