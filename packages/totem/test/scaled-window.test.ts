import { waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import {
  createMemoryNetwork,
  createRing,
  knet,
  type OpenTransport,
  type TotemSettings,
} from "../src/index.ts";
import { VirtualNetwork, type VirtualNode } from "../src/testing/virtual-network.ts";
import { readToken } from "./protocol/scripted-packets.ts";
import { ringIn } from "./protocol/scripted-ring.ts";
import { freePort, LONG_TIMEOUTS, loopbackNetwork } from "./socket-ring.ts";

const SCALED = { windowScale: 3 };
const GROWING = { ...SCALED, maxWindowScale: 24 };

describe("a visit with a scaled window (spec totem 10.9)", () => {
  const lagging = (packets: number) => ({ seq: packets, aru: 0, aruAddr: 3 });
  const requesting = { ...lagging(1), requests: [1] };

  it.each([
    { title: "counts three packets as one", token: {}, packets: 100, fcc: 34 },
    { title: "takes three packets for each that the token counts", token: { fcc: 40 }, packets: 30, fcc: 50 },
    { title: "tolerates a lag of two windows", token: lagging(300), packets: 100, fcc: 34 },
    { title: "is not scaled with a longer lag", token: lagging(301), packets: 17, fcc: 17 },
    { title: "is not scaled while a packet is requested", token: requesting, packets: 17, fcc: 17 },
    { title: "is not scaled while others wait in vain", token: { backlog: 1 }, packets: 17, fcc: 17 },
    { title: "is scaled while others send too", token: { backlog: 1, fcc: 1 }, packets: 100, fcc: 35 },
    {
      title: "keeps to the unscaled window during a request",
      token: { ...requesting, fcc: 45 },
      packets: 5,
      fcc: 50,
    },
    {
      title: "keeps to a lower given limit during a request",
      settings: { ...SCALED, maxMessagesPackets: 4 },
      token: requesting,
      packets: 4,
      fcc: 4,
    },
    {
      title: "differs from one with a daemon's large window, which stays open",
      settings: { windowSizePackets: 150, maxMessagesPackets: 100 },
      token: { ...lagging(301), requests: [1] },
      packets: 100,
      fcc: 100,
    },
  ])("$title", ({ settings = SCALED, token, packets, fcc }) => {
    const ring = ringIn("operational", { settings });
    // The slow start of a new ring ends after an idle token timeout.
    for (let i = 0; i < 4; i++) ring.pass(1000).token();
    ring.waiting.push(...Array<string>(200).fill("m"));
    ring.forget().token(token);
    expect(ring.mcasts).toHaveLength(packets);
    expect(readToken(ring.tokens.at(-1)!).fcc).toBe(fcc);
  });
});

it("a slow start with a scaled window begins with the bytes of an unscaled visit (spec totem 10.9)", () => {
  const packetsOfFirstVisit = (settings: TotemSettings) => {
    const ring = ringIn("operational", { settings: { ...settings, failureTimeoutMs: 800 } });
    ring.ring.acknowledgeTransition();
    ring.waiting.push(...Array<string>(100).fill("x".repeat(1400)));
    return ring.forget().token().mcasts.length;
  };
  expect(packetsOfFirstVisit({})).toBe(17);
  expect(packetsOfFirstVisit(SCALED)).toBe(15);
});

describe("members that send all they can, 2 ms apart (spec totem 10.9)", { tags: "slow" }, () => {
  /** Returns how many messages of each sender a further, silent member receives in a second. */
  function receivedOf(...senders: TotemSettings[]): number[] {
    const network = new VirtualNetwork();
    network.delayMs = 2;
    const ids = [...senders, {}].map((_, at) => at + 1);
    const nodes = ids.map((id) => network.add(id, ids, senders[id - 1]));
    for (const node of nodes) node.start();
    network.runUntil(() => network.isRing(ids));
    const receiver = nodes.pop()!;
    const message = "x".repeat(10_000);
    for (let ms = 0; ms < 1000; ms += 20) {
      network.run(20);
      for (const node of nodes) while (node.send(message));
    }
    const countOf = ({ nodeId }: VirtualNode) =>
      receiver.seen.filter((event) => event.kind === "message" && event.from === nodeId).length;
    return nodes.map(countOf);
  }

  it("carry over 2.5 times as much with a scaled window", () => {
    expect(receivedOf(SCALED)[0]).toBeGreaterThan(2.5 * receivedOf({})[0]!);
  });

  it("carry over 5 times as much again with a window that grows", () => {
    expect(receivedOf(GROWING)[0]).toBeGreaterThan(5 * receivedOf(SCALED)[0]!);
  });

  it("leave a member with a fixed window most of its rate, if another's window grows", () => {
    expect(receivedOf(SCALED, GROWING)[0]).toBeGreaterThan(0.8 * receivedOf(SCALED, SCALED)[0]!);
  });

  it.each([1, 2, 3])("leave a member without a scale most of its rate, if %i have one", (count) => {
    const [amongUnscaled] = receivedOf({}, ...Array(count).fill({}));
    const [amongScaled] = receivedOf({}, ...Array(count).fill(SCALED));
    expect(amongScaled).toBeGreaterThan(amongUnscaled! / 2);
  });
});

describe("createRing", () => {
  /**
   * Opens a ring of one. Its `load` sends 4 MB, and returns the longest packet and the most packets in two successive
   * visits. Those share a window, because the token still counts a node's last visit.
   */
  async function watchedRing(open: OpenTransport, settings: TotemSettings = {}) {
    const most = { packets: 0, batchPackets: 0, packetBytes: 0 };
    let lastCount = 0;
    const transport: OpenTransport = async (input) => {
      const opened = await open(input);
      vi.spyOn(opened, "multicast").mockImplementation(({ count, lengths }) => {
        most.packets = Math.max(most.packets, lastCount + count);
        most.batchPackets = Math.max(most.batchPackets, count);
        lastCount = count;
        most.packetBytes = Math.max(most.packetBytes, ...lengths.slice(0, count));
      });
      return opened;
    };
    const members = [{ nodeId: 1, addresses: [`${loopbackNetwork()}.1`] }];
    const ring = await createRing({
      nodeId: 1,
      members,
      transport,
      settings: { ...LONG_TIMEOUTS, ...settings },
    });
    onTestFinished(() => ring.close());
    const load = async () => {
      let received = 0;
      ring.on("message", () => received++);
      for (let i = 0; i < 4; i++) await ring.multicast(new Uint8Array(1_000_000));
      await waitFor(() => received === 4);
      return most;
    };
    return { ring, members, load };
  }

  function memoryWith(packetBytes: number): OpenTransport {
    return async (input) => Object.assign(await createMemoryNetwork().transport(input), { packetBytes });
  }

  it.each([
    { packetBytes: 1500, settings: { maxWindowScale: 3 }, packets: 150 },
    { packetBytes: 1500, settings: { maxWindowScale: 2 }, packets: 100 },
    { packetBytes: 1500, settings: { windowScale: 1 }, packets: 34 },
    { packetBytes: 1500, settings: { windowScale: 6 }, packets: 300 },
    { packetBytes: 1500, settings: { windowSizePackets: 50 }, packets: 34 },
    { packetBytes: 1500, settings: { maxMessagesPackets: 30 }, packets: 60 },
  ])("sends up to $packets packets of $packetBytes bytes in two visits, given $settings", async (row) => {
    const { load } = await watchedRing(memoryWith(row.packetBytes), row.settings);
    const { packets } = await load();
    expect(packets).toBeLessThanOrEqual(row.packets);
    // The token's count is rounded up.
    expect(packets).toBeGreaterThan(0.95 * row.packets);
  });

  it.each([
    { packetBytes: 1500, packets: 100 },
    { packetBytes: 600, packets: 100 },
    { packetBytes: 2000, packets: 67 },
    { packetBytes: 9000, packets: 17 },
  ])("begins with visits of $packets packets of $packetBytes bytes", async ({ packetBytes, packets }) => {
    const { load } = await watchedRing(memoryWith(packetBytes));
    expect((await load()).batchPackets).toBe(packets);
  });

  it.each([
    [{}, 48],
    [{ maxWindowScale: 8 }, 8],
    [{ windowScale: 6, maxWindowScale: 8 }, 8],
    [{ windowScale: 6 }, undefined],
    [{ windowSizePackets: 80 }, undefined],
    [{ maxMessagesPackets: 30 }, undefined],
  ])("given %o, lets the scale grow to %s", async (settings, maxWindowScale) => {
    const open = vi.fn(memoryWith(1500));
    await watchedRing(open, settings);
    expect(open.mock.lastCall?.[0].config.maxWindowScale).toBe(maxWindowScale);
  });

  it("refuses a largest scale below the scale", async () => {
    await expect(watchedRing(memoryWith(1500), { windowScale: 6, maxWindowScale: 5 })).rejects.toThrow(
      "settings: maxWindowScale must be at least windowScale (6), but is 5",
    );
  });

  it("tells the transport how many packets a batch can have", async () => {
    const open = vi.fn(memoryWith(1500));
    await watchedRing(open);
    expect(open.mock.lastCall?.[0].config.maxMessagesPackets).toBe(100);
  });

  it("keeps the scale when the member list changes", async () => {
    const { ring, members, load } = await watchedRing(memoryWith(2000));
    await ring.setMemberList(members);
    expect((await load()).batchPackets).toBe(67);
  });

  it.each([0, 1.5, 65])("refuses a scale of %d", async (windowScale) => {
    await expect(watchedRing(memoryWith(1500), { windowScale })).rejects.toThrow(
      `settings: windowScale must be an integer between 1 and 64, but is ${windowScale}`,
    );
  });

  it("sends packets that fit one datagram of knet, unless their length is given", async () => {
    const longestWith = async (settings: TotemSettings) => {
      const { load } = await watchedRing(knet({ links: [{ port: await freePort("0.0.0.0") }] }), settings);
      return (await load()).packetBytes;
    };
    expect(await longestWith({})).toBeLessThanOrEqual(1360);
    expect(await longestWith({ netMtuBytes: 1500 })).toBeGreaterThan(1400);
  });
});
