import { createSocket } from "node:dgram";
import { once } from "node:events";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { udpu } from "../src/index.ts";
import { totemConfig } from "../src/internal.ts";
import { PacketBatch } from "../src/ring/environment.ts";
import { PacketType, TYPE_AT } from "../src/wire/header.ts";
import { encodeOutOfBand } from "../src/wire/out-of-band.ts";
import { envelope, openNodes, SOCKET_KINDS } from "./socket-ring.ts";

/** Opens a bare socket in place of a configured node. `types` lists the types of the packets that it receives. */
async function silentMember(address: string, port: number) {
  const types: number[] = [];
  const socket = createSocket("udp4");
  onTestFinished(() => void socket.close());
  socket.on("message", (bytes) => types.push(bytes[TYPE_AT]!));
  socket.bind(port, address);
  await once(socket, "listening");
  return { socket, types };
}

const count = (types: readonly number[], type: number): number =>
  types.filter((each) => each === type).length;

describe.each(SOCKET_KINDS)("udpu packets with %s sockets", (sockets) => {
  it("go to every configured member, in the ring or not (spec totem 15.4)", async () => {
    const { nodes, port, network } = await openNodes(1, () => null, { configured: 2, sockets });
    const { types } = await silentMember(`${network}.2`, port);
    await waitFor(() => nodes[0]!.totem.state === "operational");
    nodes[0]!.send("heard by all");
    await waitFor(() => count(types, PacketType.mcast) === 1);
    expect(nodes[0]!.totem.members).toEqual([1]);
  });

  it("go to each member once, even after its address was added, removed and added again (spec totem Q1)", async () => {
    const { nodes, members, port, network } = await openNodes(1, () => null, { configured: 2, sockets });
    const { types } = await silentMember(`${network}.2`, port);
    const { driver, totem } = nodes[0]!;
    await waitFor(() => totem.state === "operational");
    for (let i = 0; i < 3; i++) {
      await driver.setMemberList(members.slice(0, 1));
      await driver.setMemberList(members);
    }
    const before = count(types, PacketType.mcast);
    nodes[0]!.send("once");
    nodes[0]!.send("and for all");
    await waitFor(() => count(types, PacketType.mcast) > before);
    // A second copy would have left with the first, ahead of the next merge detect.
    const merges = count(types, PacketType.mergeDetect);
    await waitFor(() => count(types, PacketType.mergeDetect) > merges);
    expect(count(types, PacketType.mcast) - before).toBe(1);
  });

  it("go only to the target of a retransmission that keeps failing (spec totem 10.8)", async () => {
    const { nodes, port, network } = await openNodes(1, () => null, { configured: 3, sockets });
    const target = await silentMember(`${network}.2`, port);
    const other = await silentMember(`${network}.3`, port);
    // Node's own sockets to the peers are opened in the background.
    await waitFor(() => target.types.length > 0 && other.types.length > 0);
    const { transport } = nodes[0]!.driver;
    const batch = new PacketBatch(1);
    batch.bytes = new Uint8Array(100).with(TYPE_AT, PacketType.mcast);
    batch.add(0, 100);
    batch.repairTarget = { nodeIds: [2], fragmentCopies: 2 };
    transport.multicast(batch);
    // The datagrams to one peer arrive in order, so this packet follows any that the other member was sent.
    transport.sendToken(3, new Uint8Array(100).with(TYPE_AT, PacketType.commitToken), 100);
    await waitFor(
      () => target.types.includes(PacketType.mcast) && other.types.includes(PacketType.commitToken),
    );
    expect(other.types).not.toContain(PacketType.mcast);
  });

  it("of the maximum UDP length arrive intact and are validated by their content (spec totem 15.6)", async () => {
    const { nodes, port, network } = await openNodes(1, () => null, { configured: 2, sockets });
    const { socket } = await silentMember(`${network}.2`, port);
    const { totem, logs } = nodes[0]!;
    socket.send(Buffer.alloc(65_507, 7), port, `${network}.1`);
    await waitFor(() => totem.counters.malformed_rx === 1);
    expect(logs.filter((line) => line.includes(`${network}.2`)).join()).toContain("not in Totem's format");
  });
});

describe("packets on udp", () => {
  it("are accepted from any host unless encrypted, and the log warns of that (spec totem Q17)", async () => {
    const { nodes } = await openNodes(1, () => null, { transport: "udp" });
    const warnings = nodes[0]!.logs.filter((line) => line.startsWith("warning"));
    expect(warnings).toEqual([
      "warning Without encryption any host that sends to 239.255.7.1 can disrupt the ring. Use this group and port only for this cluster.",
    ]);
  });

  it("cause no warning when encrypted or on udpu (spec totem Q17)", async () => {
    for (const { transport, sealed } of [
      { transport: "udp", sealed: true },
      { transport: "udpu", sealed: false },
    ] as const) {
      const { nodes } = await openNodes(1, () => (sealed ? envelope(1) : null), { transport });
      expect(nodes[0]!.logs.filter((line) => line.startsWith("warning"))).toEqual([]);
    }
  });
});

it("passes on only the out-of-band datagrams of an unlisted address with hearsAll (spec totem 2.11)", async () => {
  const { nodes, members, port, network } = await openNodes(1, () => null);
  await nodes[0]!.driver.close();
  const input = { nodeId: 1, members, config: totemConfig(1), log: vi.fn() };
  const transport = await udpu({ port, hearsAll: true })(input);
  onTestFinished(() => transport.close());
  const lengths: number[] = [];
  const ignored = {
    refused: vi.fn(),
    multicastSent: vi.fn(),
    suspect: vi.fn(),
    heard: vi.fn(),
    pathChanged: vi.fn(),
  };
  transport.start({ ...ignored, receive: ({ length }) => void lengths.push(length) });
  const { socket } = await silentMember(`${network}.2`, port);
  const datagram = encodeOutOfBand(2, Uint8Array.of(5));
  for (const packet of [new Uint8Array(100), datagram]) socket.send(packet, port, `${network}.1`);
  await waitFor(() => lengths.length > 0);
  expect(lengths).toEqual([datagram.length]);
});

it("follows a change of block_unlisted_ips while it is open (spec totem 15.1)", async () => {
  const { nodes, members, port, network } = await openNodes(1, () => null);
  await nodes[0]!.driver.close();
  const transport = await udpu({ port })({ nodeId: 1, members, config: totemConfig(1), log: vi.fn() });
  onTestFinished(() => transport.close());
  const [receive, unlisted] = [vi.fn(), vi.fn()];
  const ignored = { refused: vi.fn(), multicastSent: vi.fn(), suspect: vi.fn(), heard: vi.fn() };
  transport.start({ ...ignored, pathChanged: vi.fn(), receive, unlisted });
  const { socket } = await silentMember(`${network}.2`, port);
  for (const isBlocking of [false, true]) {
    receive.mockClear();
    unlisted.mockClear();
    transport.setBlockUnlistedIps?.(isBlocking);
    socket.send(new Uint8Array(100), port, `${network}.1`);
    await waitFor(() => expect(unlisted).toHaveBeenCalled());
    expect(receive).toHaveBeenCalledTimes(isBlocking ? 0 : 1);
  }
});

it("follows a change of downcheck while it waits for its address", async () => {
  const members = [{ nodeId: 1, addresses: ["192.0.2.1"] }];
  const config = totemConfig(1, { downcheckMs: 30 });
  const open = udpu({ port: 5405, waitForAddress: true });
  const transport = await open({ nodeId: 1, members, config, log: vi.fn() });
  onTestFinished(() => transport.close());
  const timers = vi.spyOn(globalThis, "setTimeout");
  onTestFinished(() => timers.mockRestore());
  transport.setDowncheckMs?.(77_000);
  await waitFor(() => expect(timers).toHaveBeenCalledWith(expect.any(Function), 77_000));
});
