import type { ByteSpan } from "@corosync/codec";
import type { Formats } from "@corosync/codec/internal";
import type { Icmap } from "@corosync/icmap";
import type { PeerCredentials, RequestOutcome, ServerConnection } from "@corosync/ipc";
import type { LogLevel } from "@corosync/support";
import type { ConfigurationChange, Proposal, RingId } from "@corosync/virtual-synchrony";
import type { QuorumState } from "./quorum-state.ts";
import type { DetailedServiceStatus } from "./status.ts";
import type { ServiceStorage } from "./storage/service-storage.ts";

/** Handles one type of client request in a service engine. The bytes of the request are valid only during the call. */
export interface RequestHandler {
  /**
   * True if the request causes a multicast. Such a request waits while a synchronization is running or the ring's send
   * queue is full (spec ipc 8.1, "flow control required"). All other requests are handled in every state.
   */
  readonly flowControl: boolean;
  /**
   * Handles a request. Returns `"later"` if the ring's send queue is full, in which case the handler is called again
   * with the same request.
   */
  handle(connection: ServerConnection, request: ByteSpan): RequestOutcome;
}

/**
 * Handles a message that node `nodeId` has multicast to the service. The handler is called at the same point of the
 * total order on every node.
 */
export type MessageHandler = (nodeId: number, message: ByteSpan) => void;

/** Describes the new ring for which a synchronization is starting (spec services-cpg-sam 2.2). */
export interface SyncStart {
  /**
   * The ids of the members that were also in this node's previous ring, in the order of the transitional configuration.
   */
  readonly transitional: readonly number[];
  readonly members: readonly number[];
  readonly ringId: RingId;
}

/** The callbacks of a service that synchronizes its state when the membership changes. */
export interface SyncCallbacks {
  /** Called when a synchronization starts. Any earlier synchronization that was still in progress has been aborted. */
  init(start: SyncStart): void;
  /**
   * Multicasts this node's state, and returns true when that is done. Return false to be called again after the next
   * token, for example because the send queue is full or a peer's answer is missing. The whole ring waits meanwhile.
   *
   * A service with id 63 must not wait for an answer. That service is synchronized last, and a peer that has already
   * finished holds its messages back.
   */
  process(): boolean;
  /** Called when a member has multicast all of its state. It is also called for members that do not run the service. */
  memberDone?(nodeId: number): void;
  /**
   * Called when every member's state has been delivered. The service must now switch to the state that it has
   * collected.
   */
  activate(): void;
  /** Called when the synchronization is cancelled because the membership has changed again. */
  abort(): void;
}

/**
 * The low-level interface of a service that runs on every node. Most services can use `defineService` instead.
 *
 * The service's ring messages have the ids `id << 16 | fn`, and are handled by `messages[fn]`. Client requests are
 * handled by `requests[fn]`. An engine never uses sockets, clocks or files directly, but only through its
 * `ServiceHost`.
 */
export interface ServiceEngine {
  /** The service id, 0..63. Ids below 8 belong to Corosync's own services. */
  readonly id: number;
  /** The engine's name, such as `corosync_cpg`. */
  readonly name: string;
  /** The description in the log, e.g. `closed process groups (cpg)`. */
  readonly description: string;
  /** The service's subsystem name in the log, e.g. `CPG`. */
  readonly subsystem: string;
  /** The name that clients connect to, or null for a service without clients. */
  readonly ipcName: string | null;
  /** Determines the order of unloading at shutdown. Services with a higher priority are unloaded first. */
  readonly unloadPriority: number;
  /**
   * True if the service needs ring sequence numbers to keep growing even when a node has lost its ring id file. The
   * node then starts from a sequence number that is derived from its clock.
   */
  readonly needsGrowingRingSequence?: boolean;
  /**
   * True if the service promises its callers that their data survives a restart. A node without persistent storage then
   * refuses to start, unless its program has explicitly chosen temporary data.
   */
  readonly needsStorage?: boolean;
  /**
   * The range of message format versions that the service supports. Omit it if the service uses the formats of C
   * Corosync.
   *
   * If it is set, the host marks the service's ring messages with their format version, and drops incoming messages in
   * unsupported formats. The service's client must call `stampRequest` on each request; other requests fail with
   * CS_ERR_VERSION.
   */
  readonly formats?: Formats;
  /** The range of format versions of the clients' requests, if that range differs from `formats`. */
  readonly requestFormats?: Formats;
  readonly requests: readonly RequestHandler[];
  readonly messages: readonly MessageHandler[];
  readonly sync: SyncCallbacks | null;

  /**
   * Starts the service. This method is called before any other method.
   *
   * @throws Error if the service cannot start; the error's message is reported as the reason
   */
  start(host: ServiceHost): void;
  /**
   * Called when the node is about to stop cleanly, so that the service can save its state. The ring and the clients
   * keep running until the promise settles, for at most 20 s. Reject the promise if the state cannot be saved; the
   * error is then reported to the program that runs the node. `stop` is called afterwards.
   */
  prepareStop?(): Promise<void>;
  /** True if the service's state is on disk even without `prepareStop`. A stop that cannot wait is then no error. */
  readonly isDurable?: boolean;
  /** Called to stop the service, after its clients have been disconnected. */
  stop?(): void;
  /** Called when a client has connected to the service. */
  connectionOpened?(connection: ServerConnection): void;
  /** Called when a client's connection has closed. */
  connectionClosed?(connection: ServerConnection): void;
  /**
   * Called while the node is trying to form a new ring. A quorum provider uses this call to learn that the node is cut
   * off.
   */
  ringProposed?(proposal: Proposal): void;
  /** Called when the ring has changed, before the synchronization starts. */
  configurationChanged?(change: ConfigurationChange): void;
  /**
   * Called when the host has logged and dropped a message from node `nodeId`, because the message's format version is
   * outside `formats`. `reason` is a sentence that describes the mismatch.
   */
  messageUnreadable?(nodeId: number, reason: string): void;
  /** Called with a datagram that node `nodeId` has passed to `sendDatagram`. The bytes are valid only during the call. */
  datagram?(nodeId: number, bytes: Uint8Array): void;
  /** Called when all services have finished their synchronization, and normal multicasts are delivered again. */
  synchronized?(): void;
  /**
   * Returns the service's status on this node, for health checks, metrics and tools. The method may be called at any
   * time after `start`, and must return quickly. The engines of `defineService` have this method.
   */
  status?(): DetailedServiceStatus;
}

/** Gives a service access to the ring, timers, the configuration map and the log. */
export interface ServiceHost {
  readonly nodeId: number;
  /** True from a configuration change until the resulting synchronization has ended. */
  readonly synchronizing: boolean;
  /** The size of the largest message that `multicast` accepts, in bytes, counting both header and payload. */
  readonly maxMessageBytes: number;
  /**
   * Multicasts a message to this service on every node, including this node. Returns false, and sends nothing, if the
   * send queue is full.
   *
   * The host fills in the first 16 bytes of `header` with the id and size, and the service's own fields follow. The host
   * copies the bytes, so the engine may reuse them. This method may be called at any time, but a message sent while
   * `synchronizing` is true can overtake messages that were sent before the configuration change.
   *
   * @param fn the index in the engine's `messages` of the handler for this message
   * @param payload further bytes of the message, which follow `header`
   * @throws RangeError when `header` is shorter than 16 bytes, or the message is longer than `maxMessageBytes`;
   *   TypeError when `header` or `payload` is neither a `Uint8Array` nor a `ByteSpan`
   */
  multicast(fn: number, header: Uint8Array | ByteSpan, payload?: Uint8Array | ByteSpan): boolean;
  /**
   * Sends up to 500 bytes directly to this service on another node, without waiting for the token. The datagram may be
   * lost, duplicated or delayed. Returns false, and sends nothing, if this node cannot send datagrams to that node.
   */
  sendDatagram(nodeId: number, bytes: Uint8Array): boolean;
  /**
   * Calls `work` each time this node has passed on the token, until `work` returns true. Use it to retry a multicast
   * that found the send queue full. Returns a function that cancels the calls.
   */
  afterToken(work: () => boolean): () => void;
  /**
   * Calls `done(true)` once all messages delivered so far are safe. A message is safe when every ring member has
   * received it, and so will deliver it before its next configuration change unless that member crashes.
   *
   * If the ring ends first, `done(false)` is called before the configuration change is reported. Callbacks run in the
   * order in which they were registered, and never synchronously within `whenSafe`.
   */
  whenSafe(done: (isSafe: boolean) => void): void;
  /**
   * Starts another service on which this service depends. Call this method only during `start`.
   *
   * @throws any error from the other service's `start`
   */
  load(engine: ServiceEngine): void;
  /** Returns the status of each service on this node whose engine has the method `status`, sorted by name. */
  serviceStatus(): DetailedServiceStatus[];
  /**
   * Returns true if a client with these credentials is root or the node's own user. A client without credentials counts
   * too, because a node admits such a client only from its own process or through a private socket directory.
   */
  isAdministrator(credentials: PeerCredentials | null): boolean;
  /** This node's configuration map, which holds the configuration and the keys that services add. */
  readonly map: Icmap;
  /** Whether this node is quorate, and whether it has a quorum provider. */
  readonly quorum: QuorumState;
  /** Persistent storage for the data that the service keeps across restarts of this node. */
  readonly storage: ServiceStorage;
  /** Returns this node's time of day, in milliseconds since 1970. The time may jump, and differs between nodes. */
  timeOfDayMs(): number;
  /** Returns the time of a monotonic clock, in milliseconds. */
  nowMs(): number;
  /**
   * Calls `expired` once after `ms` milliseconds, unless the service is unloaded first. Returns a function that cancels
   * the timer.
   */
  setTimer(ms: number, expired: () => void): () => void;
  /** Returns 32 random bits. */
  random(): number;
  /** Writes a line to the log. */
  log(level: LogLevel, text: string): void;
  /**
   * Writes a line to the log, but at most once a second for each `subject`. Use it for every message that bad input can
   * cause.
   */
  logRarely(level: LogLevel, subject: string, text: string): void;
  /**
   * Reports a fault to the program that embeds this node, because that program need not have a logger. An embedded node
   * emits the text as a process warning. A daemon ignores the call, so log the fault too.
   */
  warn(text: string): void;
}

/** Implements `ServiceHost.serviceStatus` for a host that runs these engines. */
export function statusOfEngines(engines: readonly ServiceEngine[]): DetailedServiceStatus[] {
  return engines.flatMap((engine) => engine.status?.() ?? []).sort((a, b) => (a.name < b.name ? -1 : 1));
}
