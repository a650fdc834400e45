/** Counters of one client connection, for statistics (spec quorum 5.2, `stats.ipcs`). */
export interface ConnectionCounters {
  requests: number;
  responses: number;
  events: number;
  /** Requests that the service does not know. */
  invalidRequests: number;
  /** How often a request was deferred because the ring's send queue was full. */
  putOff: number;
  /** Events that the client may not have received yet. */
  eventsWaiting: number;
  /** Events that the client has received. */
  eventsTaken: number;
  /** The flow-control word, and how often it was set. */
  flowControl: number;
  flowControlCount: number;
}

/** Returns new counters, all zero. */
export function newConnectionCounters(): ConnectionCounters {
  return {
    requests: 0,
    responses: 0,
    events: 0,
    invalidRequests: 0,
    putOff: 0,
    eventsWaiting: 0,
    eventsTaken: 0,
    flowControl: 0,
    flowControlCount: 0,
  };
}
