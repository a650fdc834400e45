import { Authkey, createEnvelope } from "@corosync/crypto";
import { fillSystemRandom } from "@corosync/crypto/internal";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import {
  createMemoryNetwork,
  createRing,
  type JoinedRing,
  type OpenTransport,
  type SettingChanges,
  type TotemSettings,
  udp,
  udpu,
} from "../src/index.ts";
import { totemConfig } from "../src/ring/totem-config.ts";
import { Totem } from "../src/totem.ts";
import { PROCESSOR_COUNT_MAX } from "../src/wire/join.ts";
import { freePort, LONG_TIMEOUTS, loopbackNetwork, SHORT_TIMEOUTS } from "./socket-ring.ts";

const member = (nodeId: number, network = "10.0.0") => ({ nodeId, addresses: [`${network}.${nodeId}`] });

async function open(
  nodeId: number,
  listed: readonly number[],
  transport: OpenTransport,
  { network = "10.0.0", settings = LONG_TIMEOUTS } = {},
): Promise<JoinedRing> {
  const members = listed.map((id) => member(id, network));
  const ring = await createRing({ nodeId, members, transport, settings });
  onTestFinished(() => ring.close());
  return ring;
}

/** Collects the messages that a ring delivers, in order. */
function texts(ring: JoinedRing): string[] {
  const seen: string[] = [];
  ring.on("message", ({ data }) => seen.push(Buffer.from(data).toString()));
  return seen;
}

const text = (value: string): Uint8Array => Buffer.from(value);

describe("live changes to a ring from createRing", () => {
  it("adds and removes nodes", { tags: "slow" }, async () => {
    const { transport } = createMemoryNetwork();
    const two = await Promise.all(
      [1, 2].map((id) => open(id, [1, 2], transport, { settings: SHORT_TIMEOUTS })),
    );
    await waitFor(() => two.every((ring) => ring.members.length === 2));
    const third = await open(3, [1, 2, 3], transport, { settings: SHORT_TIMEOUTS });
    expect(third.members).toEqual([3]);
    const list = [1, 2, 3].map((id) => member(id));
    await Promise.all(two.map((ring) => ring.setMemberList(list)));
    const all = [...two, third];
    await waitFor(() => all.every((ring) => ring.members.length === 3));
    const seen = all.map(texts);
    await third.multicast(text("hello"));
    await waitFor(() => seen.every((lines) => lines.includes("hello")));
    await Promise.all(two.map((ring) => ring.setMemberList(list.slice(0, 2))));
    await waitFor(() => two.every((ring) => ring.members.length === 2));
    await waitFor(() => third.members.length === 1);
  });

  it("accepts new settings from within a listener", async () => {
    const { transport } = createMemoryNetwork();
    const ring = await open(1, [1], transport);
    const seen = texts(ring);
    ring.on("message", () =>
      ring.reconfigure({ ...LONG_TIMEOUTS, windowSizePackets: 10, maxMessagesPackets: 1 }),
    );
    for (let i = 0; i < 50; i++) await ring.multicast(text(`${i}`.padEnd(1000)));
    await waitFor(() => seen.length === 50);
  });

  it("is unaffected by changes to the wall clock", async () => {
    const { transport } = createMemoryNetwork();
    const rings = await Promise.all([1, 2].map((id) => open(id, [1, 2], transport)));
    await waitFor(() => rings.every((ring) => ring.members.length === 2));
    const seen = rings.map(texts);
    const { sequence } = rings[0]!.ringId;
    vi.useFakeTimers({ toFake: ["Date"] });
    try {
      for (const year of [1980, 2080, 2026]) {
        vi.setSystemTime(new Date(year, 1));
        await rings[0]!.multicast(text(`${year}`));
        await waitFor(() => seen.every((lines) => lines.at(-1) === `${year}`));
      }
    } finally {
      vi.useRealTimers();
    }
    expect(rings[0]!.ringId.sequence).toBe(sequence);
  });

  it("rejects invalid changes and stays unchanged", async () => {
    const { transport } = createMemoryNetwork();
    const ring = await open(1, [1], transport);
    expect(() => ring.reconfigure({ tokenTimeoutMs: 29 })).toThrow(
      "settings: tokenTimeoutMs must be an integer between 30 and 4294967295, but is 29",
    );
    expect(() => ring.reconfigure({ tokn: 1 } as TotemSettings)).toThrow('settings: unknown setting "tokn"');
    await expect(ring.setMemberList([member(2)])).rejects.toThrow("nodeId: 1 is not in the member list");
    const twice = [member(1), { nodeId: 2, addresses: ["10.0.0.1"] }];
    await expect(ring.setMemberList(twice)).rejects.toThrow("nodes 1 and 2 both have the address 10.0.0.1");
    const many = Array.from({ length: PROCESSOR_COUNT_MAX + 1 }, (_, i) => ({
      nodeId: i + 1,
      addresses: [`10.1.${Math.floor(i / 256)}.${i % 256}`],
    }));
    await expect(ring.setMemberList(many)).rejects.toThrow(
      "a ring supports at most 384 nodes, but 385 are listed",
    );
    const seen = texts(ring);
    await ring.multicast(text("still here"));
    await waitFor(() => seen.length === 1);
  });

  it.each([[[3]], [[3, 4]]])("keeps its member list if the transport refuses the nodes %j", async (ids) => {
    const network = loopbackNetwork();
    const transport = udpu({ port: await freePort(`${network}.1`) });
    const one = await open(1, [1, 2], transport, { network });
    const refuse = (nodeId: number) =>
      expect(one.setMemberList([member(1, network), { nodeId, addresses: ["::1"] }])).rejects.toThrow(
        `node ${nodeId}`,
      );
    await Promise.all(ids.map(refuse));
    await open(2, [1, 2], transport, { network });
    await waitFor(() => one.members.length === 2);
  });

  it("keeps a valid list that follows a refused one at once", async () => {
    const network = loopbackNetwork();
    const transport = udpu({ port: await freePort(`${network}.1`) });
    const one = await open(1, [1], transport, { network });
    const refused = one.setMemberList([member(1, network), { nodeId: 2, addresses: ["::1"] }]);
    const accepted = one.setMemberList([member(1, network), member(2, network)]);
    await expect(refused).rejects.toThrow(RangeError);
    await accepted;
    await open(2, [1, 2], transport, { network });
    await waitFor(() => one.members.length === 2);
  });

  it("rejects changes after it has left", async () => {
    const { transport } = createMemoryNetwork();
    const ring = await open(1, [1], transport);
    await ring.leave();
    await expect(ring.setMemberList([member(1)])).rejects.toThrow("CS_ERR_BAD_HANDLE");
    expect(() => ring.reconfigure(LONG_TIMEOUTS)).toThrow("CS_ERR_BAD_HANDLE");
  });
});

describe("reconfigure", () => {
  /** Opens node 1 alone. `applied` resolves with the configuration that its protocol got last. */
  async function openWith(
    settings: TotemSettings,
    listed = [1],
    transport = createMemoryNetwork().transport,
  ) {
    const spy = vi.spyOn(Totem.prototype, "reconfigure");
    onTestFinished(() => spy.mockRestore());
    const ring = await open(1, listed, transport, { settings });
    return { ring, applied: () => Promise.resolve().then(() => spy.mock.lastCall?.[0]) };
  }

  it("changes only the given settings, and the defaults that derive from them", async () => {
    const { ring, applied } = await openWith({ failureTimeoutMs: 800 });
    ring.reconfigure({ windowScale: 10 });
    ring.reconfigure({ tokenTimeoutMs: 1000 });
    const expected = {
      failureTimeoutMs: 800,
      windowSizePackets: 500,
      tokenTimeoutMs: 1000,
      consensusMs: 1200,
    };
    expect(await applied()).toMatchObject(expected);
    await ring.setMemberList([1, 2, 3].map((id) => member(id)));
    expect(await applied()).toMatchObject(expected);
  });

  it("returns a setting to its default for undefined", async () => {
    const { ring, applied } = await openWith({ failureTimeoutMs: 5000, windowScale: 10, joinMs: 60 });
    ring.reconfigure({ failureTimeoutMs: undefined, windowScale: undefined });
    const expected = { failureTimeoutMs: 0, tokenTimeoutMs: 3000, windowScale: 3, joinMs: 60 };
    expect(await applied()).toMatchObject(expected);
    await ring.setMemberList([1, 2, 3].map((id) => member(id)));
    expect(await applied()).toMatchObject({ ...expected, tokenTimeoutMs: 3650 });
  });

  it("keeps nothing of a refused call, or of later changes to the caller's object", async () => {
    const settings = { joinMs: 60 };
    const { ring, applied } = await openWith(settings);
    settings.joinMs = 70;
    expect(() => ring.reconfigure({ quarantineMs: 0, consensusMs: 55 })).toThrow("at least joinMs (60)");
    expect(() => ring.reconfigure({ tokn: undefined } as SettingChanges)).toThrow('unknown setting "tokn"');
    ring.reconfigure({});
    expect(await applied()).toMatchObject({ joinMs: 60, quarantineMs: 5000, consensusMs: 3600 });
  });

  it("gives the default timeouts of a new member list even if the transport fails", async () => {
    const failing: OpenTransport = async (input) =>
      Object.assign(await createMemoryNetwork().transport(input), {
        setMemberList: () => Promise.reject(new Error("no socket")),
      });
    const { ring, applied } = await openWith({}, [1], failing);
    const members = [1, 2, 3, 4].map((id) => member(id));
    await expect(ring.setMemberList(members)).rejects.toThrow("no socket");
    expect(await applied()).toMatchObject({ tokenTimeoutMs: totemConfig(members.length).tokenTimeoutMs });
  });

  it("keeps its timeouts if the transport refuses the list as invalid", async () => {
    const refusing: OpenTransport = async (input) =>
      Object.assign(await createMemoryNetwork().transport(input), {
        setMemberList: () => Promise.reject(new RangeError("this node has moved")),
      });
    const { ring, applied } = await openWith({}, [1], refusing);
    await expect(ring.setMemberList([1, 2, 3, 4].map((id) => member(id)))).rejects.toThrow("has moved");
    expect(await applied()).toBeUndefined();
  });

  it("keeps the member list if the settings do not suit the new one", async () => {
    const { ring } = await openWith({ tokenRetransmitMs: 3200 }, [1, 2, 3]);
    await expect(ring.setMemberList([member(1)])).rejects.toThrow("less than tokenTimeoutMs (3000)");
    await expect(ring.waitForMembers(4)).rejects.toThrow("between 1 and 3");
  });
});

describe("the transports of createRing", () => {
  const key = new Authkey(new Uint8Array(128).fill(7));
  const envelope = createEnvelope({ cipher: "aes256", hash: "sha256", key, fillRandom: fillSystemRandom });
  const group = "239.255.7.2";

  it.each([
    { name: "udpu", transport: (port: number) => udpu({ port }) },
    { name: "udpu, encrypted", transport: (port: number) => udpu({ port, envelope }) },
    { name: "udp", transport: (port: number) => udp({ port, group }) },
    { name: "udp with broadcast", transport: (port: number) => udp({ port, group: "broadcast" }) },
    { name: "udp, encrypted", transport: (port: number) => udp({ port, group, ttl: 0, envelope }) },
  ])("carry messages of all lengths, $name", { tags: "slow" }, async ({ transport }) => {
    const network = loopbackNetwork();
    const port = await freePort(`${network}.1`);
    const rings = await Promise.all([1, 2].map((id) => open(id, [1, 2], transport(port), { network })));
    await waitFor(() => rings.every((ring) => ring.members.length === 2));
    const seen = rings.map(texts);
    // From a few bytes to just under 1 MiB.
    for (let i = 0; i < 6; i++) {
      const length = 1 + i * 209_714;
      const messageOf = ({ nodeId }: JoinedRing) => text(`${nodeId}:${i}`.padEnd(length));
      await Promise.all(rings.map((ring) => ring.multicast(messageOf(ring))));
    }
    await waitFor(() => seen.every((lines) => lines.length === 12));
    expect(seen[1]).toEqual(seen[0]);
    expect(Math.max(...seen[0]!.map((line) => line.length))).toBe(1_048_571);
  });

  it.each([
    {
      name: "a name",
      transport: () => udpu({ port: 5405 }),
      addresses: ["localhost"],
      complaint: 'address "localhost" of this node is not a numeric IP address',
    },
    {
      name: "one address for two nodes",
      transport: () => udpu({ port: 5405 }),
      addresses: ["127.0.0.1", "127.0.0.1"],
      complaint: "nodes 1 and 2 both have the address 127.0.0.1",
    },
    {
      name: "one address in two spellings",
      transport: () => udpu({ port: 5405 }),
      addresses: ["::1", "0:0:0:0:0:0:0:1"],
      complaint: "nodes 1 and 2 both have the address ::1",
    },
    {
      name: "two families",
      transport: () => udpu({ port: 5405 }),
      addresses: ["127.0.0.1", "::1"],
      complaint: 'address "::1" of node 2 is not an IPv4',
    },
    {
      name: "a group of another family",
      transport: () => udp({ port: 5405, group: "ff15::1" }),
      addresses: ["127.0.0.1"],
      complaint: "different address families",
    },
    {
      name: "broadcast with IPv6",
      transport: () => udp({ port: 5405, group: "broadcast" }),
      addresses: ["::1"],
      complaint: "different address families",
    },
  ] as const)("refuse $name", async ({ transport, addresses, complaint }) => {
    const members = addresses.map((address, i) => ({ nodeId: i + 1, addresses: [address] }));
    const opening = createRing({ nodeId: 1, members, transport: transport() });
    await expect(opening).rejects.toThrow(RangeError);
    await expect(opening).rejects.toThrow(complaint);
  });

  it.each([
    {
      name: "port 0",
      transport: () => udpu({ port: 0 }),
      complaint: "port must be an integer between 1 and 65535, but is 0",
    },
    {
      name: "port 1, which has no port below it",
      transport: () => udp({ port: 1, group }),
      complaint: "port must be an integer between 2 and 65535, but is 1",
    },
    {
      name: "a ttl of 256",
      transport: () => udp({ port: 5405, group, ttl: 256 }),
      complaint: "ttl must be an integer between 0 and 255, but is 256",
    },
    {
      name: "a unicast address as the group",
      transport: () => udp({ port: 5405, group: "192.0.2.1" }),
      complaint: "neither a multicast address",
    },
  ])("refuse $name", ({ transport, complaint }) => {
    expect(transport).toThrow(RangeError);
    expect(transport).toThrow(complaint);
  });
});

describe("the settings of createRing", () => {
  it.each<{ settings: TotemSettings; complaint: string }>([
    {
      settings: { tokenTimeoutMs: 100 },
      complaint: "settings: tokenRetransmitMs must be an integer between 30 and 4294967295, but is 23",
    },
    {
      settings: { tokenTimeoutMs: Number.NaN },
      complaint: "settings: tokenTimeoutMs must be an integer between 30 and 4294967295, but is NaN",
    },
    {
      settings: { netMtuBytes: 575 },
      complaint: "settings: netMtuBytes must be an integer between 576 and 65500, but is 575",
    },
    {
      settings: { sequenceBase: -1 },
      complaint: "settings: sequenceBase must be an integer between 0 and 4294967295, but is -1",
    },
    {
      settings: { windowSizePackets: 0 },
      complaint: "settings: windowSizePackets must be an integer between 1 and 16384, but is 0",
    },
    {
      settings: { joinMs: 400, consensusMs: 300 },
      complaint: "settings: consensusMs must be at least joinMs (400), but is 300",
    },
    {
      settings: { tokenTimeoutMs: 300, tokenRetransmitMs: 300 },
      complaint: "settings: tokenRetransmitMs must be less than tokenTimeoutMs (300), but is 300",
    },
    { settings: { tokenTimeout: 5 } as TotemSettings, complaint: 'settings: unknown setting "tokenTimeout"' },
    {
      settings: { toString: 5 } as unknown as TotemSettings,
      complaint: 'settings: unknown setting "toString"',
    },
    {
      settings: { blockUnlistedIps: 1 } as unknown as TotemSettings,
      complaint: "settings: blockUnlistedIps must be true or false, but is 1",
    },
  ])("refuse $settings", async ({ settings, complaint }) => {
    const { transport } = createMemoryNetwork();
    const opening = createRing({ nodeId: 1, members: [member(1)], transport, settings });
    await expect(opening).rejects.toThrow(complaint);
  });
});
