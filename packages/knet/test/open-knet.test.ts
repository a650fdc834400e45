// @module-tag slow
import { createSocket } from "node:dgram";
import { setTimeout as sleep } from "node:timers/promises";
import { createEnvelope, generateAuthkey } from "@corosync/crypto";
import { fillSystemRandom } from "@corosync/crypto/internal";
import { skipWithoutIpv6, waitFor } from "@corosync/lab-process";
import { loadNative } from "@corosync/native";
import { afterEach, describe, expect, it } from "vitest";
import { type Knet, type KnetNetwork, type KnetOptions, openKnet } from "../src/index.ts";
import { freePorts } from "./free-ports.ts";
import { pattern } from "./virtual-links.ts";

const openDatagramSocket = (await loadNative())?.openDatagramSocket ?? null;
const key = generateAuthkey(256, fillSystemRandom);

const opened: Knet[] = [];
afterEach(async () => {
  await Promise.all(opened.splice(0).map((knet) => knet.close()));
});

interface End {
  readonly knet: Knet;
  readonly received: { readonly from: number; readonly message: Uint8Array }[];
  readonly log: string[];
}

async function open(hostId: number, network: KnetNetwork, more: Partial<KnetOptions> = {}): Promise<End> {
  const received: End["received"] = [];
  const log: string[] = [];
  const knet = await openKnet({
    ...network,
    hostId,
    envelope: createEnvelope({
      ...{ cipher: "aes256", hash: "sha256", format: "knet" },
      ...{ key, fillRandom: fillSystemRandom },
    }),
    received: (message, from) => received.push({ from, message: message.copy() }),
    log: (_level, text) => log.push(text),
    ...more,
  });
  opened.push(knet);
  return { knet, received, log };
}

async function networkOf(hosts: number, links: number): Promise<KnetNetwork> {
  const { network, ports } = await freePorts(links);
  return {
    hosts: Array.from({ length: hosts }, (_, i) => ({
      hostId: i + 1,
      addresses: ports.map((_, link) => `${network}.${link}.${i + 1}`),
    })),
    links: ports.map((port) => ({ port, pingIntervalMs: 200, pongTimeoutMs: 600 })),
  };
}

const SOCKETS = {
  "Node's sockets": null,
  ...(openDatagramSocket && { "batched sockets": openDatagramSocket }),
};

describe.each(Object.entries(SOCKETS))("hosts on loopback, with %s", (_name, openDatagramSocket) => {
  it.runIf(process.platform === "linux")(
    "report a closed port, and lose nothing that goes to others",
    async () => {
      const network = await networkOf(3, 2);
      const suspects: string[] = [];
      const suspect = (hostId: number, evidence: string) => suspects.push(`${hostId} ${evidence}`);
      const one = await open(1, network, { openDatagramSocket, suspect });
      const [two, three] = await Promise.all(
        [2, 3].map((hostId) => open(hostId, network, { openDatagramSocket })),
      );
      await Promise.all([one.knet.reached(2), one.knet.reached(3), three!.knet.reached(1)]);
      const { links } = one.knet.core.hosts.get(2)!;
      const isReady = (link: (typeof links)[number]) =>
        link!.connected && (openDatagramSocket !== null || link!.acceptsConnected);
      await waitFor(() => expect(links.every(isReady)).toBe(true));
      await two!.knet.close();
      suspects.length = 0;
      one.knet.core.checkLinks(2);
      for (let i = 0; i < 50; i++) one.knet.multicast(pattern(100, i));
      await waitFor(() =>
        expect([new Set(suspects), three!.received.length]).toEqual([new Set(["2 refused"]), 50]),
      );
      expect(one.log.filter((line) => line.includes("UDP socket"))).toEqual([]);
    },
  );

  it("log the suspension of segmentation offload once, if their sockets use it", async () => {
    const network = await networkOf(2, 1);
    const [one] = await Promise.all([1, 2].map((hostId) => open(hostId, network, { openDatagramSocket })));
    await one!.knet.reached(2);
    for (let i = 0; i < 2; i++) one!.knet.send(2, pattern(65_536), 2);
    const line = expect.stringMatching(/^link: 0 keeps losing .* 10 minutes\. .* ethtool -k lo \| grep/);
    expect(one!.log.filter((text) => text.includes("offload"))).toEqual(openDatagramSocket ? [line] : []);
  });

  it("receive broadcast and unicast messages of every length", async () => {
    const network = await networkOf(3, 2);
    const ends = await Promise.all([1, 2, 3].map((hostId) => open(hostId, network, { openDatagramSocket })));
    const [one, two, three] = ends as [End, End, End];
    await Promise.all([one.knet.reached(2), one.knet.reached(3), two.knet.reached(1), three.knet.reached(1)]);
    const lengths = [1, 1400, 20_000, 65_536];
    for (const length of lengths) one.knet.multicast(pattern(length));
    one.knet.send(3, pattern(65_000));
    await waitFor(() => two.received.length === 4 && three.received.length === 5);
    expect(three.received.map(({ from, message }) => [from, message.length])).toEqual(
      [...lengths, 65_000].map((length) => [1, length]),
    );
    for (const { message } of three.received)
      expect(Buffer.compare(message, pattern(message.length))).toBe(0);
  });

  it("receive hundreds of consecutive fragmented messages", async () => {
    const network = { ...(await networkOf(2, 1)), mtuBytes: 1500 };
    const [one, two] = [
      await open(1, network, { openDatagramSocket }),
      await open(2, network, { openDatagramSocket }),
    ];
    await Promise.all([one.knet.reached(2), two.knet.reached(1)]);
    const COUNT = 200;
    for (let i = 0; i < COUNT; i++) {
      one.knet.multicast(pattern(10_000, i));
      // The kernel buffers the fragments of about ten messages.
      if (i % 4 === 3) await waitFor(() => two.received.length > i);
    }
    const numbers = two.received.map(({ message }) => message[0]!);
    expect(numbers).toEqual([...Array(COUNT).keys()]);
    expect(
      two.received.every(({ message }) => Buffer.compare(message, pattern(10_000, message[0])) === 0),
    ).toBe(true);
  });
});

describe("a link", () => {
  it("can be added and removed while the other carries messages", async () => {
    const network = await networkOf(2, 2);
    const first = { ...network, links: [network.links[0]!, null] };
    const [one, two] = [await open(1, first), await open(2, first)];
    await Promise.all([one.knet.reached(2), two.knet.reached(1)]);
    for (const { knet } of [one, two]) await knet.setNetwork(network);
    await waitFor(() => one.knet.core.hosts.get(2)!.links[1]?.connected === true);
    for (const { knet } of [one, two])
      await knet.setNetwork({ ...network, links: [null, network.links[1]!] });
    one.knet.multicast(pattern(100));
    await waitFor(() => two.received.length === 1);
    expect(one.log.join("\n")).not.toContain("no active links");
  });

  it("waits for an address that this machine does not have, and logs that once", async () => {
    const network = await networkOf(2, 1);
    const hosts = [
      { hostId: 1, addresses: [network.hosts[0]!.addresses[0]!, "192.0.2.77"] },
      { hostId: 2, addresses: [network.hosts[1]!.addresses[0]!, "192.0.2.78"] },
    ];
    const links = [network.links[0]!, { port: 5499 }];
    const [one, two] = [await open(1, { hosts, links }), await open(2, { hosts, links })];
    await Promise.all([one.knet.reached(2), two.knet.reached(1)]);
    // biome-ignore lint/plugin: covers a second attempt to bind, which by design logs nothing
    await sleep(1200);
    expect(one.log.filter((line) => line.includes("192.0.2.77"))).toEqual([
      "link: 1 is waiting for 192.0.2.77, which this machine does not have",
    ]);
  });

  it("fails on a port that is in use", async () => {
    const network = await networkOf(2, 1);
    const other = createSocket("udp4");
    other.bind(network.links[0]!.port, network.hosts[0]!.addresses[0]!);
    await new Promise((resolve) => other.once("listening", resolve));
    await expect(open(1, network)).rejects.toThrow("EADDRINUSE");
    other.close();
  });

  it("works over IPv6", async ({ skip }) => {
    skipWithoutIpv6(skip);
    const { ports } = await freePorts(1);
    const hosts = [
      { hostId: 1, addresses: ["0:0::1"] },
      { hostId: 2, addresses: ["fd00::2"] },
    ];
    const { log, knet } = await open(1, { hosts, links: [{ port: ports[0]! }] });
    expect(log).toEqual([]);
    expect(knet.core.hosts.get(2)!.links[0]!.address).toBe("fd00::2");
  });
});

it("reports invalid hosts and links", async () => {
  const host = (hostId: number, address = "127.0.0.1") => ({ hostId, addresses: [address] });
  const links = [{ port: 5405 }];
  await expect(open(1, { hosts: [host(2)], links })).rejects.toThrow("host 1 is not in the host list");
  await expect(open(1, { hosts: [host(1), host(70_000)], links })).rejects.toThrow(
    "between 1 and 65535, but is 70000",
  );
  await expect(open(1, { hosts: [host(1, "alpha")], links })).rejects.toThrow('address "alpha" of host 1');
  const nine = Array.from({ length: 9 }, () => links[0]!);
  await expect(open(1, { hosts: [host(1)], links: nine })).rejects.toThrow("at most 8 links");
});

describe("clear text", () => {
  /** The other host has its address on a link that is not configured, so nothing is sent to it. */
  async function networkWith(address: string): Promise<KnetNetwork> {
    const { hosts, links } = await networkOf(1, 1);
    return { hosts: [...hosts, { hostId: 2, addresses: [null, address] }], links };
  }

  it.each(["192.0.2.2", "2001:db8::2"])("is refused for a host at %s", async (address) => {
    const network = await networkWith(address);
    const text = `envelope: is missing, so anyone who can reach ${address} could read`;
    await expect(openKnet({ ...network, hostId: 1 })).rejects.toThrow(text);
    await expect(open(1, network, { envelope: null, insecure: false })).rejects.toThrow(text);
  });

  it("is allowed on loopback, until a host of another machine is added", async () => {
    const { knet } = await open(1, await networkWith("::1"), { envelope: null });
    await expect(knet.setNetwork(await networkWith("192.0.2.2"))).rejects.toThrow("envelope: is missing");
  });

  it("is allowed with insecure, which excludes an envelope", async () => {
    const network = await networkWith("192.0.2.2");
    await expect(open(1, network, { insecure: true })).rejects.toThrow("cannot be combined with envelope");
    const { knet } = await open(1, network, { envelope: null, insecure: true });
    expect(knet.core.hosts.get(2)).toBeDefined();
  });
});
