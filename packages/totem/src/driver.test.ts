import { setImmediate } from "node:timers/promises";
import { ByteSpan } from "@corosync/codec";
import { waitFor } from "@corosync/lab-process";
import { expect, it, vi } from "vitest";
import { TotemDriver } from "./driver.ts";
import { totemConfig } from "./ring/totem-config.ts";
import { createMemoryNetwork } from "./transport/memory-network.ts";
import { MAGIC, PacketType, TYPE_AT, VERSION } from "./wire/header.ts";
import { encodeMergeDetect } from "./wire/merge-detect.ts";
import { encodeOutOfBand } from "./wire/out-of-band.ts";

const MEMBERS = [{ nodeId: 1, addresses: ["127.0.0.1"] }];
/** The offset of the byte by which a test tells its packets apart. */
const MARK_AT = TYPE_AT + 1;
const KNOWN_FORMAT = 1;
const NEWER_FORMAT = 9;
/** The kind of out-of-band datagram that is accepted from any node (spec totem 2.11). */
const ANNOUNCEMENT = 5;

/** A driver that shows which packets its ring is given. */
async function watched(sleep?: (ms: number) => void) {
  const config = totemConfig(1);
  const log = (): void => undefined;
  const open = createMemoryNetwork().transport;
  const transport = await open({ nodeId: 1, members: MEMBERS, config, log });
  const driver = new TotemDriver(
    {
      nodeId: 1,
      members: MEMBERS,
      config,
      ringIds: { load: () => 0, store: () => undefined },
      log,
      onFatal: (error) => {
        throw error;
      },
      ...(sleep === undefined ? {} : { sleep }),
    },
    transport,
  );
  const passed: string[] = [];
  vi.spyOn(driver.totem, "receive").mockImplementation(({ bytes }) => {
    const kind = bytes[TYPE_AT] === PacketType.orfToken ? "token" : "mcast";
    passed.push(`${kind} ${bytes[MARK_AT]}`);
  });
  return { driver, passed };
}

function packet(type: number, mark: number): ByteSpan {
  const magic = Buffer.alloc(Uint16Array.BYTES_PER_ELEMENT);
  magic.writeUint16LE(MAGIC);
  return new ByteSpan(Uint8Array.of(...magic, VERSION, type, mark));
}

it("logs the address of another node with this node's id, and ignores its packets", async () => {
  const { driver, passed } = await watched();
  const malformed = vi.spyOn(driver.totem, "malformed");
  const ringId = { representative: 1, sequence: 4 };
  const packets = [1, 2].map((systemFrom) => new ByteSpan(encodeMergeDetect({ systemFrom, ringId })));
  for (const one of packets) driver.receive(one, "192.0.2.9");
  expect(passed).toHaveLength(1);
  expect(malformed.mock.calls).toEqual([
    [
      "192.0.2.9",
      "the sender has the same node id as this node (1), or is replaying this node's packets; node ids must be unique",
    ],
  ]);
});

it("logs a lasting stream of malformed packets every ten minutes in the end", async () => {
  const { driver } = await watched();
  const log = vi.spyOn(driver, "log");
  const now = vi.spyOn(performance, "now");
  for (let second = 0; second < 2000; second++) {
    now.mockReturnValue(second * 1000);
    driver.malformed("192.0.2.9", "too short");
  }
  now.mockRestore();
  expect(log).toHaveBeenLastCalledWith("warning", "too short (from 192.0.2.9) (599 more suppressed)");
});

it("drops a message beside the ring that is in a newer format, and says so", async () => {
  const { driver } = await watched();
  const malformed = vi.spyOn(driver.totem, "malformed");
  const payloads: number[][] = [];
  driver.channel.on("announcement", (_nodeId, payload) => payloads.push([...payload]));
  for (const format of [KNOWN_FORMAT, NEWER_FORMAT]) {
    const stamp = Uint8Array.of(format, NEWER_FORMAT);
    // The payload repeats the format, to show which datagram was passed on.
    const datagram = Uint8Array.of(...stamp, ANNOUNCEMENT, format);
    driver.receive(new ByteSpan(encodeOutOfBand(2, datagram)), "192.0.2.9");
  }
  expect(payloads).toEqual([[KNOWN_FORMAT]]);
  expect(malformed.mock.calls).toEqual([
    ["192.0.2.9", expect.stringContaining("has format 9, which is from a newer release")],
  ]);
});

it("passes one token per event loop turn, and other packets immediately", async () => {
  const { driver, passed } = await watched();
  driver.receive(packet(PacketType.mcast, 1), "a");
  driver.receive(packet(PacketType.orfToken, 2), "a");
  const reused = packet(PacketType.orfToken, 3);
  driver.receive(reused, "a");
  reused.bytes[MARK_AT] = 99;
  driver.receive(packet(PacketType.mcast, 4), "a");
  expect(passed).toEqual(["mcast 1", "token 2", "mcast 4"]);
  await setImmediate();
  await setImmediate();
  expect(passed).toEqual(["mcast 1", "token 2", "mcast 4", "token 3"]);
  driver.receive(packet(PacketType.orfToken, 5), "a");
  await setImmediate();
  await setImmediate();
  expect(passed.at(-1)).toBe("token 5");
});

it("keeps a bounded number of tokens waiting", async () => {
  const { driver, passed } = await watched();
  for (let i = 0; i < 100; i++) driver.receive(packet(PacketType.orfToken, i), "a");
  for (let i = 0; i < 40; i++) await setImmediate();
  expect(passed).toHaveLength(9);
});

it("queues tokens in order while earlier sends are pending", async () => {
  const { driver, passed } = await watched();
  let congested = false;
  const asked = vi.spyOn(driver.transport, "congested", "get").mockImplementation(() => congested);
  driver.receive(packet(PacketType.orfToken, 1), "a");
  congested = true;
  for (const mark of [2, 3]) driver.receive(packet(PacketType.orfToken, mark), "a");
  driver.receive(packet(PacketType.mcast, 4), "a");
  await waitFor(() => asked.mock.calls.length >= 5);
  driver.receive(packet(PacketType.orfToken, 5), "a");
  expect(passed).toEqual(["token 1", "mcast 4"]);
  congested = false;
  await waitFor(() => passed.length === 5);
  expect(passed.slice(2)).toEqual(["token 2", "token 3", "token 5"]);
});

it("sleeps once before each visit that could send more, then reads the messages queued meanwhile", async () => {
  const sleep = vi.fn();
  const { driver, passed } = await watched(sleep);
  const couldSendMore = vi.spyOn(driver.totem, "couldSendMore", "get").mockReturnValue(true);
  for (const mark of [1, 2]) {
    driver.receive(packet(PacketType.orfToken, mark), "a");
    expect(sleep).toHaveBeenCalledTimes(mark);
    await setImmediate();
    expect(passed).toHaveLength(mark - 1);
    for (let i = 0; i < 3; i++) await setImmediate();
    expect(passed).toHaveLength(mark);
  }
  couldSendMore.mockReturnValue(false);
  driver.receive(packet(PacketType.orfToken, 3), "a");
  expect(passed).toEqual(["token 1", "token 2", "token 3"]);
  expect(sleep).toHaveBeenCalledTimes(2);
});
