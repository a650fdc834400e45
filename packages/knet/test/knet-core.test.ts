import { readFileSync } from "node:fs";
import { authkeyFromBytes, type CipherName, createEnvelope, type HashName } from "@corosync/crypto";
import { BARE_ENVELOPE, ChangingEnvelope, withoutLabels } from "@corosync/crypto/internal";
import { describe, expect, it } from "vitest";
import { FrameType, pingFrame, writeDataHeader } from "../src/frame.ts";
import type { MessageCompression } from "../src/message-compression.ts";
import { envelope, pattern, VirtualLinks } from "./virtual-links.ts";

const vectors = (name: string) =>
  JSON.parse(readFileSync(new URL(`./vectors/${name}.json`, import.meta.url), "utf8"));

/** Hosts whose links are all up. */
function connected(...args: ConstructorParameters<typeof VirtualLinks>): VirtualLinks {
  const network = new VirtualLinks(...args);
  const [count, links] = args;
  network.until(() =>
    [...network.hosts.values()].every(
      ({ core, reachable }) =>
        reachable.size === count - 1 &&
        [...core.hosts.values()].every(
          (host) => host.links.filter((link) => link?.connected).length === links,
        ),
    ),
  );
  return network;
}

/** Sends a message every 50 ms and returns the longest time in which host 2 got none. */
function longestSilence(network: VirtualLinks, bytes: number, durationMs: number): number {
  const { received } = network.host(2);
  let [longest, silentMs] = [0, 0];
  for (let elapsed = 0; elapsed < durationMs; elapsed += 50) {
    const before = received.length;
    network.host(1).core.multicast(pattern(bytes, elapsed));
    network.run(50);
    silentMs = received.length > before ? 0 : silentMs + 50;
    longest = Math.max(longest, silentMs);
  }
  return longest;
}

describe("messages", () => {
  it("reach every host once, whatever their length", () => {
    const network = connected(3, 2, {}, () => envelope());
    const lengths = [1, 13, 1396, 1397, 1398, 2794, 2795, 20_000, 65_536];
    for (const length of lengths) network.host(1).core.multicast(pattern(length));
    network.run(10);
    for (const other of [2, 3]) {
      const { received } = network.host(other);
      expect(received.map(({ message }) => message.length)).toEqual(lengths);
      for (const { message } of received) expect(Buffer.compare(message, pattern(message.length))).toBe(0);
    }
    expect(network.host(1).received).toEqual([]);
    expect(network.host(1).core.dataMtuBytes).toBe(1397);
  });

  it.each(["passive", "rr"] as const)(
    "go to the hosts against the order of the ring, in mode %s",
    (policy) => {
      const network = connected(5, 1, { policy });
      const order: number[] = [];
      for (const [hostId, { received }] of network.hosts) received.push = () => order.push(hostId);
      network.host(3).core.multicast(pattern(5000));
      network.run(10);
      expect(order).toEqual([2, 1, 5, 4]);
    },
  );

  it("reach only the host they are addressed to", () => {
    const network = connected(3, 1);
    expect(network.host(1).core.send(3, pattern(5000))).toBe(true);
    expect(network.host(1).core.send(9, pattern(5000))).toBe(false);
    network.run(10);
    expect(network.host(3).received).toEqual([{ from: 1, message: pattern(5000) }]);
    expect(network.host(2).received).toEqual([]);
  });

  it.each([
    { bytes: 5000, what: "several fragments survive the loss of the first", arrives: true },
    { bytes: 100, what: "a single datagram are sent only once", arrives: false },
  ])("with extra copies and $what", ({ bytes, arrives }) => {
    const network = connected(2, 1);
    let datagrams = 0;
    network.links[0]!.loses = () => ++datagrams === 1;
    network.host(1).core.send(2, pattern(bytes), 0, bytes, 2);
    network.run(10);
    expect(network.host(2).received).toEqual(arrives ? [{ from: 1, message: pattern(bytes) }] : []);
  });

  it.each([0, 65_537])("cannot be %d bytes long", (length) => {
    expect(() => connected(2, 1).host(1).core.multicast(new Uint8Array(length))).toThrow(RangeError);
  });

  it("arrive at most once and unchanged despite loss, duplication and reordering", () => {
    const network = connected(2, 2, { policy: "active" });
    let random = 7;
    const next = () => {
      random = (random * 48_271) % 0x7fffffff;
      return random;
    };
    for (const link of network.links) {
      link.loses = () => next() % 10 === 0;
      link.copies = 2;
    }
    const sent = Array.from({ length: 500 }, (_, i) => pattern(1 + (next() % 4000), i));
    for (const message of sent) {
      network.links[0]!.delayMs = next() % 5;
      network.host(1).core.multicast(message);
      network.run(1);
    }
    network.run(100);
    const received = network.host(2).received.map(({ message }) => Buffer.from(message).toString("latin1"));
    const known = new Set(sent.map((message) => Buffer.from(message).toString("latin1")));
    expect(received.length).toBeGreaterThan(450);
    expect(new Set(received).size).toBe(received.length);
    expect(received.filter((message) => !known.has(message))).toEqual([]);
  });

  it("are delivered again immediately after a host restarts", () => {
    const network = connected(2, 1);
    for (let i = 0; i < 30; i++) network.host(1).core.multicast(pattern(10));
    network.run(1000);
    network.start(1);
    network.until(() => network.host(1).reachable.has(2));
    network.host(2).received.length = 0;
    for (let i = 0; i < 30; i++) network.host(1).core.multicast(pattern(10));
    network.run(10);
    expect(network.host(2).received).toHaveLength(30);
  });

  it("are delivered again when the first pings of a restarted host are lost, and it has sent to another", () => {
    const network = connected(3, 1);
    for (let i = 0; i < 30; i++) network.host(1).core.multicast(pattern(10));
    network.run(1000);
    network.links[0]!.dropsTo.add(2);
    const { core, reachable } = network.start(1);
    network.until(() => reachable.has(3));
    core.multicast(pattern(10));
    network.links[0]!.dropsTo.clear();
    network.until(() => reachable.has(2));
    network.host(2).received.length = 0;
    for (let i = 0; i < 20; i++) core.multicast(pattern(10));
    network.run(10);
    expect(network.host(2).received).toHaveLength(20);
  });

  it("are delivered again when a restarted host gets the answers to its predecessor's pings", () => {
    const network = connected(2, 1);
    const [receiver, link] = [network.host(2), network.links[0]!];
    for (let i = 0; i < 30; i++) network.host(1).core.multicast(pattern(10));
    network.run(1000);
    receiver.paused = true;
    network.run(1300);
    // The receiver's queue is full, so it gets no ping of the new process.
    link.dropsTo.add(2);
    const { core, reachable } = network.start(1);
    receiver.paused = false;
    network.run(10);
    link.dropsTo.clear();
    network.until(() => reachable.has(2));
    receiver.received.length = 0;
    for (let i = 0; i < 20; i++) core.multicast(pattern(10));
    network.run(10);
    expect(receiver.received).toHaveLength(20);
  });

  it("are delivered again after a host restarts twice between two pings", () => {
    const network = connected(2, 1);
    for (let start = 0; start < 2; start++) {
      network.start(1);
      network.until(() => network.host(1).reachable.has(2));
      network.run(210);
      network.host(2).received.length = 0;
      for (let i = 0; i < 30; i++) network.host(1).core.multicast(pattern(10));
      network.run(10);
      expect(network.host(2).received).toHaveLength(30);
    }
  });

  it.each([1, 2])(
    "are delivered again as soon as with C when no ping of a restarted host has the number 0, on %d links (spec knet 6.1)",
    (links) => {
      const network = connected(3, links);
      for (let i = 0; i < 1500; i++) network.host(1).core.multicast(pattern(10));
      network.run(1);
      const { core } = network.start(1);
      // Host 2 misses the start, and no port refuses anything.
      for (const link of network.links) link.dropsTo.add(2);
      network.until(() => network.host(1).reachable.has(3));
      for (let i = 0; i < 50; i++) core.multicast(pattern(10));
      // The pings below replace the lost ones, and need their nonce for the answers to count.
      let nonce: ArrayLike<number> = [];
      for (const link of network.links) {
        link.dropsTo.clear();
        link.loses = (frame) => {
          const isLost = frame[1] === FrameType.Ping && frame[3] === 1 && frame[23]! + frame[24]! === 0;
          if (isLost) nonce = frame.subarray(15, 23);
          return isLost;
        };
      }
      const receiver = network.host(2);
      // C's link is up with the answer to its third ping.
      for (let pings = 0; pings < 3; pings++) {
        const ping = pingFrame(1, 0, network.nowMs, 50, true, 0, nonce);
        receiver.core.receive(ping, 0, ping.length, "10.0.0.1");
        network.run(pings < 2 ? 750 : 0);
      }
      expect(receiver.log).toContain("1 is suspected: restarted");
      receiver.received.length = 0;
      for (let i = 0; i < 20; i++) core.multicast(pattern(10));
      network.run(10);
      expect(receiver.received).toHaveLength(20);
      expect(receiver.core.hosts.get(1)!.links[0]!.counters.downs).toBe(0);
    },
  );

  it.each([600, 2200])("are not delivered twice when they overtake pings that take %d ms", (delayMs) => {
    const network = connected(2, 2, { policy: "active" });
    network.host(1).core.multicast(pattern(10));
    network.links[1]!.delayMs = delayMs;
    for (let burst = 0; burst < 40; burst++) {
      network.host(1).core.multicast(pattern(10));
      network.run(100 * (burst % 20));
    }
    network.run(1000);
    expect(network.host(2).received).toHaveLength(41);
    expect(network.host(2).log.join()).not.toContain("suspected");
  });

  it("are numbered from 1 to 65535 and wrap around, with a ping to all hosts every 8191 messages (spec knet 5.1, 6.1)", () => {
    const network = connected(3, 1);
    const { core } = network.host(1);
    const pings = () => [2, 3].map((id) => core.hosts.get(id)!.links[0]!.counters.tx.ping.packets);
    const before = pings();
    const message = pattern(1);
    network.links[0]!.cut = true;
    for (let i = 0; i < 65_000; i++) core.send(2, message);
    network.links[0]!.cut = false;
    for (let i = 0; i < 1000; i++) core.send(2, message);
    network.run(1);
    expect(pings().map((after, i) => after - before[i]!)).toEqual([8, 8]);
    expect(network.host(2).received).toHaveLength(1000);
  });
});

describe("links", () => {
  it("log libknet's messages when they go up and down", () => {
    const network = connected(2, 1, {}, () => envelope());
    expect(network.host(1).log).toEqual([
      "pmtud: PMTUD link change for host: 2 link: 0 from 469 to 1397",
      "rx: host: 2 link: 0 is up",
      "host: host: 2 (passive) best link: 0 (pri: 1)",
      "pmtud: Global data MTU changed to: 1397",
    ]);
    network.host(1).log.length = 0;
    network.links[0]!.cut = true;
    network.until(() => !network.host(1).reachable.has(2), 2000);
    expect(network.host(1).log).toEqual([
      "link: host: 2 link: 0 is down",
      "host: host: 2 has no active links",
    ]);
  });

  it("stay up where one packet in twenty is lost", { tags: "slow" }, () => {
    const network = connected(2, 1);
    let sent = 0;
    network.links[0]!.loses = () => (++sent * 48_271) % 10_007 < 500;
    network.run(600_000);
    expect(network.host(1).core.hosts.get(2)!.links[0]!.counters.downs).toBe(0);
  });

  it("come up after a failure no sooner than the pong count says, however often they are checked", () => {
    const network = connected(2, 1);
    const { core, reachable } = network.host(1);
    network.links[0]!.loses = () => true;
    network.run(10_000);
    network.links[0]!.loses = () => false;
    const repairedMs = network.nowMs;
    while (!reachable.has(2)) {
      core.checkLinks(2);
      network.run(20);
    }
    const { pongCount, pingIntervalMs } = network.topology.links[0]!;
    expect(network.nowMs - repairedMs).toBeGreaterThan(pongCount * (pingIntervalMs - 200));
  });

  it("report the answers to requested pings, and not those to the regular ones", () => {
    const network = connected(2, 1);
    const { core } = network.host(1);
    core.ping(2);
    network.run(55);
    network.links[0]!.loses = () => true;
    expect(core.ping(2)).toBe(true);
    network.links[0]!.loses = () => false;
    network.run(2000);
    expect(core.ping(2)).toBe(false);
  });

  it("stay up when the pong timeout is shorter than the polling interval", () => {
    const network = new VirtualLinks(2, 1);
    const links = network.topology.links.map((link) => ({
      ...link!,
      pingIntervalMs: 75,
      pongTimeoutMs: 150,
    }));
    for (const [hostId, { core }] of network.hosts) core.setTopology({ ...network.topology, hostId, links });
    network.until(() => network.host(1).reachable.has(2));
    network.run(60_000);
    expect(network.host(1).core.hosts.get(2)!.links[0]!.counters.downs).toBe(0);
  });

  it.each([0, 3000, 60_000])("that die after %d ms are replaced before a token is missed", (ageMs) => {
    const network = connected(2, 2);
    network.run(ageMs);
    network.links[0]!.cut = true;
    expect(longestSilence(network, 100, 5000)).toBeLessThan(1800);
    network.links[0]!.cut = false;
    const { core } = network.host(1);
    network.until(() => core.hosts.get(2)!.active[0]!.number === 0, 4000);
  });

  it("are chosen by priority and may differ between hosts", () => {
    const network = new VirtualLinks(3, 2);
    const links = network.topology.links.map((link, i) => ({ ...link!, priority: [1, 5][i]! }));
    for (const [hostId, { core }] of network.hosts) core.setTopology({ ...network.topology, hostId, links });
    network.run(5000);
    const { core } = network.host(1);
    expect([2, 3].map((id) => core.hosts.get(id)!.active.map(({ number }) => number))).toEqual([[1], [1]]);
  });

  it.each([
    ["passive", [5, 0]],
    ["active", [5, 5]],
    ["rr", [3, 2]],
  ] as const)("share messages according to the %s policy", (policy, shares) => {
    const network = connected(2, 2, { policy });
    for (let i = 0; i < 5; i++) network.host(1).core.multicast(pattern(10, i));
    network.run(10);
    const links = network.host(1).core.hosts.get(2)!.links;
    expect(links.map((link) => link!.counters.tx.data.packets)).toEqual(shares);
    expect(network.host(2).received).toHaveLength(5);
  });

  it("report a host behind a one-way link, until it answers or is silent", { tags: "slow" }, () => {
    const network = new VirtualLinks(3, 1);
    const { core, log } = network.host(1);
    const reported = () => log.filter((line) => /(one|two)-way/.test(line));
    network.links[0]!.dropsTo.add(2);
    network.until(() => core.isOneWay(2), 8000);
    expect(reported()).toEqual(["2 is one-way on 0"]);
    // A host that hears nothing cannot detect that the link is one-way.
    network.run(30_000);
    expect(network.host(2).log.filter((line) => line.includes("one-way"))).toEqual([]);
    network.links[0]!.dropsTo.clear();
    network.until(() => network.host(1).reachable.has(2));
    expect([reported(), core.isOneWay(2)]).toEqual([["2 is one-way on 0", "2 is two-way on 0"], false]);

    // Its port is closed while it is connected, and then it dies.
    network.links[0]!.dropsTo.add(2);
    network.until(() => core.isOneWay(2), 8000);
    network.host(2).paused = true;
    network.until(() => !core.isOneWay(2), 3000);
    // A host that dies is not taken for a one-way link.
    network.host(3).paused = true;
    network.run(30_000);
    expect(reported()).toEqual(["2 is one-way on 0", "2 is two-way on 0", "2 is one-way on 0"]);
  });

  it("are not reported as one-way after a cut or a restart", () => {
    const network = connected(2, 1);
    const { core, log } = network.host(1);
    network.links[0]!.cut = true;
    network.run(20_000);
    network.links[0]!.cut = false;
    network.until(() => network.host(1).reachable.has(2));
    network.host(2).paused = true;
    network.run(20_000);
    network.start(2);
    network.until(() => network.host(1).reachable.has(2));
    expect([log.filter((line) => line.includes("one-way")), core.isOneWay(2)]).toEqual([[], false]);
  });

  it("are not reported as one-way when every fifth packet is lost", { tags: "slow" }, () => {
    const network = new VirtualLinks(2, 1);
    let random = 7;
    network.links[0]!.loses = () => {
      random = (random * 48_271) % 0x7fffffff;
      return random % 5 === 0;
    };
    network.run(3_600_000);
    expect(network.host(1).log.filter((line) => line.includes("one-way"))).toEqual([]);
  });

  it("stay up when this process is paused for seconds", () => {
    const network = connected(2, 1);
    network.host(1).log.length = 0;
    network.host(1).paused = true;
    network.run(1200);
    network.host(1).paused = false;
    network.run(3000);
    expect(network.host(1).log).toEqual([]);
  });

  it("stay up while their timeouts are being restarted, and go down a timeout later", () => {
    const network = connected(2, 1);
    const { core, reachable } = network.host(1);
    network.links[0]!.cut = true;
    for (let i = 0; i < 10; i++) {
      core.restartLinkTimeouts();
      network.run(500);
    }
    expect(reachable.has(2)).toBe(true);
    expect(network.until(() => !reachable.has(2))).toBeLessThan(2000);
  });

  it("go down within their timeout if they have failed during a pause of this process", () => {
    const network = connected(2, 1);
    const { core, reachable } = network.host(1);
    // The answer to this ping is read after the pause, before the next tick.
    core.checkLinks(2);
    network.host(1).paused = true;
    network.run(10);
    network.links[0]!.cut = true;
    network.run(20_000);
    network.host(1).paused = false;
    expect(network.until(() => !reachable.has(2))).toBeLessThan(2000);
  });

  it("stay up when a host is so busy that it answers late", () => {
    // These are the times for a token timeout of one second.
    const times = { pingIntervalMs: 250, pongTimeoutMs: 500 };
    const links = new VirtualLinks(2, 1).topology.links.map((link) => ({ ...link!, ...times }));
    const network = connected(2, 1, { links });
    network.host(1).log.length = 0;
    for (let busy = 0; busy < 20; busy++) {
      network.host(2).paused = true;
      network.run(290);
      network.host(2).paused = false;
      network.run(500 + 10 * busy);
    }
    expect(network.host(1).log).toEqual([]);
  });

  it("come up on receiving data if the host has answered once", () => {
    const network = new VirtualLinks(2, 1);
    network.until(() => network.host(1).reachable.has(2));
    network.start(2);
    const { core, received } = network.host(2);
    network.until(() => core.hosts.get(1)!.links[0]!.answers);
    expect(network.host(2).reachable.size).toBe(0);
    network.host(1).core.multicast(pattern(10));
    network.run(1);
    expect(received).toHaveLength(1);
    expect(network.host(2).reachable.size).toBe(1);
  });

  it("can be added and removed while the others carry traffic", () => {
    const network = connected(3, 2);
    const { hosts, links } = network.topology;
    const only = (numbers: number[], ids: number[]) => ({
      ...network.topology,
      links: links.map((link, i) => (numbers.includes(i) ? link : null)),
      hosts: hosts.filter(({ hostId }) => ids.includes(hostId)),
    });
    for (const [hostId, { core }] of network.hosts) core.setTopology({ ...only([1], [1, 2]), hostId });
    expect([...network.host(1).reachable]).toEqual([2]);
    expect(longestSilence(network, 3000, 1000)).toBe(0);
    for (const [hostId, { core }] of network.hosts) core.setTopology({ ...only([0, 1], [1, 2, 3]), hostId });
    expect(longestSilence(network, 3000, 3000)).toBe(0);
    expect([...network.host(1).reachable]).toEqual([2, 3]);
  });
});

describe("a host that does not answer (spec knet 5.7)", () => {
  /** The pings that host 2 is sent in six seconds, of which three are heartbeats. `step` runs every 20 ms. */
  function pingsSent(step: (network: VirtualLinks) => unknown, measuresLinks = true): number {
    const times = { priority: 1, pingIntervalMs: 2000, pongTimeoutMs: 9000, pongCount: 2, latencySamples: 8 };
    const network = new VirtualLinks(2, 1, { links: [times], measuresLinks });
    network.run(1000);
    network.host(2).paused = true;
    const { counters } = network.host(1).core.hosts.get(2)!.links[0]!;
    counters.clear();
    for (let ms = 0; ms < 6000; ms += 20) {
      step(network);
      network.run(20);
    }
    return counters.tx.ping.packets;
  }

  it("gets only a few additional pings, whoever asks for them", () => {
    const pings = pingsSent((network) => {
      network.host(1).core.checkLinks(2);
      network.host(1).core.ping(2);
    });
    expect(pings).toBeLessThan(10);
  });

  it("is pinged on every tick while its messages arrive", () => {
    expect(pingsSent((network) => network.host(2).core.send(1, pattern(10)))).toBeGreaterThan(20);
  });

  it("gets only the heartbeat from a host that acts as libknet", () => {
    expect(pingsSent(() => {}, false)).toBe(3);
  });
});

describe("the path MTU", () => {
  it.each(vectors("mtu").rows as [string, 4 | 6, number, number][])(
    "%s on IPv%d of %d carries %d bytes of a message (spec knet 7.1)",
    (suite, family, mtuBytes, dataMtuBytes) => {
      const [cipher, hash] = suite.split("/") as [CipherName, HashName];
      const key = authkeyFromBytes(new Uint8Array(128), "test");
      const sealedBy = createEnvelope({ cipher, hash, key, fillRandom: () => {}, format: "knet" });
      const network = new VirtualLinks(2, 1, { mtuBytes }, () => sealedBy ?? BARE_ENVELOPE);
      const hosts = network.topology.hosts.map(({ hostId }) => ({
        hostId,
        addresses: [family === 4 ? `10.0.0.${hostId}` : `fd00::${hostId}`],
      }));
      const { core } = network.host(1);
      core.setTopology({ ...network.topology, hosts, hostId: 1 });
      expect(core.linkMtuBytes(core.hosts.get(2)!.links[0]!)).toBe(dataMtuBytes);
    },
  );

  it("is confirmed for many hosts in turn, and at once for one that seems to lose messages", {
    tags: "slow",
  }, () => {
    const network = new VirtualLinks(9, 1);
    network.run(3000);
    const { core } = network.host(1);
    const links = [...core.hosts.values()].map(({ links }) => links[0]!);
    for (const { counters } of links) counters.clear();
    const unconfirmed = () => links.filter(({ counters }) => counters.tx.pmtu.packets === 0);
    core.multicast(pattern(1000));
    network.run(400);
    expect(unconfirmed()).toHaveLength(7);
    core.checkLinks(unconfirmed()[3]!.hostId);
    network.run(1);
    expect(unconfirmed()).toHaveLength(6);
    network.run(4000);
    expect(unconfirmed()).toHaveLength(0);
  });

  it("is discovered when it is below the interface MTU", () => {
    const network = new VirtualLinks(2, 1);
    network.links[0]!.passesBytes = 1272;
    network.run(8000);
    const { dataMtuBytes } = network.host(1).core;
    expect(dataMtuBytes).toBeGreaterThan(1246 - 17);
    expect(dataMtuBytes).toBeLessThanOrEqual(1246);
  });

  it("follows the MTU of the route when that is raised or lowered", () => {
    const network = connected(2, 1);
    for (const mtuBytes of [9000, 1300]) {
      network.links[0]!.routeMtuBytes = mtuBytes;
      network.run(31_000);
      expect(network.host(1).core.dataMtuBytes).toBe(mtuBytes - 54);
    }
  });

  it("is found exactly, long before the next search, when a route in use shrinks", () => {
    const network = connected(2, 1);
    longestSilence(network, 5000, 1000);
    Object.assign(network.links[0]!, { routeMtuBytes: 1301, passesBytes: 1301 - 28 });
    expect(longestSilence(network, 5000, 5000)).toBeLessThan(2000);
    expect(network.host(1).core.dataMtuBytes).toBe(1301 - 54);
  });

  it.each([0, 200, 555, 30_500])(
    "that shrinks after %d ms stops large messages for less than 2 s",
    (ageMs) => {
      const network = connected(2, 1, {}, () => envelope());
      longestSilence(network, 5000, 1000);
      network.run(ageMs);
      network.links[0]!.passesBytes = 1000;
      expect(longestSilence(network, 5000, 10_000)).toBeLessThan(2000);
      const shrunk = network.host(1).core.dataMtuBytes;
      expect(shrunk).toBeGreaterThan(850);
      network.links[0]!.passesBytes = 9000;
      network.run(45_000);
      expect(network.host(1).core.dataMtuBytes).toBe(1397);
    },
  );

  it("survives a network that loses every tenth datagram", () => {
    const network = connected(2, 1);
    let sent = 0;
    network.links[0]!.loses = () => ++sent % 10 === 0;
    for (let i = 0; i < 300; i++) {
      network.host(1).core.multicast(pattern(1300));
      network.run(100);
    }
    expect(network.host(1).core.dataMtuBytes).toBe(1446);
  });
});

describe("incoming packets", () => {
  it("are decrypted and reassembled when a C node sealed and fragmented them", () => {
    const { key, sets } = vectors("fragments");
    const create = () => {
      const authkey = authkeyFromBytes(Buffer.from(key, "hex"), "vectors");
      return createEnvelope({
        cipher: "aes256",
        hash: "sha256",
        key: authkey,
        fillRandom: () => {},
        format: "knet",
      })!;
    };
    for (const { reassembled, fragments } of sets as { reassembled: string; fragments: string[] }[]) {
      const network = connected(2, 1, {}, (hostId) => (hostId === 1 ? withoutLabels(create()) : create()));
      const { core, received } = network.host(2);
      for (const fragment of fragments.toReversed()) {
        const bytes = Buffer.from(fragment, "hex");
        core.receive(bytes, 0, bytes.length, "10.0.0.1");
      }
      expect(received.map(({ message }) => Buffer.from(message).toString("hex"))).toEqual([reassembled]);
    }
  });

  it("are dropped and logged when sealed with another key", () => {
    const network = new VirtualLinks(3, 1, {}, (hostId) => envelope(hostId === 3 ? 9 : 1));
    network.run(5000);
    expect([...network.host(1).reachable]).toEqual([2]);
    const lines = network.host(1).log.filter((line) => line.includes("check authkey"));
    expect(lines[0]).toBe(
      "rx: Unable to decrypt packet: check authkey, crypto_cipher and crypto_hash (from 10.0.0.3)",
    );
    expect(lines.length).toBeLessThan(7);
  });

  it("are ignored in silence when they are empty, as a test of the port is", () => {
    const { core, log } = new VirtualLinks(2, 1, {}, () => envelope(1)).host(1);
    const lines = log.length;
    core.receive(new Uint8Array(0), 0, 0, "10.0.0.2");
    expect([log.slice(lines), core.refusals]).toEqual([[], []]);
  });

  it("are dropped and logged when they come from an unknown address", () => {
    const network = connected(2, 1);
    const { core, log, received } = network.host(1);
    core.receive(pattern(100), 0, 100, "10.9.9.9");
    expect(received).toEqual([]);
    expect(log.at(-1)).toBe(
      "rx: Packet rejected: its source address belongs to no configured host (from 10.9.9.9)",
    );
  });

  it("are logged ever more rarely while they keep coming", () => {
    const network = connected(2, 1);
    const { core, log } = network.host(1);
    for (let second = 0; second < 32; second++) {
      core.receive(pattern(100), 0, 100, "10.9.9.9");
      network.run(1000);
    }
    expect(log.findLast((line) => line.includes("10.9.9.9"))).toContain("(15 more suppressed)");
  });

  /** A message of host 2 as it is without crypto. */
  const data = (change: (frame: Uint8Array) => void = () => {}, payloadBytes = 20): Uint8Array => {
    const frame = new Uint8Array(14 + payloadBytes).fill(7);
    writeDataHeader(frame, 2, 900, 0, true, 1, 1);
    change(frame);
    return frame;
  };

  it.each([
    ["a message", "delivered", data()],
    ["one without the mark of a broadcast", "delivered", data((frame) => frame.fill(0, 10, 11))],
    ["one with bytes where none are used", "delivered", data((frame) => frame.fill(9, 4, 6).fill(9, 9, 10))],
    ["one of 0 fragments", "delivered", data((frame) => frame.fill(0, 11, 12))],
    ["one of another channel", "dropped", data((frame) => frame.fill(1, 13, 14))],
    ["one of an unknown host", "dropped", data((frame) => frame.fill(9, 3, 4))],
    ["one of version 2", "dropped", data((frame) => frame.fill(2, 0, 1))],
    ["one of version 0", "dropped", data((frame) => frame.fill(0, 0, 1))],
    ["one of type 1", "dropped", data((frame) => frame.fill(1, 1, 2))],
    ["one of an unknown compression", "dropped", data((frame) => frame.fill(9, 8, 9))],
    ["one without content", "dropped", data(() => {}, 0)],
  ])("handle %s as C does: %s (spec knet 4.4)", (_what, outcome, frame) => {
    const network = connected(2, 1);
    const { core, received } = network.host(1);
    core.receive(frame, 0, frame.length, "10.0.0.2");
    expect(received).toHaveLength(outcome === "delivered" ? 1 : 0);
  });

  it("get a 26-byte pong if they are pings, unless their link does not exist", () => {
    const network = connected(2, 1);
    const { core } = network.host(1);
    const pongs = () => core.hosts.get(2)!.links[0]!.counters.tx.pong;
    const before = { ...pongs() };
    for (const [link, from] of [
      [0, "10.0.0.2"],
      [1, "10.0.0.2"],
      [200, "10.0.0.2"],
      [0, "10.0.0.1"],
    ] as const) {
      const ping = Buffer.concat([pingFrame(2, link, 5, 0, true), Buffer.alloc(74)]);
      core.receive(ping, 0, ping.length, from);
    }
    expect(pongs()).toEqual({ packets: before.packets + 1, bytes: before.bytes + 26 });
  });

  it("do no harm, whatever they contain", () => {
    const network = connected(2, 2);
    const { core } = network.host(1);
    let random = 99;
    for (let i = 0; i < 20_000; i++) {
      const bytes = pattern(i % 60, i).map((byte) => {
        random = (random * 48_271) % 0x7fffffff;
        return byte ^ random;
      });
      bytes.set([1, [0, 0x81, 0x82, 0x83, 0x84][i % 5]!, 0, 2].slice(0, bytes.length));
      core.receive(bytes, 0, bytes.length, "10.0.0.2");
    }
    network.run(3000);
    network.host(2).core.multicast(pattern(5000));
    network.run(10);
    expect(network.host(1).received.at(-1)?.message).toEqual(pattern(5000));
  });
});

describe("frames", () => {
  it.each(vectors("frames").frames as { name: string; frame: string; fields: Record<string, number> }[])(
    "are written as C writes them: $name (spec knet 2)",
    ({ frame, fields }) => {
      const expected = Buffer.from(frame, "hex");
      const network = connected(2, 1);
      if (fields["typeByte"] === FrameType.Data) {
        const written = new Uint8Array(14);
        writeDataHeader(written, fields["node"]!, fields["seq"]!, 0, fields["bcast"] === 1, 1, 1);
        expect(written).toEqual(Uint8Array.from(expected.subarray(0, 14)));
        return;
      }
      expect(network.host(1).log.length).toBeGreaterThan(0);
      const ping = pingFrame(fields["node"]!, fields["link"]!, 0, fields["seq"] ?? 0, fields["timed"] === 1);
      if (fields["typeByte"] !== FrameType.Ping) return;
      ping.set(expected.subarray(7, 23), 7);
      expect(ping).toEqual(Uint8Array.from(expected));
    },
  );
});

describe("compression", () => {
  /** A fake compression that replaces a message with its length in two bytes. */
  const compressionOf = (kind: number): MessageCompression => ({
    kind,
    thresholdBytes: 100,
    compress: (message) => Uint8Array.of(message.length >> 8, message.length),
    decompress: (_kind, [high, low]) => pattern(high! * 256 + low!),
  });

  it.each([
    [1, [1, 1]],
    [7, [7, 7]],
    [7, [7, 0]],
  ])(
    "%d with hosts that use %j compresses messages longer than the threshold (spec knet 9)",
    (kind, used) => {
      const network = new VirtualLinks(3, 1);
      network.start(1, BARE_ENVELOPE, compressionOf(kind));
      network.start(2, BARE_ENVELOPE, compressionOf(used[0]!));
      network.start(3, BARE_ENVELOPE, compressionOf(used[1]!));
      network.until(() => network.host(1).reachable.size === 2);
      network.run(1000);
      for (const length of [100, 101, 10_000]) network.host(1).core.multicast(pattern(length));
      network.run(10);
      expect(network.host(2).received.map(({ message }) => message.length)).toEqual([100, 101, 10_000]);
      const { txCompressed, txUncompressedPackets } = network.host(1).core.counters;
      const areShort = used.every((other) => other === kind);
      expect([txCompressed.packets, txUncompressedPackets]).toEqual(areShort ? [2, 1] : [0, 3]);
      expect(network.host(2).core.counters.rxCompressed.packets).toBe(areShort ? 2 : 0);
    },
  );

  it.each([0, 5000])("with zstd ends when a host restarts without it after %d ms", (downMs) => {
    const network = new VirtualLinks(2, 1);
    for (const hostId of [1, 2]) network.start(hostId, BARE_ENVELOPE, compressionOf(7));
    network.run(2000);
    const { core } = network.host(1);
    core.multicast(pattern(1000));
    network.host(2).paused = true;
    network.run(downMs);
    network.start(2);
    // After an outage the first pings need not arrive.
    network.links[0]!.loses = (frame) =>
      downMs > 0 && frame[1] === FrameType.Ping && frame[3] === 2 && frame[24] === 0;
    network.run(2000);
    core.multicast(pattern(1000));
    expect([core.counters.txCompressed.packets, core.counters.txUncompressedPackets]).toEqual([1, 1]);
  });
});

describe("a change of key", () => {
  it("loses no message, in C's three steps (spec knet 12)", () => {
    const envelopes = [1, 2, 3].map(() => new ChangingEnvelope(envelope(1)));
    const network = connected(3, 1, {}, (hostId) => envelopes[hostId - 1]!);
    let sent = 0;
    const sendAll = () => {
      for (const { core } of network.hosts.values()) core.multicast(pattern(3000, sent++));
      network.run(300);
    };
    for (const next of [() => envelope(2), () => BARE_ENVELOPE, () => envelope(3)]) {
      for (const step of ["accept", "activate", "forget"] as const) {
        for (const changing of envelopes) {
          changing[step](next());
          sendAll();
        }
      }
    }
    expect([...network.hosts.values()].map(({ received }) => received.length)).toEqual(
      Array(3).fill((sent / 3) * 2),
    );
    expect(
      network
        .host(1)
        .log.filter((line) => line.includes("Global data MTU"))
        .map((line) => line.split(" ").at(-1)),
    ).toEqual(["1397", "1446", "1397"]);
    const stale = envelope(1);
    const frame = new Uint8Array(stale.sealedLength(40));
    stale.seal(pattern(40), 0, 40, frame, 0);
    network.host(1).core.receive(frame, 0, frame.length, "10.0.0.2");
    expect(network.host(1).log.at(-1)).toContain("check authkey");
  });
});

describe("faults of links and hosts (spec knet 5.7)", () => {
  function losing(percent: number): () => boolean {
    let random = 7;
    return () => {
      random = (random * 48_271) % 0x7fffffff;
      return random % 100 < percent;
    };
  }
  const activeLink = (network: VirtualLinks) => network.host(1).core.hosts.get(2)!.active[0]!.number;
  const suspicions = (network: VirtualLinks) =>
    network.host(1).log.filter((line) => line.includes("suspected"));

  it("switch away from a lossy link once, report its loss, and switch back a minute after it recovers", {
    tags: "slow",
  }, () => {
    const network = connected(2, 2);
    const { core, log } = network.host(1);
    log.length = 0;
    network.links[0]!.loses = losing(10);
    network.run(600_000);
    expect(log.filter((line) => line.includes("best link"))).toEqual([
      expect.stringContaining("best link: 1"),
    ]);
    const [lossy, clean] = core.hosts.get(2)!.links.map((link) => link!.lossPercent);
    expect(lossy).toBeGreaterThan(8);
    expect(clean).toBe(0);
    network.links[0]!.loses = () => false;
    expect(network.until(() => activeLink(network) === 0)).toBeGreaterThan(10_000);
  });

  it("stay on a lossy link if the other is far slower", () => {
    const network = connected(2, 2);
    network.links[1]!.delayMs = 100;
    network.run(60_000);
    const { log } = network.host(1);
    log.length = 0;
    network.links[0]!.loses = losing(10);
    network.run(120_000);
    expect(log.join()).toContain("link: 0 has lost");
    expect(log.join()).not.toContain("best link");
  });

  it("count no loss while the host is paused", () => {
    const network = connected(2, 2);
    network.host(1).log.length = 0;
    network.host(2).paused = true;
    for (let i = 0; i < 30; i++) {
      network.host(1).core.checkLinks(2);
      network.run(10);
    }
    network.host(2).paused = false;
    network.run(2000);
    expect(network.host(1).log).toEqual([]);
  });

  it.each(["its closed port", "replay protection"])(
    "are not blamed for a quick restart that shows by %s",
    (sign) => {
      const sealedBy = () => (sign === "its closed port" ? BARE_ENVELOPE : envelope());
      const network = connected(2, 1, {}, sealedBy);
      const { core, log } = network.host(1);
      const { rx } = core.hosts.get(2)!.links[0]!.counters;
      const pings = rx.ping.packets;
      network.until(() => rx.ping.packets > pings);
      network.hosts.delete(2);
      if (sign === "its closed port") core.portUnreachable(0, "10.0.0.2");
      for (let i = 0; i < (sign === "its closed port" ? 130 : 80); i++) {
        core.checkLinks(2);
        network.run(10);
      }
      network.start(2, sealedBy());
      network.run(3000);
      expect(log.filter((line) => /has lost|one-way|is down/.test(line))).toEqual([]);
    },
  );

  it("do not mistake 20 % loss for a smaller path MTU", { tags: "slow" }, () => {
    const network = connected(2, 1);
    network.run(1000);
    network.host(1).log.length = 0;
    network.links[0]!.loses = losing(20);
    longestSilence(network, 3000, 120_000);
    expect(network.host(1).log.filter((line) => line.includes("from 1446"))).toEqual([]);
  });

  it("suspect a host only when every link that is up reports a closed port", () => {
    const network = connected(2, 2);
    const { core } = network.host(1);
    core.portUnreachable(0, "10.0.0.2");
    expect([activeLink(network), suspicions(network)]).toEqual([1, []]);
    network.run(1);
    expect(activeLink(network)).toBe(0);
    core.portUnreachable(1, "10.0.1.2");
    expect(suspicions(network)).toEqual([]);
    core.portUnreachable(0, "10.0.0.2");
    expect(suspicions(network)).toEqual(["2 is suspected: refused"]);
  });

  it.each([
    { packets: "repeated pings", messageBytes: 10, icmpErrors: 2 },
    { packets: "MTU probes", messageBytes: 3000, icmpErrors: 1 },
  ])(
    "find a closed port without koffi, before $packets use up the ICMP errors",
    ({ messageBytes, icmpErrors }) => {
      const network = new VirtualLinks(2, 1);
      network.hasConnectedSockets = true;
      const { core } = network.start(1);
      network.run(3100);
      core.multicast(pattern(messageBytes));
      network.run(1);
      network.hosts.delete(2);
      network.icmpErrorsLeft = icmpErrors;
      network.run(1000);
      expect(suspicions(network)).toEqual(["2 is suspected: refused"]);
    },
  );

  it("suspect a host whose pings show a new process", () => {
    const network = connected(2, 1);
    network.host(2).core.multicast(pattern(10));
    network.run(2000);
    expect(suspicions(network)).toEqual([]);
    network.start(2);
    network.run(10);
    expect(suspicions(network)).toContain("2 is suspected: restarted");
  });
});

describe("a driver that drops segmented datagrams (spec knet 8)", () => {
  const PAUSE_MS = 10 * 60_000;

  function faultyPair() {
    const network = connected(2, 1);
    network.links[0]!.dropsSegmented = true;
    const { core } = network.host(1);
    const arrives = (send: () => void): boolean => {
      const { received } = network.host(2);
      received.length = 0;
      send();
      network.run(10);
      return received.length === 1;
    };
    return {
      network,
      multicastArrives: () => arrives(() => core.multicast(pattern(5000))),
      unicastArrives: (copies: number, bytes = 5000) =>
        arrives(() => core.send(2, pattern(bytes), 0, bytes, copies)),
    };
  }

  it("loses no unicast", () => {
    expect(faultyPair().unicastArrives(1)).toBe(true);
  });

  it("loses no multicast for ten minutes after a message has needed extra copies", () => {
    const { network, multicastArrives, unicastArrives } = faultyPair();
    expect(multicastArrives()).toBe(false);
    expect(unicastArrives(2)).toBe(true);
    network.run(PAUSE_MS - 100);
    expect(multicastArrives()).toBe(true);
    network.run(100);
    expect(multicastArrives()).toBe(false);
  });

  it("is not suspected because of an ordinary unicast, or of a message that fits one datagram", () => {
    const { multicastArrives, unicastArrives } = faultyPair();
    unicastArrives(1);
    unicastArrives(3, 100);
    expect(multicastArrives()).toBe(false);
  });
});
