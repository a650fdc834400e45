import { authkeyFromBytes, createEnvelope } from "@corosync/crypto";
import { fillSystemRandom } from "@corosync/crypto/internal";
import { expect, it } from "vitest";
import { PacketReader } from "./packet-reader.ts";
import { TrafficRecord } from "./traffic-record.ts";

const key = authkeyFromBytes(new Uint8Array(128).fill(7), "key");
const otherKey = authkeyFromBytes(new Uint8Array(128).fill(8), "key");
/** A ping of knet: version 1, type, host id 3. */
const PING = Uint8Array.of(1, 0x81, 0, 3, ...new Uint8Array(22));
const PONG = Uint8Array.of(1, 0x82, 0, 3, ...new Uint8Array(22));
/** The header of a mcast of Corosync 2, whose first byte is also the version of knet. */
const COROSYNC_2 = Uint8Array.of(1, 2, 0x22, 0xff, 3, 0, 0, 0);

function sealed(
  plain: Uint8Array,
  hash: "sha1" | "sha256",
  by = key,
  format: "knet" | "corosync2" = "knet",
): Uint8Array {
  const envelope = createEnvelope({
    cipher: "aes256",
    hash,
    key: by,
    fillRandom: fillSystemRandom,
    format,
  })!;
  const out = new Uint8Array(300);
  return out.slice(0, envelope.seal(plain, 0, plain.length, out, 0));
}

/** UDP over IPv4 from 192.0.2.`from` to 192.0.2.`to`. */
function datagram(from: number, to: number, port: number, payload: Uint8Array): Uint8Array {
  const udp = [
    0x15,
    0x1d,
    port >> 8,
    port & 255,
    (payload.length + 8) >> 8,
    (payload.length + 8) & 255,
    0,
    0,
  ];
  const ip = [0x45, 0, 0, 0, 0, 0, 0, 0, 64, 17, 0, 0, 192, 0, 2, from, 192, 0, 2, to];
  return Uint8Array.of(...ip, ...udp, ...payload);
}

function record(packets: readonly Uint8Array[], forOtherHost: readonly number[] = []) {
  const reader = new PacketReader({ cipher: "aes256", hash: "sha256", key });
  const traffic = new TrafficRecord((payload, sender) => reader.read(payload, sender), [5405], ["192.0.2.3"]);
  for (const [at, bytes] of packets.entries()) {
    const isForOtherHost = forOtherHost.includes(at);
    traffic.add({ outgoing: false, isForOtherHost, interfaceIndex: 7, bytes });
  }
  return traffic.summary(1000).peers;
}

it("counts the pings and pongs that this node's key decrypts", () => {
  const packets = [PING, PING, PONG].map((plain) => datagram(3, 1, 5405, sealed(plain, "sha256")));
  expect(record(packets)["192.0.2.3"]).toMatchObject({
    received: { total: 3, pings: 2, pongs: 1, ports: [5405], nodeIds: [3] },
    sent: { total: 0 },
  });
});

it.each([
  ["another hash", sealed(PING, "sha1"), "knet", "aes256/sha1"],
  ["no encryption", PING, "knet", "none"],
  ["another key", sealed(PING, "sha256", otherKey), "unknown", "unreadable"],
  ["udpu", Uint8Array.of(0x70, 0xc0, 3, 2, 0, 3, 0, 0, 0, 0, 0, 0, 0, 0), "totem", "none"],
  ["Corosync 2", sealed(COROSYNC_2, "sha256", key, "corosync2"), "corosync2", "as-configured"],
  ["Corosync 2 without encryption", Uint8Array.of(0xfe, 0xfe, 0, 0, ...COROSYNC_2), "corosync2", "none"],
  ["another key on udpu", sealed(PING, "sha256", otherKey, "corosync2"), "unknown", "unreadable"],
])("recognizes %s", (_title, payload, protocol, how) => {
  const peers = record([datagram(3, 1, 5405, payload)]);
  expect(peers["192.0.2.3"]?.received.kinds).toEqual([{ protocol, crypto: how }]);
});

it("takes packets as being for another host only if all are, since a bridge shows each twice", () => {
  const twice = [PING, PING].map((plain) => datagram(3, 1, 5405, plain));
  const seen = [[0, 1], [0]].map((forOtherHost) => record(twice, forOtherHost)["192.0.2.3"]?.isForOtherHost);
  expect(seen).toEqual([true, false]);
});

it("records the interface on which a node's ARP packets arrive", () => {
  const arp = (from: number) => Uint8Array.of(0, 1, 8, 0, 6, 4, 0, 1, 2, 0, 0, 0, 0, from, 192, 0, 2, from);
  const peers = record([arp(3), arp(9), arp(3).subarray(0, 16)]);
  expect(Object.keys(peers)).toEqual(["192.0.2.3"]);
  expect(peers["192.0.2.3"]).toMatchObject({ arpInterfaces: [7], received: { total: 0 } });
});

it("records closed ports and ignores unrelated traffic", () => {
  const refusal = Uint8Array.of(
    ...[0x45, 0, 0, 0, 0, 0, 0, 0, 64, 1, 0, 0, 192, 0, 2, 3, 192, 0, 2, 1],
    ...[3, 3, 0, 0, 0, 0, 0, 0],
    ...datagram(1, 3, 5405, PING),
  );
  expect(record([refusal])["192.0.2.3"]).toMatchObject({ closedPorts: [5405], received: { total: 0 } });
  const strange = [
    datagram(9, 1, 53, PING),
    datagram(3, 1, 53, Uint8Array.of(1, 2, 3)),
    Uint8Array.of(0x45, 1),
  ];
  expect(record(strange)).toEqual({});
});

it.each([
  ["192.0.2.3", "4500001f0000000040110000c0000203c0000201", "151d151d000b8d36616263"],
  [
    "2001:db8::3",
    "60000000000b114020010db800000000000000000000000320010db8000000000000000000000001",
    "151d151d000bb5c5616263",
  ],
])("counts the packets from %s whose UDP checksum is wrong", (sender, ipHeader, udp) => {
  const wrongChecksums = (hex: string) =>
    record([Uint8Array.from(Buffer.from(ipHeader + hex, "hex"))])[sender]?.wrongChecksums;
  expect(wrongChecksums(udp)).toBe(0);
  // Ethernet pads a short frame.
  expect(wrongChecksums(`${udp}ffee`)).toBe(0);
  expect(wrongChecksums(udp.replace(/63$/, "64"))).toBe(1);
});

it("does not count an omitted UDP checksum as wrong", () => {
  expect(record([datagram(3, 1, 5405, PING)])["192.0.2.3"]?.wrongChecksums).toBe(0);
});
