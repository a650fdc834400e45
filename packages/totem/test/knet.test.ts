// @module-tag slow
import { ByteSpan } from "@corosync/codec";
import { Authkey, createEnvelope, type PacketEnvelope } from "@corosync/crypto";
import { ChangingEnvelope, fillSystemRandom } from "@corosync/crypto/internal";
import { waitFor } from "@corosync/lab-process";
import { loadNative } from "@corosync/native";
import { assert, describe, expect, it, onTestFinished, vi } from "vitest";
import { knet } from "../src/index.ts";
import { openTotem, TotemDriver, totemConfig } from "../src/internal.ts";
import { PacketBatch } from "../src/ring/environment.ts";
import type { KnetTransport } from "../src/transport/knet.ts";
import { HEADER_BYTES, NO_NODE, PacketType, TARGET_NODE_ID_AT, TYPE_AT } from "../src/wire/header.ts";
import { freePort } from "./socket-ring.ts";

const openDatagramSocket = (await loadNative())?.openDatagramSocket ?? null;

interface Node {
  readonly driver: TotemDriver;
  readonly messages: string[];
  readonly rings: string[];
  readonly logs: string[];
  send(text: string): boolean;
}

/** An envelope whose key consists of one byte value. */
function envelopeOf(keyByte: number): PacketEnvelope {
  const key = new Authkey(new Uint8Array(256).fill(keyByte));
  const created = createEnvelope({
    cipher: "aes256",
    hash: "sha256",
    format: "knet",
    key,
    fillRandom: fillSystemRandom,
  });
  assert(created !== null, "only a suite without cipher and hash has no envelope");
  return created;
}

interface NodesOptions {
  readonly count: number;
  readonly links: number;
  readonly envelope?: (nodeId: number) => PacketEnvelope;
  readonly pingIntervalMs?: number;
}

/** A ring on encrypted links on loopback. */
async function openNodes({
  count,
  links,
  envelope = () => envelopeOf(7),
  pingIntervalMs = 250,
}: NodesOptions): Promise<Node[]> {
  const network = `127.${20 + (process.pid % 200)}.`;
  const firstSubnet = Math.floor(Math.random() * 120) * 2;
  const address = (link: number, node: number) => `${network}${firstSubnet + link}.${node}`;
  const ports = await Promise.all(Array.from({ length: links }, (_, link) => freePort(address(link, 1))));
  const members = Array.from({ length: count }, (_, i) => ({
    nodeId: i + 1,
    addresses: ports.map((_, link) => address(link, i + 1)),
  }));
  const nodes: Node[] = [];
  for (const { nodeId } of members) {
    const messages: string[] = [];
    const rings: string[] = [];
    const logs: string[] = [];
    const driver = await openTotem({
      transport: knet({
        links: ports.map((port) => ({ port, pingIntervalMs, pongTimeoutMs: 500 })),
        envelope: envelope(nodeId),
        openDatagramSocket: nodeId % 2 === 0 ? openDatagramSocket : null,
      }),
      config: totemConfig(count, { tokenTimeoutMs: 1000, netMtuBytes: 65_536 }),
      nodeId,
      members,
      ringIds: { load: () => 0, store: () => undefined },
      log: (_level, text) => logs.push(text),
      onFatal: ({ message }) => logs.push(message),
    });
    onTestFinished(() => driver.close());
    const { groups } = driver.totem;
    const group = groups.join("a", {
      deliver: (_, message) => messages.push(Buffer.from(message.copy()).toString()),
      configurationChanged: (change) => {
        if (change.kind !== "regular") return;
        rings.push(change.members.join());
        setImmediate(() => groups.acknowledgeTransition());
      },
    });
    driver.start();
    nodes.push({
      driver,
      messages,
      rings,
      logs,
      send: (text) => group.multicast(new ByteSpan(Buffer.from(text))),
    });
  }
  return nodes;
}

describe("a ring over knet", () => {
  it("delivers short and long messages in one order", async () => {
    const nodes = await openNodes({ count: 3, links: 2 });
    await waitFor(() => nodes.every(({ rings }) => rings.at(-1) === "1,2,3"));
    for (let i = 0; i < 60; i++) {
      const repeats = 1 + ((i * 997) % 20_000);
      for (const node of nodes) node.send(`${i}`.repeat(repeats));
    }
    await waitFor(() => nodes.every(({ messages }) => messages.length === 180));
    expect(nodes[1]!.messages).toEqual(nodes[0]!.messages);
    expect(nodes[2]!.messages).toEqual(nodes[0]!.messages);
  });

  it("addresses a token to its receiver, but a mcast to all, because it may be retransmitted", async () => {
    const [node] = await openNodes({ count: 1, links: 1 });
    const transport = node!.driver.transport as KnetTransport;
    const send = vi.spyOn(transport.knet, "send");
    const targetOf = (type: number) => {
      transport.sendToken(2, new Uint8Array(HEADER_BYTES).with(TYPE_AT, type), HEADER_BYTES);
      const [, packet] = send.mock.lastCall!;
      return new ByteSpan(packet).u32(TARGET_NODE_ID_AT);
    };
    expect(targetOf(PacketType.orfToken)).toBe(2);
    expect(targetOf(PacketType.mcast)).toBe(NO_NODE);
  });

  it("sends a retransmission that keeps failing only to its targets, with the extra copies", async () => {
    const [node] = await openNodes({ count: 1, links: 1 });
    const transport = node!.driver.transport as KnetTransport;
    const send = vi.spyOn(transport.knet, "send");
    const multicast = vi.spyOn(transport.knet, "multicast");
    const batch = new PacketBatch(1);
    batch.bytes = Uint8Array.of(1, 2, 3, 4);
    batch.add(1, 2);
    batch.repairTarget = { nodeIds: [2, 4], fragmentCopies: 3 };
    transport.multicast(batch);
    expect(send.mock.calls).toEqual([2, 4].map((id) => [id, Uint8Array.of(2, 3), 3]));
    expect(multicast).not.toHaveBeenCalled();
  });

  it("suspects the key, not the port, when a link is one-way during a change of key", async () => {
    const changing = new ChangingEnvelope(envelopeOf(7));
    changing.accept(envelopeOf(8));
    const [node] = await openNodes({
      count: 2,
      links: 1,
      envelope: (nodeId) => (nodeId === 1 ? changing : envelopeOf(8)),
      pingIntervalMs: 50,
    });
    const warning = () => node!.logs.find((line) => line.includes("does not receive our packets"));
    await waitFor(() => warning() !== undefined);
    expect(warning()).toMatch(/packets\. A change of key .* and reload\.$/);
  });

  it("does not advise opening a port while this node is overloaded", async () => {
    // Node 2 hears node 1, but answers with a key that node 1 lacks.
    const [unheard, other] = [envelopeOf(8), envelopeOf(7)];
    unheard.seal = other.seal.bind(other);
    const overloaded = vi.spyOn(TotemDriver.prototype, "isOverloaded").mockReturnValue(true);
    onTestFinished(() => overloaded.mockRestore());
    const [, node] = await openNodes({
      count: 2,
      links: 1,
      envelope: (nodeId) => (nodeId === 1 ? envelopeOf(8) : unheard),
      pingIntervalMs: 50,
    });
    const warning = () => node!.logs.find((line) => line.includes("does not receive our packets"));
    await waitFor(() => warning() !== undefined);
    expect(warning()).toMatch(/packets\. This node is short of processor time/);
  });

  it("stays together when a link dies, and reports it", async () => {
    const nodes = await openNodes({ count: 2, links: 2 });
    await waitFor(() => nodes.every(({ rings }) => rings.at(-1) === "1,2"));
    const rings = nodes.map((node) => node.rings.length);
    const transport = nodes[0]!.driver.transport as KnetTransport;
    transport.knet.blockLinks([0]);
    const connected = () => transport.links(2).map((link) => link.connected);
    await waitFor(() => expect(connected()).toEqual([false, true]));
    nodes[0]!.send("still here");
    await waitFor(() => nodes[1]!.messages.length === 1);
    transport.knet.blockLinks([]);
    await waitFor(() => expect(connected()).toEqual([true, true]));
    expect(nodes.map((node) => node.rings.length)).toEqual(rings);
    expect(transport.links(2)[1]).toMatchObject({
      enabled: true,
      destination: expect.stringMatching(/\.2$/),
    });
  });
});
