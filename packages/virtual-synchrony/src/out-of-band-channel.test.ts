import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { blobBytesMax, OutOfBandChannel } from "./out-of-band-channel.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Nodes 1 and 2, which list each other, and node 3, which lists both. */
function network(isLost: (datagramNumber: number) => boolean = () => false) {
  let sent = 0;
  const channels = [1, 2, 3].map((nodeId): OutOfBandChannel => {
    return new OutOfBandChannel({
      datagramBytes: 1200,
      now: () => Date.now(),
      setTimer: (ms, task) => {
        const timer = setTimeout(task, ms);
        return () => clearTimeout(timer);
      },
      random: () => 7,
      isPeer: (id) => id !== nodeId && id < 3,
      send: (to, datagram) => {
        if (!isLost(++sent))
          setTimeout(() => channels[to! - 1]!.receive(nodeId, datagram, `host-${nodeId}`), 1);
      },
    });
  });
  const fetch = (nodeId: number) => {
    const done = vi.fn<(blob: Uint8Array | null) => void>();
    channels[nodeId - 1]!.fetch(2, "configuration", done);
    vi.runAllTimers();
    expect(done).toHaveBeenCalledOnce();
    return done.mock.calls[0]![0];
  };
  return { channels, fetch };
}

it.each([0, 1000, 1001, blobBytesMax("configuration")])("fetches %d bytes over a lossy link", (length) => {
  const { channels, fetch } = network((number) => number % 7 === 1);
  const blob = Uint8Array.from({ length }, (_, at) => at % 251);
  channels[1]!.serve("configuration", (done) => done(blob));
  expect(Buffer.compare(fetch(1)!, blob)).toBe(0);
});

it("reads the recorded datagrams of format 1", () => {
  const { channels } = network();
  const [echoes, done] = [vi.fn(), vi.fn()];
  channels[0]!.on("echo", (_nodeId, payload) => echoes([...payload]));
  channels[0]!.fetch(2, "report", done);
  for (const hex of ["012a000000", "0607000000000001006f6b"])
    channels[0]!.receive(2, Buffer.from(hex, "hex"), "");
  expect(echoes).toHaveBeenCalledWith([42, 0, 0, 0]);
  expect(done).toHaveBeenCalledWith(new TextEncoder().encode("ok"));
});

it("sends a service's datagram only to a listed node, and says whether it has", () => {
  const { channels } = network();
  const received = vi.fn();
  for (const [at, channel] of channels.entries())
    channel.on("service", (nodeId, payload) => received(nodeId, at + 1, [...payload]));
  const results = [1, 2, 3].map((nodeId) => channels[0]!.sendToPeer(nodeId, "service", Uint8Array.of(20, 7)));
  vi.runAllTimers();
  expect([results, received.mock.calls]).toEqual([[false, true, false], [[1, 2, [20, 7]]]]);
});

it("takes the code 9 for a service's datagram, and does not limit the rate of that kind", () => {
  const { channels } = network();
  const received = vi.fn();
  channels[0]!.on("service", received);
  for (let count = 0; count < 2000; count++) channels[0]!.receive(2, Buffer.from("091407", "hex"), "");
  expect(received).toHaveBeenCalledTimes(2000);
});

it("gives up a blob that is too long after 5 s", () => {
  const { channels, fetch } = network();
  channels[1]!.serve("configuration", (done) => done(new Uint8Array(blobBytesMax("configuration") + 1)));
  const startMs = Date.now();
  expect(fetch(1)).toBeNull();
  expect(Date.now() - startMs).toBe(5000);
});

it("takes only announcements from a node that is not listed (spec totem 2.11)", () => {
  const { channels, fetch } = network();
  const [handler, make] = [vi.fn(), vi.fn()];
  channels[1]!.serve("configuration", make);
  for (const kind of ["echo", "echoReply", "offer", "decline", "announcement", "service"] as const) {
    channels[1]!.on(kind, (nodeId, payload, address) => handler(kind, nodeId, [...payload], address));
    channels[2]!.send(2, kind, Uint8Array.of(9));
  }
  expect(fetch(3)).toBeNull();
  expect(handler.mock.calls).toEqual([["announcement", 3, [9], "host-3"]]);
  expect(make).not.toHaveBeenCalled();
});
