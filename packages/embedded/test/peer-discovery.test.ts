import { setImmediate as nextTurn } from "node:timers/promises";
import type { Member } from "@corosync/totem";
import { expect, it, vi } from "vitest";
import { PeerDiscovery } from "../src/peer-discovery.ts";
import { parsePeer } from "../src/peer-list.ts";
import { writeJson } from "../src/peer-messages.ts";
import { Problems } from "../src/problems.ts";

const UNKNOWN_NODE_ID = 0;
const SELF = "web-1:5405";
const TWO = "web-2:5405";
const THREE = "web-3:5405";
const idOf = (name: string) => parsePeer(name, "peers").nodeId;

interface Announcement {
  readonly from: string;
  readonly address: string;
  /** Where the packet comes from. The default is `address`. */
  readonly source?: string;
  /** The addresses of other instances, by name. */
  readonly knows?: Readonly<Record<string, string>>;
}

/** Returns a function that passes an announcement to this node, and returns the addresses that it then has. */
function discover(inRing: readonly string[] = [SELF]) {
  const loop = { now: () => 0, schedule: vi.fn(), setTimer: () => vi.fn(), random: () => 0 };
  const platform = { loop, lookup: async () => [] };
  const discovery = new PeerDiscovery(parsePeer(SELF, "self"), "10.0.0.1", new Problems(vi.fn()), platform);
  const channel = { on: vi.fn(), send: vi.fn(), payloadBytes: 1200 };
  const members = discovery.initialMembers(new Map([[SELF, null]]));
  const ring = { members, totem: { members: inRing.map(idOf) }, channel };
  discovery.start({
    ring,
    setMemberList: async (next: readonly Member[]) => Object.assign(ring, { members: next }),
  });
  return ({ from, address, source = address, knows = {} }: Announcement) => {
    const peers = Object.entries(knows);
    const [_event, receive] = channel.on.mock.lastCall ?? expect.unreachable("the discovery does not listen");
    receive(UNKNOWN_NODE_ID, writeJson({ from, address, isInCluster: false, peers }), source);
    const addressOf = (name: string) =>
      ring.members.find(({ nodeId }) => nodeId === idOf(name))?.addresses[0];
    return { two: addressOf(TWO), three: addressOf(THREE) };
  };
}

it("takes the addresses that are announced, and prefers what an instance says of itself", () => {
  const hear = discover();
  expect(hear({ from: TWO, address: "10.0.0.2", knows: { [THREE]: "10.0.0.3" } })).toEqual({
    two: "10.0.0.2",
    three: "10.0.0.3",
  });
  expect(hear({ from: THREE, address: "10.0.0.13", knows: { [TWO]: "10.0.0.12" } })).toEqual({
    two: "10.0.0.2",
    three: "10.0.0.13",
  });
});

it("takes no address from a packet that comes from elsewhere", () => {
  const hear = discover();
  expect(hear({ from: TWO, address: "10.0.0.2", source: "10.0.0.99" }).two).toBeNull();
});

it("takes no new address for a member of its ring", () => {
  const hear = discover([SELF, TWO]);
  expect(hear({ from: TWO, address: "10.0.0.12" }).two).toBeNull();
});

it("counts its wait for the others from when its own name resolves", async () => {
  const timers: (() => void)[] = [];
  const state = { nowMs: 0, answers: ["10.0.0.99"] };
  const setTimer = (_ms: number, task: () => void) => {
    timers.push(task);
    return vi.fn();
  };
  const loop = { now: () => state.nowMs, schedule: vi.fn(), setTimer, random: () => 0 };
  const platform = { loop, lookup: async () => state.answers };
  const discovery = new PeerDiscovery(parsePeer(SELF, "self"), "10.0.0.1", new Problems(vi.fn()), platform);
  const channel = { on: vi.fn(), send: vi.fn(), payloadBytes: 1200 };
  discovery.start({
    ring: { members: [], totem: { members: [] }, channel },
    setMemberList: async () => undefined,
  });
  const hasWaitedAt = async (nowMs: number) => {
    state.nowMs = nowMs;
    for (const task of timers.splice(0)) task();
    await nextTurn();
    return discovery.hasWaited;
  };
  expect(await hasWaitedAt(20_000)).toBe(false);
  state.answers = ["10.0.0.1"];
  expect(await hasWaitedAt(30_000)).toBe(false);
  expect(await hasWaitedAt(36_000)).toBe(false);
  expect(await hasWaitedAt(37_000)).toBe(true);
});
