import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { Authkey, createEnvelope, type PacketEnvelope } from "@corosync/crypto";
import { CIPHER_NAMES, fillSystemRandom, HASH_NAMES } from "@corosync/crypto/internal";
import { waitFor } from "@corosync/lab-process";
import { assert, expect, it, onTestFinished } from "vitest";
import { LONG_TIMEOUTS, type Node, openNodes } from "./socket-ring.ts";

/** The number of bits to flip, one in each copy: the first, the last, and some in between. */
const FLIPPED_BITS = 9;
const ciphers = CIPHER_NAMES.filter((cipher) => cipher !== "none");
const hashes = HASH_NAMES.filter((hash) => hash !== "none");
const pairs = ciphers.flatMap((cipher) => hashes.map((hash) => ({ cipher, hash })));

function sealedBy({ cipher, hash }: (typeof pairs)[number]): PacketEnvelope {
  const key = new Authkey(new Uint8Array(128).fill(7));
  const created = createEnvelope({ cipher, hash, key, fillRandom: fillSystemRandom });
  assert(created !== null, "only a suite without cipher and hash has no envelope");
  return created;
}

/** Returns a copy with one bit flipped. */
function altered(packet: Buffer, bit: number): Buffer {
  const copy = Buffer.from(packet);
  const byteAt = Math.floor(bit / 8);
  const mask = 1 << (bit % 8);
  copy[byteAt]! ^= mask;
  return copy;
}

/** Opens a bare socket at a member's address, which receives the packets sent to all members. */
async function listener(address: string, port: number): Promise<Socket> {
  const socket = createSocket("udp4");
  onTestFinished(() => void socket.close());
  socket.bind(port, address);
  await once(socket, "listening");
  return socket;
}

it("supports twenty pairs of cipher and hash", () => {
  expect(pairs).toHaveLength(20);
});

it.each(pairs)(
  "$cipher with $hash: forms a ring, and refuses a packet with one bit flipped",
  { tags: "slow" },
  async (pair) => {
    const { nodes, port, network } = await openNodes(2, () => sealedBy(pair), {
      configured: 3,
      settings: () => LONG_TIMEOUTS,
    });
    const [one, two] = nodes as [Node, Node];
    await waitFor(() => nodes.every(({ totem }) => totem.members.length === 2));
    one.send("before");
    await waitFor(() => nodes.every(({ messages }) => messages.length === 1));

    const socket = await listener(`${network}.3`, port);
    const [packet] = (await once(socket, "message")) as [Buffer];
    const refusedBefore = two.totem.counters.malformed_rx;
    // The unaltered packet is accepted, whichever member it comes from.
    socket.send(packet, port, `${network}.2`);
    const lastBit = packet.length * 8 - 1;
    for (let n = 0; n < FLIPPED_BITS; n++) {
      const bit = Math.floor((n * lastBit) / (FLIPPED_BITS - 1));
      socket.send(altered(packet, bit), port, `${network}.2`);
    }
    await waitFor(() => two.totem.counters.malformed_rx >= refusedBefore + FLIPPED_BITS);
    // This message arrives on the same socket, so once it is delivered all altered packets have been counted.
    one.send("after");
    await waitFor(() => nodes.every(({ messages }) => messages.length === 2));
    expect(two.totem.counters.malformed_rx).toBe(refusedBefore + FLIPPED_BITS);
    expect(two.logs.find((line) => line.includes(`${network}.3`))).toBeDefined();
    for (const { totem, messages } of nodes) {
      expect(totem.members).toEqual([1, 2]);
      expect(messages).toEqual(["before", "after"]);
    }
  },
);
