import {
  CHECKED_LATER,
  checkArgument,
  checkNestedOptions,
  expecting,
  NUMBER,
  type OptionSchemas,
  type Schema,
} from "@corosync/support";
import type { Member } from "../transport/transport.ts";

export const MEMBERS: Schema = expecting(
  "a list of { nodeId, addresses }",
  (value) => Array.isArray(value) && value.every(isMember),
);
export const NODE_IDS: Schema = expecting(
  "a list of node ids",
  (value) => Array.isArray(value) && value.every(Number.isInteger),
);
export const TRANSPORT: Schema = expecting(
  "a transport, such as udpu({ port: 5405 })",
  (value) => typeof value === "function",
);
export const LOGGER: Schema = expecting(
  "a pino logger",
  (value) => typeof Object(value).child === "function",
);

const MEMBER: OptionSchemas<Member> = {
  nodeId: NUMBER,
  addresses: CHECKED_LATER,
  port: CHECKED_LATER,
  names: expecting("a list of host names", Array.isArray),
};

/** @throws TypeError unless the value is a list of members without unknown fields */
export function checkMembers(members: readonly Member[]): void {
  checkArgument("members", members, MEMBERS);
  for (const [index, member] of members.entries()) checkNestedOptions(`members[${index}]`, member, MEMBER);
}

function isMember(value: unknown): boolean {
  const { nodeId, addresses } = Object(value);
  const isAddress = (address: unknown) => address === null || typeof address === "string";
  return typeof nodeId === "number" && Array.isArray(addresses) && addresses.every(isAddress);
}
