/** The events that the library itself sends to subscribers. */

/**
 * The event that a subscriber gets when the service is serving on its node again, after a membership change or an
 * `unavailable` event. The state may have changed without events, and `callerLeft` may have run for this program. So
 * query the state again, and repeat any commands with which the program registered itself.
 */
export interface Synchronized {
  readonly type: "synchronized";
  /** The ids of the nodes that are currently running the service together, in ascending order. */
  readonly members: readonly number[];
}

/**
 * The event that a subscriber gets when the service stops serving on its node, while other nodes may continue without
 * that node. Stop any work that the service has assigned to this program or node until a `synchronized` event arrives.
 *
 * A membership change causes this event only if the node loses quorum, has to wait, or has to fetch the state from
 * other nodes. The event is also sent if the node cannot form a new ring, if the service's process fails or falls
 * behind, and before the node stops cleanly. A program that subscribes or reconnects while the service is not serving
 * gets the event immediately. A node that dies sends no event: the subscriber then gets `disconnected` if the client
 * has the option `reconnect`, and otherwise the subscription ends with an error.
 */
export interface Unavailable {
  readonly type: "unavailable";
  /** Why the service is not serving, in one or more sentences. No further event is sent if the reason changes later. */
  readonly reason: string;
}

/**
 * The event that a subscriber gets when the service continues with a state that may lack acknowledged commands. This
 * event arrives before `synchronized`. If the subscriber was disconnected at the time of the loss, the event arrives
 * after `reconnected`.
 */
export interface StateLost {
  readonly type: "stateLost";
  /** Why the state was lost. The same text appears in the node's log. */
  readonly reason: string;
}
