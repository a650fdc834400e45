import { ByteSpan } from "@corosync/codec";
import { describe, expect, it } from "vitest";
import { withSender } from "./member-list.ts";
import type { Member } from "./transport/transport.ts";
import { HEADER_BYTES, NOT_MCAST, PacketType, writeHeader } from "./wire/header.ts";
import { LEAVE_NODE_ID, PROCESSOR_COUNT_MAX } from "./wire/join.ts";
import { encodeStabilityProbe } from "./wire/stability-probe.ts";

const SELF = { nodeId: 1, addresses: ["192.0.2.1"] };
/** Bytes around the header, so that a reader that ignores the offset of a span fails. */
const PADDING_BYTES = 2;

function packet(nodeId: number, type: number = PacketType.join): ByteSpan {
  const bytes = new Uint8Array(PADDING_BYTES + HEADER_BYTES + PADDING_BYTES);
  const span = new ByteSpan(bytes, PADDING_BYTES);
  writeHeader(span.view, span.offset, type, NOT_MCAST, nodeId);
  return span;
}

describe("member discovery from a packet's sender", () => {
  const heard = (members: readonly Member[], sender: ByteSpan, from: string) =>
    withSender(members, 1, sender, from);

  it("adds an unknown node that sends a join", () => {
    const two = { nodeId: 2, addresses: ["192.0.2.2"] };
    expect(heard([SELF], packet(2), "192.0.2.2")).toEqual([SELF, two]);
    expect(heard([SELF, two], packet(2), "192.0.2.2")).toBeNull();
  });

  it("updates the id and the address of a known node", () => {
    const unnamed = { nodeId: 0xffff0000, addresses: ["192.0.2.2"] };
    const named = heard([SELF, unnamed], packet(20), "192.0.2.2");
    expect(named).toEqual([SELF, { nodeId: 20, addresses: ["192.0.2.2"] }]);
    expect(heard(named ?? [], packet(20), "192.0.2.9")).toEqual([
      SELF,
      { nodeId: 20, addresses: ["192.0.2.9"] },
    ]);
  });

  it("ignores other packets, this node's own, and those from its address", () => {
    // A retransmitted message carries the id of its original sender.
    expect(heard([SELF], packet(2, PacketType.mcast), "192.0.2.2")).toBeNull();
    expect(heard([SELF], packet(1), "192.0.2.2")).toBeNull();
    expect(heard([SELF], packet(LEAVE_NODE_ID), "192.0.2.2")).toBeNull();
    expect(heard([SELF], packet(2), "192.0.2.1")).toBeNull();
    expect(heard([SELF], new ByteSpan(new Uint8Array(3)), "192.0.2.2")).toBeNull();
  });

  it("never exceeds the maximum ring size", () => {
    let members: readonly Member[] = [SELF];
    for (let nodeId = 2; nodeId < 500; nodeId++) {
      const address = `10.0.${Math.floor(nodeId / 256)}.${nodeId % 256}`;
      members = heard(members, packet(nodeId), address) ?? members;
    }
    expect(members).toHaveLength(PROCESSOR_COUNT_MAX);
  });
});

it("learns the sender of a stability probe, so that a restarted node can pass its probation", () => {
  const self = { nodeId: 1, addresses: ["10.0.0.1"] };
  const probe = encodeStabilityProbe({ sender: 20, isAnswer: false, sentMs: 0, opinions: new Map() });
  expect(withSender([self], 1, new ByteSpan(probe), "10.0.0.2")).toEqual([
    self,
    { nodeId: 20, addresses: ["10.0.0.2"] },
  ]);
});
