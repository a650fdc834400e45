import { createSocket } from "node:dgram";
import { once } from "node:events";
import { skipWithoutIpv6, waitFor } from "@corosync/lab-process";
import { afterEach, describe, expect, it } from "vitest";
import type { DatagramSocket, PacketSlices } from "../src/datagrams/datagram-socket.ts";
import { loadNative } from "../src/index.ts";

const native = await loadNative();
const open = native?.openDatagramSocket ?? null;
const cleanups: (() => void)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

interface Received {
  readonly from: string;
  readonly bytes: Buffer;
}

/** Asks the system for a free port on an address. */
async function freePort(address: string): Promise<number> {
  const socket = createSocket(address.includes(":") ? "udp6" : "udp4");
  socket.bind(0, address);
  await once(socket, "listening");
  const { port } = socket.address();
  await new Promise<void>((resolve) => socket.close(resolve));
  return port;
}

function member(address: string, port: number, take?: (received: Received) => void) {
  const received: Received[] = [];
  const segmentationFailed: string[] = [];
  const failed: string[] = [];
  const socket = open!({
    address,
    port,
    bufferBytes: 4 * 1024 * 1024,
    received: (bytes, offset, length, from) => {
      const packet = { from, bytes: Buffer.from(bytes.subarray(offset, offset + length)) };
      received.push(packet);
      take?.(packet);
    },
    failed: (reason) => failed.push(reason),
    segmentationFailed: (reason) => segmentationFailed.push(reason),
  });
  cleanups.push(() => socket.close());
  return { socket, received, segmentationFailed, failed };
}

/** Packets of these lengths in slots of 66,000 bytes, each filled with its number. */
function packets(...lengths: number[]): PacketSlices {
  const bytes = new Uint8Array(lengths.length * 66_000);
  const offsets = lengths.map((_, i) => i * 66_000);
  lengths.forEach((length, i) => {
    bytes.fill(i + 1, offsets[i], offsets[i]! + length);
  });
  return { bytes, offsets, lengths, count: lengths.length };
}

const shape = ({ bytes }: Received) => `${bytes.length} x ${bytes[0]}`;

describe.runIf(open !== null)("a datagram socket", () => {
  it.runIf(process.getuid?.() === 0)(
    "keeps a burst that is longer than the system's limit for buffers",
    async () => {
      const port = await freePort("127.8.3.1");
      const [sender, receiver] = ["127.8.3.1", "127.8.3.2"].map((address) => member(address, port));
      sender!.socket.setDestinations(["127.8.3.2"], port);
      // Nobody reads before this turn is over.
      for (let i = 0; i < 40; i++) sender!.socket.multicast(packets(...Array<number>(25).fill(1400)));
      await waitFor(() => receiver!.received.length === 1000);
    },
  );

  // One call reads at most 32 datagrams, and a segmented datagram counts as one.
  it.each([
    { what: "a segmented datagram in one turn", maySegment: true, turnCount: 1 },
    { what: "packets that must not be segmented as single datagrams", maySegment: false, turnCount: 2 },
  ])("receives $what", async ({ maySegment, turnCount }) => {
    const port = await freePort("127.8.5.1");
    const { socket } = member("127.8.5.1", port);
    let turn = 0;
    const turns: number[] = [];
    const { received } = member("127.8.5.2", port, () => {
      turns.push(turn);
      setImmediate(() => turn++);
    });
    socket.setDestinations(["127.8.5.2"], port);
    const lengths = [...Array<number>(45).fill(1400), 9];
    socket.multicast({ ...packets(...lengths), maySegment });
    await waitFor(() => received.length === lengths.length);
    expect(received.map(shape)).toEqual(lengths.map((length, i) => `${length} x ${i + 1}`));
    expect(new Set(turns).size).toBe(turnCount);
  });

  it("sends to a subset of the destinations", async () => {
    const addresses = ["127.8.2.1", "127.8.2.2", "127.8.2.3", "127.8.2.4"];
    const port = await freePort(addresses[0]!);
    const [sender, ...receivers] = addresses.map((address) => member(address, port));
    sender!.socket.setDestinations(addresses.slice(1), port);
    sender!.socket.multicast(packets(900, 900, 100), 1, 1);
    sender!.socket.multicast(packets(50), 0, 2);
    const counts = () => receivers.map(({ received }) => received.length);
    await waitFor(() => counts().join() === "1,4,0");
    sender!.socket.multicast(packets(60));
    await waitFor(() => counts().join() === "2,5,1");
  });

  for (const [family, addresses] of Object.entries({
    IPv4: ["127.8.1.1", "127.8.1.2", "127.8.1.3"],
    IPv6: ["::1", "::1", "::1"],
  })) {
    it(`sends runs of packets to all destinations, ${family}`, async ({ skip }) => {
      if (family === "IPv6") skipWithoutIpv6(skip);
      const port = await freePort(addresses[0]!);
      const [sender, ...receivers] = addresses.map((address, i) =>
        // With IPv6, all destinations share one address, and one socket receives everything.
        family === "IPv6" && i > 0 ? null : member(address, port),
      );
      const heard = family === "IPv6" ? [sender!] : receivers.map((receiver) => receiver!);
      sender!.socket.setDestinations(addresses.slice(1), port);
      const lengths = [1400, 1400, 1400, 700, 1400, 1500, 10, 65_000, 1, 1];
      sender!.socket.multicast(packets(...lengths));
      const expected = lengths.map((length, i) => `${length} x ${i + 1}`);
      const copies = family === "IPv6" ? 2 : 1;
      await waitFor(() => heard.every(({ received }) => received.length === lengths.length * copies));
      for (const { received } of heard) {
        expect(received.map(shape).sort()).toEqual(Array(copies).fill(expected).flat().sort());
        expect(new Set(received.map(({ from }) => from))).toEqual(new Set([addresses[0]]));
      }
      expect(sender!.segmentationFailed).toEqual([]);
    });
  }

  it("keeps the order of single packets and batches", async () => {
    const port = await freePort("127.8.2.1");
    const { received } = member("127.8.2.2", port);
    const { socket } = member("127.8.2.1", port);
    socket.setDestinations(["127.8.2.2"], port);
    for (let i = 0; i < 20; i++) {
      socket.multicast(packets(1000, 1000, 300));
      expect(socket.send(0, Uint8Array.of(9, 9))).toBeNull();
    }
    await waitFor(() => received.length === 80);
    expect(received.map(shape)).toEqual(Array(20).fill(["1000 x 1", "1000 x 2", "300 x 3", "2 x 9"]).flat());
  });

  it("returns send errors, and throws errors from opening", async () => {
    const port = await freePort("127.8.3.1");
    const { socket } = member("127.8.3.1", port);
    const message = `bind EADDRINUSE 127.8.3.1:${port}`;
    const error = { code: "EADDRINUSE", address: "127.8.3.1", port, message };
    expect(() => member("127.8.3.1", port)).toThrow(expect.objectContaining(error));
    expect(() => member("192.0.2.77", port)).toThrow(expect.objectContaining({ code: "EADDRNOTAVAIL" }));
    expect(() => member("localhost", port)).toThrow("localhost is not a numeric address");
    socket.setDestinations(["127.8.3.2"], port);
    expect(socket.send(0, new Uint8Array(65_600))).toMatchObject({ code: "EMSGSIZE" });
  });

  it("runs microtasks after a packet, and receives nothing after close", async () => {
    const port = await freePort("127.8.4.1");
    let socket: DatagramSocket | null = null;
    const settled = new Promise<void>((resolve) => {
      ({ socket } = member("127.8.4.1", port, () => {
        resolve();
        socket!.close();
      }));
    });
    const { socket: sender } = member("127.8.4.2", port);
    sender.setDestinations(["127.8.4.1"], port);
    sender.multicast(packets(10, 10, 10));
    await settled;
    expect(socket!.congested).toBe(false);
    expect(socket!.send(0, new Uint8Array(1))).toBeNull();
  });
});
