import type { EventEmitter } from "node:events";

/** What the parts of a ring report to each other. They are built one after another, so each subscribes once it exists. */
export type RingNotices = EventEmitter<{
  /** As `TransportInput.undecryptable`. */
  undecryptable: [address: string];
  /** As `TotemDriverOptions.onFatal`. */
  fatal: [error: Error];
  /** As `TotemDriverOptions.onStalled`. */
  stalled: [];
  /** A call of `JoinedRing.setMemberList` has settled, and the driver has the list that is in force. */
  memberList: [];
}>;
