// For the node's thread of an embedded node. Any release may change these.
export { StoreLink } from "../store/store-link.ts";
export type { MemberState } from "../store/store-messages.ts";
export type { CommandHead } from "../store/store-state.ts";
