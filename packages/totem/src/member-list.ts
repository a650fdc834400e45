import { isIP, isIPv6, SocketAddress } from "node:net";
import type { ByteSpan } from "@corosync/codec";
import type { Member } from "./transport/transport.ts";
import { checkHeader, NODE_ID_AT, PacketType } from "./wire/header.ts";
import { LEAVE_NODE_ID, PROCESSOR_COUNT_MAX } from "./wire/join.ts";
import { isStabilityProbe } from "./wire/stability-probe.ts";

const NODE_ID_MAX = 0xffff_ffff;

/**
 * Returns the members with their addresses in the kernel's notation, for comparison with those of received packets.
 * @throws RangeError when there are too many members, an id is out of range or occurs twice, or this node is not among
 *   them
 */
export function memberList(nodeId: number, members: readonly Member[]): readonly Member[] {
  if (members.length > PROCESSOR_COUNT_MAX) {
    throw new RangeError(
      `members: a ring supports at most ${PROCESSOR_COUNT_MAX} nodes, but ${members.length} are listed`,
    );
  }
  const ids = new Set(members.map((member) => member.nodeId));
  if (ids.size !== members.length) throw new RangeError("members: node ids must be unique");
  for (const id of ids) {
    if (!Number.isInteger(id) || id < 1 || id > NODE_ID_MAX) {
      throw new RangeError(`members: node id must be an integer between 1 and ${NODE_ID_MAX}, but is ${id}`);
    }
  }
  if (!ids.has(nodeId)) throw new RangeError(`nodeId: ${nodeId} is not in the member list`);
  return members.map((member) => ({
    ...member,
    addresses: member.addresses.map((address) => address && canonical(address)),
  }));
}

/**
 * Refuses two members with the same address and port, because only one of them can receive there. Strings that are not
 * IP addresses, as in a memory network, are not compared.
 * @throws RangeError naming the two nodes
 */
export function requireDistinctAddresses(members: readonly Member[]): void {
  const nodeIds = new Map<string, number>();
  for (const { nodeId, addresses, port } of members) {
    for (const text of addresses) {
      if (text === null || !isIP(text)) continue;
      const address = port === undefined ? canonical(text) : `${canonical(text)} and the port ${port}`;
      const other = nodeIds.get(address);
      if (other !== undefined) {
        throw new RangeError(`members: nodes ${other} and ${nodeId} both have the address ${address}`);
      }
      nodeIds.set(address, nodeId);
    }
  }
}

/**
 * Adds the sender of a join or a stability probe to the members, for clusters without a node list. Both always come from
 * their sender's own address. As in Corosync 2, any node whose packets the envelope accepts can become a member.
 * @param self the id of this node, which is among the members
 * @param packet the received packet, after decryption
 * @returns the new member list, or null when it is unchanged
 */
export function withSender(
  members: readonly Member[],
  self: number,
  packet: ByteSpan,
  from: string,
): readonly Member[] | null {
  const { view, offset, length } = packet;
  const type = checkHeader(view, offset, length);
  // A node on probation gets no join before it has answered the probes, and it can answer only a member.
  const isProbe = type === PacketType.holdCancel && isStabilityProbe(packet);
  if (type !== PacketType.join && !isProbe) return null;
  const nodeId = view.getUint32(offset + NODE_ID_AT, true);
  if (nodeId === self || nodeId === LEAVE_NODE_ID) return null;
  if (members.some((member) => member.nodeId === nodeId && member.addresses[0] === from)) return null;
  const others = members.filter((member) => member.nodeId !== nodeId && member.addresses[0] !== from);
  if (others.length >= PROCESSOR_COUNT_MAX) return null;
  // Another node at this node's own address is a fault that the ring reports.
  const wouldReplaceSelf = !others.some((member) => member.nodeId === self);
  if (wouldReplaceSelf) return null;
  return [...others, { nodeId, addresses: [from] }];
}

/** Returns the standard spelling of an address, so that IPv6 addresses can be compared as strings. */
function canonical(address: string): string {
  if (!isIPv6(address)) return address;
  const [bare = address, zone] = address.split("%");
  const spelt = new SocketAddress({ address: bare, family: "ipv6" }).address;
  return zone === undefined ? spelt : `${spelt}%${zone}`;
}
