import type { ByteSpan } from "@corosync/codec";
import type { CsError } from "@corosync/engine";
import type { CpgConfiguration, CpgMembership, CpgMissed } from "./cpg-event.ts";

/**
 * An object that receives a group's events through method calls, which is faster than iteration or listeners. Pass it
 * as the option `receiver` when you join the group.
 *
 * If a method throws, the group is closed with an error. Any error that ends the group is passed to the group's `error`
 * listeners, or is thrown as an uncaught exception if there are none.
 */
export interface CpgReceiver {
  /**
   * Called for each message that is delivered to the group. `nodeId` and `pid` identify the sender. `data` is valid
   * only during the call, so copy any bytes that you need later.
   */
  message(nodeId: number, pid: number, data: ByteSpan): void;
  /** Called when processes have joined or left the group. */
  membership?(event: CpgMembership): void;
  /** Called when a new ring has formed, with the ids of the nodes in that ring. */
  configuration?(event: CpgConfiguration): void;
  /**
   * Called in place of a message that this process missed, although other members received it. `CpgMissed` explains
   * when that happens. The default is to emit a process warning.
   */
  missed?(event: CpgMissed): void;
  /**
   * Called when the connection to the daemon has been lost and the client is trying to reconnect. This process is not a
   * member of the group until `reconnected` is called.
   */
  disconnected?(error: CsError): void;
  /** Called when the client has reconnected and rejoined the group. The next event is this process's own join. */
  reconnected?(): void;
}

/** Options that control how a group's events are received, and how much memory the group's buffers may use. */
export interface CpgGroupOptions {
  /**
   * An object whose methods are called with all events of the group. The group then cannot be iterated. Use a receiver
   * for high throughput.
   */
  readonly receiver?: CpgReceiver;
  /**
   * How many bytes of unread events may be queued in this process before the daemon is asked to pause delivery.
   * Defaults to 4 MiB.
   */
  readonly maxQueuedBytes?: number;
  /** How many bytes of messages may be on their way to the daemon before `multicast` waits. Defaults to 1 MiB. */
  readonly maxPendingBytes?: number;
  /**
   * The maximum number of bytes that may be buffered for fragmented messages that have not arrived completely. If the
   * limit is exceeded, the group is closed with CS_ERR_NO_MEMORY. Defaults to 1 GiB, which is enough for four messages
   * of the maximum length.
   */
  readonly maxAssemblyBytes?: number;
  /**
   * Whether a `configuration` event with the current ring is delivered once after this process's join. Defaults to
   * true.
   */
  readonly initialConfiguration?: boolean;
}

/** Options of `CpgGroup.join`. */
export interface JoinOptions extends CpgGroupOptions {
  /** The process id to join with. On each node, a pid can be a member of a given group only once. */
  readonly pid: number;
  readonly signal?: AbortSignal;
}
