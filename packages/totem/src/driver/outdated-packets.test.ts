import { ByteSpan } from "@corosync/codec";
import { describe, expect, it, vi } from "vitest";
import type { Totem } from "../totem.ts";
import type { Transport } from "../transport/transport.ts";
import { encodeMergeDetect } from "../wire/merge-detect.ts";
import { OutdatedPackets } from "./outdated-packets.ts";

const packetOf = (systemFrom: number, sequence = 4) =>
  new ByteSpan(encodeMergeDetect({ systemFrom, ringId: { representative: 1, sequence } }));

function inRing8(transport: Partial<Transport> = { isProven: (id) => id !== 3 }) {
  const totem = { state: "operational", members: [1, 2, 3], ringId: { representative: 1, sequence: 8 } };
  return { totem, outdated: new OutdatedPackets(totem as unknown as Totem, transport as Transport) };
}

describe("a packet (spec replay 2)", () => {
  it.each([
    ["of a member's earlier ring is outdated", packetOf(2), true],
    ["of this ring is not", packetOf(2, 8), false],
    ["of a member whose restart would go unnoticed is not", packetOf(3), false],
    ["of another node is not", packetOf(4), false],
  ])("%s", (_, packet, expected) => {
    expect(inRing8().outdated.includes(packet)).toBe(expected);
  });

  it("is not outdated without replay protection", () => {
    expect(inRing8({}).outdated.includes(packetOf(2))).toBe(false);
  });

  it("is not outdated while a ring forms", () => {
    const { totem, outdated } = inRing8();
    totem.state = "gather";
    expect(outdated.includes(packetOf(2))).toBe(false);
  });

  it("of a restarted member counts until the next ring is installed", () => {
    const { outdated } = inRing8();
    outdated.restarted(2);
    outdated.packetHandled();
    expect(outdated.includes(packetOf(2))).toBe(false);
    outdated.committed();
    outdated.packetHandled();
    expect(outdated.includes(packetOf(2))).toBe(true);
  });
});

it("the transport learns of a commit, and then of the installation (spec replay 2)", () => {
  const transport = { dropOvertaken: vi.fn(), doubtOthers: vi.fn() };
  const { totem, outdated } = inRing8(transport);
  totem.state = "commit";
  outdated.committed();
  outdated.packetHandled();
  expect(transport.dropOvertaken).toHaveBeenCalledOnce();
  expect(transport.doubtOthers).not.toHaveBeenCalled();
  totem.state = "operational";
  outdated.packetHandled();
  expect(transport.doubtOthers).toHaveBeenCalledWith([1, 2, 3]);
});
