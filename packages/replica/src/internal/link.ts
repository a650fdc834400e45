// For the node's thread of an embedded node. Any release may change these.
export { VOTERS } from "../protocol/messages.ts";
export { allVotes, isMajorityOfNodes, type Voters } from "../protocol/voters.ts";
export { StoreLink } from "../store/store-link.ts";
export type { MemberState } from "../store/store-messages.ts";
export type { CommandHead } from "../store/store-state.ts";
