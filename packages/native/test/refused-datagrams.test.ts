import { beforeEach, expect, it } from "vitest";
import type { PacketSlices } from "../src/datagrams/datagram-socket.ts";
import { LinuxDatagramSocket } from "../src/datagrams/linux-datagram-socket.ts";
import { FakeKernel, type SentDatagram } from "./fake-kernel.ts";

const EPERM = 1;
const EIO = 5;
const EAGAIN = 11;
const EINVAL = 22;

let kernel: FakeKernel;
let socket: LinuxDatagramSocket;
let segmentationFailed: string[];

beforeEach(() => {
  kernel = new FakeKernel();
  segmentationFailed = [];
  socket = new LinuxDatagramSocket(kernel, {
    address: "192.0.2.1",
    port: 5405,
    bufferBytes: 1,
    received: () => undefined,
    failed: () => undefined,
    segmentationFailed: (reason) => segmentationFailed.push(reason),
  });
  socket.setDestinations(["192.0.2.2", "192.0.2.3"], 5405);
});

function packets(...texts: string[]): PacketSlices {
  const bytes = Buffer.from(texts.join(""));
  const lengths = texts.map(({ length }) => length);
  const offsets = lengths.map((_, i) => lengths.slice(0, i).reduce((sum, length) => sum + length, 0));
  return { bytes, offsets, lengths, count: texts.length };
}

const line = ({ to, text }: SentDatagram) => `${to} ${text}`;
const sent = () => kernel.sent.splice(0).map(line);

it("packets of equal length are sent as one datagram, of which the last may be shorter", () => {
  socket.multicast(packets("aa", "bb", "c", "dd", "eee"));
  expect(kernel.sent.map(({ segmentBytes }) => segmentBytes)).toEqual([2, 0, 0, 2, 0, 0]);
  expect(sent()).toEqual(["2 aabbc", "2 dd", "2 eee", "3 aabbc", "3 dd", "3 eee"]);
});

it("one destination gets all fragments of a message before the next gets any", () => {
  socket.multicast(packets(...Array<string>(48).fill("x".repeat(1472))));
  const datagrams = kernel.sent.map(({ to, text }) => `${to} ${text.length / 1472}`);
  expect(datagrams).toEqual(["2 44", "2 4", "3 44", "3 4"]);
});

it("queued packets keep that order, and none is sent twice", () => {
  let room = 1;
  kernel.judge = () => (room-- > 0 ? 0 : EAGAIN);
  socket.multicast(packets("aa", "b", "cc", "dd"));
  room = 9;
  kernel.ready();
  expect(sent()).toEqual(["2 aab", "2 cc", "2 dd", "3 aa", "3 b", "3 cc", "3 dd"]);
});

it("packets are queued in order while the kernel's buffer is full", () => {
  let room = 1;
  kernel.judge = () => (room-- > 0 ? 0 : EAGAIN);
  socket.multicast(packets("aa", "bb"));
  expect(sent()).toEqual(["2 aabb"]);
  expect(socket.congested).toBe(true);
  socket.multicast(packets("cc"));
  expect(socket.send(0, Buffer.from("token"))).toBeNull();
  expect(kernel.wantsWritable).toBe(true);

  room = 3;
  kernel.ready();
  expect(sent()).toEqual(["3 aa", "3 bb", "2 cc"]);
  expect(kernel.wantsWritable).toBe(true);
  room = 9;
  kernel.ready();
  expect(sent()).toEqual(["3 cc", "2 token"]);
  expect([socket.congested, kernel.wantsWritable]).toEqual([false, false]);
});

it("an interface without segmentation gets single packets, and is reported once", () => {
  kernel.judge = ({ segmentBytes }) => (segmentBytes > 0 ? EIO : 0);
  socket.multicast(packets("aa", "bb"));
  expect(sent()).toEqual(["2 aa", "2 bb", "3 aa", "3 bb"]);
  expect(segmentationFailed).toEqual(["EIO: sendmmsg answered 5"]);
  kernel.judge = ({ segmentBytes }) => {
    expect(segmentBytes).toBe(0);
    return 0;
  };
  socket.multicast(packets("cc", "dd"));
  expect(sent()).toEqual(["2 cc", "2 dd", "3 cc", "3 dd"]);
  expect(segmentationFailed).toHaveLength(1);
});

it("an interface that is down does not disable segmentation", () => {
  kernel.judge = () => EIO;
  socket.multicast(packets("aa", "bb"));
  expect(socket.send(1, Buffer.from("x"))).toMatchObject({ code: "EIO" });
  kernel.judge = () => 0;
  socket.multicast(packets("cc", "dd"));
  expect(sent()).toEqual(["2 ccdd", "3 ccdd"]);
  expect(segmentationFailed).toEqual([]);
});

it("a failing destination does not affect the others", () => {
  for (const errno of [EPERM, EINVAL]) {
    kernel.judge = ({ to }) => (to === 2 ? errno : 0);
    socket.multicast(packets("aa", "bb"));
    expect(sent()).toEqual(["3 aabb"]);
  }
  expect(segmentationFailed).toEqual([]);
});

it("nothing is sent after close", () => {
  kernel.judge = () => EAGAIN;
  socket.multicast(packets("aa"));
  socket.close();
  kernel.judge = () => 0;
  socket.multicast(packets("bb"));
  expect([sent(), kernel.closed, socket.congested]).toEqual([[], true, false]);
});
