/** Service id of CPG, and the ids of its messages (spec services-cpg-sam 4 and 5). */
export const CPG_SERVICE_ID = 2;

/** Functions on the ring; the message id is `CPG_SERVICE_ID << 16 | fn`. */
export const RING_FN = {
  procJoin: 0,
  procLeave: 1,
  joinlist: 2,
  mcast: 3,
  downlistOld: 4,
  downlist: 5,
  partialMcast: 6,
} as const;

/** The ids of client requests. */
export const REQUEST_ID = {
  join: 0,
  leave: 1,
  mcast: 2,
  membershipGet: 3,
  localGet: 4,
  iterationInitialize: 5,
  iterationNext: 6,
  iterationFinalize: 7,
  finalize: 8,
  zcAlloc: 9,
  zcFree: 10,
  zcExecute: 11,
  partialMcast: 12,
} as const;

/** The ids of responses, which may differ from the ids of their requests. */
export const RESPONSE_ID = {
  join: 0,
  leave: 1,
  membershipGet: 3,
  localGet: 7,
  iterationInitialize: 9,
  iterationNext: 10,
  iterationFinalize: 11,
  finalize: 12,
  /** The answer to zero-copy requests: not supported (spec services-cpg-sam 5.4). */
  zeroCopy: 14,
  partialSend: 18,
} as const;

/** Events that clients get without asking. */
export const EVENT_ID = {
  confchg: 4,
  deliver: 5,
  totemConfchg: 13,
  partialDeliver: 17,
} as const;

/** Why a process is in a list of joined or left processes. */
export const REASON = {
  undefined: 0,
  join: 1,
  leave: 2,
  nodeDown: 3,
  nodeUp: 4,
  procDown: 5,
} as const;

/** The delivery guarantee that this client requests. All guarantees result in agreed delivery. */
export const GUARANTEE_AGREED = 2;

/** Which part of a message a fragment is. */
export const PARTIAL_TYPE = { first: 1, continued: 2, last: 3 } as const;

/** The contents of an iteration: names, the processes of one group, or all processes. */
export const ITERATION_TYPE = { nameOnly: 1, oneGroup: 2, all: 3 } as const;

/** A join flag that requests the ring's configuration once, after the client's own join. */
export const DELIVER_INITIAL_TOTEM_CONF = 1;

/** The longest unfragmented message, and the longest fragment: 1 MiB - 1024 bytes. */
export const MAX_ATOMIC_MESSAGE_BYTES = 1_047_552;

/**
 * The maximum message length. Fragments that announce more are refused. By default our clients can reassemble four such
 * messages at once, so that a few concurrent senders do not exceed their limit.
 */
export const MAX_MESSAGE_BYTES = 256 * 1024 * 1024;

/** The maximum number of nodes in a cluster. */
export const MAX_NODES = 384;
