import type { ByteSpan } from "@corosync/codec";
import type { Formats } from "@corosync/codec/internal";
import type { Icmap } from "@corosync/icmap";
import type { RequestOutcome, ServerConnection } from "@corosync/ipc";
import type { LogLevel } from "@corosync/support";
import type { ConfigurationChange, Proposal, RingId } from "@corosync/virtual-synchrony";
import type { QuorumState } from "./quorum-state.ts";
import type { ServiceStorage } from "./service-storage.ts";

/** Handles one kind of request. The bytes of the request are valid during the call only. */
export interface RequestHandler {
  /**
   * True when the request leads to a multicast and therefore waits while a synchronization runs or
   * the ring's queue has no room (spec ipc 8.1, "flow control required"). All others are answered in every state.
   */
  readonly flowControl: boolean;
  /** Returns `later` when the ring has no room; the same request then comes again. */
  handle(connection: ServerConnection, request: ByteSpan): RequestOutcome;
}

/** Handles one message of the ring, at the same point of the total order on every node. */
export type MessageHandler = (nodeId: number, message: ByteSpan) => void;

/** The ring for which a synchronization starts (spec services-cpg-sam 2.2). */
export interface SyncStart {
  /** The members that come from this node's previous ring, in the order of the transitional configuration. */
  readonly transitional: readonly number[];
  readonly members: readonly number[];
  readonly ringId: RingId;
}

/** The callbacks of a service that synchronizes its state when the membership changes. */
export interface SyncCallbacks {
  /** Starts a synchronization. Any synchronization that was in progress has been aborted. */
  init(start: SyncStart): void;
  /**
   * Multicasts this node's state. Returns false to be called again after the next token, because the queue is full or
   * a peer's answer is missing. The whole ring waits meanwhile. A service with id 63 must not wait for an answer: it
   * has the last round, in which a peer that has finished holds its messages back.
   */
  process(): boolean;
  /** A member has multicast all its state. Members that lack the service are reported too. */
  memberDone?(nodeId: number): void;
  /** Every member's state has been delivered: make it the new state. */
  activate(): void;
  /** Cancels the synchronization, because the membership has changed again. */
  abort(): void;
}

/**
 * A service that runs on every node. Its ring messages have the ids `id << 16 | fn` and are handled by `messages[fn]`;
 * client requests are handled by `requests[fn]`. An engine never touches sockets, clocks or files.
 */
export interface ServiceEngine {
  /** The service id, 0..63. Ids below 8 belong to Corosync's own services. */
  readonly id: number;
  /** Engine name, e.g. `corosync_cpg`. */
  readonly name: string;
  /** The description in the log, e.g. `closed process groups (cpg)`. */
  readonly description: string;
  /** The service's subsystem name in the log, e.g. `CPG`. */
  readonly subsystem: string;
  /** The name that clients connect to, or null for a service without clients. */
  readonly ipcName: string | null;
  /** Services of higher priority are unloaded first. */
  readonly unloadPriority: number;
  /**
   * True if the service relies on ring sequences that grow even when a node has lost its ring id file. The node then
   * starts from a sequence that follows its clock.
   */
  readonly needsGrowingRingSequence?: boolean;
  /**
   * The versions of its formats that the service has, unless they are C's. The host then stamps its messages, and keeps
   * those in other formats from it. Its client must call `stampRequest`; other requests get CS_ERR_VERSION.
   */
  readonly formats?: Formats;
  readonly requests: readonly RequestHandler[];
  readonly messages: readonly MessageHandler[];
  readonly sync: SyncCallbacks | null;

  /**
   * Starts the service. It is called before any other method.
   * @throws when the service cannot start; the message is the reason
   */
  start(host: ServiceHost): void;
  /**
   * The node is about to stop cleanly. The ring and the clients keep running until the promise settles, for at most
   * 20 s. Reject it if the state cannot be saved, which the owner of the node is then told. `stop` follows.
   */
  prepareStop?(): Promise<void>;
  /** Ends the service. Its clients are gone already. */
  stop?(): void;
  /** A client has connected. */
  connectionOpened?(connection: ServerConnection): void;
  /** A client is gone. */
  connectionClosed?(connection: ServerConnection): void;
  /** Called while the node tries to form a new ring. A quorum provider needs it to learn that the node is cut off. */
  ringProposed?(proposal: Proposal): void;
  /** Called when the ring has changed, before the synchronization starts. */
  configurationChanged?(change: ConfigurationChange): void;
  /** The host has logged and dropped a message that is in none of `formats`. `reason` is a sentence. */
  messageUnreadable?(nodeId: number, reason: string): void;
  /** The synchronization of all services is complete; normal multicasts flow again. */
  synchronized?(): void;
}

/** Gives a service access to the ring, timers, the configuration map and the log. */
export interface ServiceHost {
  readonly nodeId: number;
  /** True from a configuration change until the end of the synchronization it causes. */
  readonly synchronizing: boolean;
  /** Largest message that `multicast` takes, header and payload together, in bytes. */
  readonly maxMessageBytes: number;
  /**
   * Multicasts to this service on every node, including this one. The host fills in the first 16 bytes of `header` (id
   * and size); the service's own fields follow. Returns false and sends nothing if the queue is full. It may be called
   * at any time, but a message sent while `synchronizing` can overtake those from before the configuration change.
   * @throws RangeError when the message is longer than `maxMessageBytes`
   */
  multicast(fn: number, header: ByteSpan, payload?: ByteSpan): boolean;
  /**
   * Calls `work` after each token that this node sends, until it returns true. Use it to repeat a multicast
   * that found no room. Returns a function that cancels it.
   */
  afterToken(work: () => boolean): () => void;
  /**
   * Calls `done` with true when the messages delivered so far are safe: every member of the ring has them, and delivers
   * them before its next configuration change unless it crashes. If the ring ends first, `done` is called with false
   * before that change is reported. Callbacks run in the order of these calls, and never within one.
   */
  whenSafe(done: (isSafe: boolean) => void): void;
  /**
   * Starts another service that this one depends on. Call it only during `start`.
   * @throws any error from that service's `start`
   */
  load(engine: ServiceEngine): void;
  /** This node's configuration map, which holds the configuration and the keys that services add. */
  readonly map: Icmap;
  /** Whether this node is quorate, and whether it has a quorum provider. */
  readonly quorum: QuorumState;
  /** What the service keeps across restarts of this node. */
  readonly storage: ServiceStorage;
  /** The time of day on this node, in ms since 1970. It may jump, and differs between nodes. */
  timeOfDayMs(): number;
  /** The time of a monotonic clock, in ms. */
  nowMs(): number;
  /** Calls `expired` once after `ms`, unless the service is unloaded first. Returns a function that cancels it. */
  setTimer(ms: number, expired: () => void): () => void;
  /** Returns 32 random bits. */
  random(): number;
  /** Writes a line to the log. */
  log(level: LogLevel, text: string): void;
  /**
   * Like `log`, but at most once a second for each `subject`. Use it for everything that bad input can cause.
   */
  logRarely(level: LogLevel, subject: string, text: string): void;
}
