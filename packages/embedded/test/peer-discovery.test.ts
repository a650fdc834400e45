import type { Member } from "@corosync/totem";
import { expect, it, onTestFinished, vi } from "vitest";
import { PeerDiscovery } from "../src/peer-discovery.ts";
import { parsePeer } from "../src/peer-list.ts";
import { Problems } from "../src/problems.ts";

it("answers a new instance whose name does not resolve, also if another has announced it first", () => {
  const self = parsePeer("10.0.0.1", "self");
  const discovery = new PeerDiscovery(self, self.host, new Problems(vi.fn()));
  const members = discovery.initialMembers([self.name]);
  const setMemberList = vi.fn(async (_members: readonly Member[]) => undefined);
  const channel = { on: vi.fn(), send: vi.fn(), payloadBytes: 1200 };
  discovery.start({ ring: { members, totem: { members: [self.nodeId] }, channel }, setMemberList });
  onTestFinished(() => discovery.stop());

  const names = ["web-2:5405", "web-3:5405"];
  for (const [at, from] of names.entries()) {
    const announcement = Buffer.from(JSON.stringify({ from, isInCluster: false, names }));
    channel.on.mock.lastCall![1](0, announcement, `10.0.0.${at + 2}`);
  }
  const addresses = setMemberList.mock.lastCall![0].map((member) => member.addresses[0]);
  expect(addresses.sort()).toEqual(["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
});
