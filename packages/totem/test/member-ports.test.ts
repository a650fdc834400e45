import { waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { knet, type Member, type OpenTransport, udp, udpu } from "../src/index.ts";
import { totemConfig } from "../src/internal.ts";
import { HEADER_BYTES, NODE_ID_AT } from "../src/wire/header.ts";
import { freePort, MULTICAST_GROUP, openDatagramSocket, SOCKET_KINDS } from "./socket-ring.ts";

const ADDRESS = `127.${20 + (process.pid % 200)}.251.1`;
/** Host 10 in the same network. */
const OTHER_ADDRESS = `${ADDRESS}0`;

async function openEnd(open: OpenTransport, nodeId: number, members: readonly Member[]) {
  const transport = await open({ nodeId, members, config: totemConfig(members.length), log: () => {} });
  onTestFinished(() => transport.close());
  const senders: number[] = [];
  const suspect = vi.fn();
  const unlisted = vi.fn();
  transport.start({
    receive: (packet) => senders.push(packet.u32(NODE_ID_AT)),
    refused: () => {},
    multicastSent: () => {},
    suspect,
    heard: () => {},
    pathChanged: () => {},
    unlisted,
  });
  const packet = new Uint8Array(HEADER_BYTES);
  packet[NODE_ID_AT] = nodeId;
  return {
    transport,
    senders,
    suspect,
    unlisted,
    multicast: () => transport.multicastControl(packet),
    send: (to: number) => transport.sendToken(to, packet, packet.length),
  };
}

describe.each(SOCKET_KINDS)("udpu with %s sockets and three members on one address", (kind) => {
  async function openEnds() {
    const ports = new Set<number>();
    while (ports.size < 3) ports.add(await freePort(ADDRESS));
    const [port, ...others] = ports;
    const members: Member[] = [
      { nodeId: 1, addresses: [ADDRESS] },
      ...others.map((own, i) => ({ nodeId: i + 2, addresses: [ADDRESS], port: own })),
    ];
    const open = udpu({ port: port!, openDatagramSocket: kind === "native" ? openDatagramSocket : null });
    const end = (nodeId: number) => openEnd(open, nodeId, members);
    return { members, one: await end(1), two: await end(2), three: await end(3) };
  }

  it("sends to the port of each member", async () => {
    const { one, two, three } = await openEnds();
    one.send(3);
    two.multicast();
    await waitFor(() => three.senders.length === 2 && one.senders.length === 1);
    expect(one.senders).toEqual([2]);
    expect(two.senders).toEqual([]);
    expect(three.senders.sort()).toEqual([1, 2]);
  });

  it("suspects only the member whose port is closed", async () => {
    const { one, three } = await openEnds();
    await three.transport.close();
    await waitFor(() => {
      one.multicast();
      return one.suspect.mock.calls.length > 0;
    });
    for (const call of one.suspect.mock.calls) expect(call).toEqual([3, "refused"]);
  });

  it("does not hear a blocked member, but hears the other", async () => {
    const { one, two, three } = await openEnds();
    one.transport.block([2]);
    two.send(1);
    three.send(1);
    await waitFor(() => one.senders.length > 0);
    expect(one.senders).toEqual([3]);
  });

  it("does not hear a removed member, but hears the other", async () => {
    const { members, one, two, three } = await openEnds();
    await one.transport.setMemberList([members[0]!, members[2]!]);
    two.send(1);
    three.send(1);
    await waitFor(() => one.senders.length > 0);
    expect(one.senders).toEqual([3]);
  });

  it("treats a member without an address as absent until it has one", async () => {
    const { members, one, two, three } = await openEnds();
    await one.transport.setMemberList(members.with(1, { ...members[1]!, addresses: [null] }));
    expect(one.send(2)).toBe(true);
    expect(one.send(4)).toBe(false);
    one.multicast();
    await waitFor(() => three.senders.length > 0);
    expect(two.senders).toEqual([]);
    await one.transport.setMemberList(members);
    one.send(2);
    await waitFor(() => two.senders.length > 0);
  });
});

it.each([
  { name: "udpu", transportOn: (port: number) => udpu({ port }) },
  { name: "knet", transportOn: (port: number) => knet({ links: [{ port, pingIntervalMs: 50 }] }) },
])(
  "$name opens with a member that has no address yet, and reports its packets",
  { tags: "slow" },
  async ({ transportOn }) => {
    const port = await freePort(ADDRESS);
    const open = transportOn(port);
    const members = [ADDRESS, OTHER_ADDRESS].map((address, i) => ({ nodeId: i + 1, addresses: [address] }));
    const one = await openEnd(open, 1, [members[0]!, { nodeId: 2, addresses: [null] }]);
    const two = await openEnd(open, 2, members);
    expect(one.send(2)).toBe(true);
    await waitFor(() => {
      const isSent = two.send(1);
      return isSent && one.unlisted.mock.calls.length > 0;
    });
    expect(one.unlisted.mock.calls[0]).toEqual([OTHER_ADDRESS]);
    expect(one.senders).toEqual([]);
    await one.transport.setMemberList(members);
    await waitFor(() => {
      const isSent = one.send(2);
      return isSent && two.senders.length > 0;
    });
  },
);

it.each([
  { name: "knet", open: knet({ links: [{ port: 5405 }] }) },
  { name: "udp", open: udp({ port: 5405, group: MULTICAST_GROUP }) },
])("$name refuses a member with a port of its own", async ({ name, open }) => {
  await expect(openEnd(open, 1, [{ nodeId: 1, addresses: [ADDRESS], port: 7000 }])).rejects.toThrow(
    `node 1 has a port of its own, which ${name} does not support`,
  );
});
