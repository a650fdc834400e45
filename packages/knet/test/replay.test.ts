import type { PacketEnvelope } from "@corosync/crypto";
import { BARE_ENVELOPE, ChangingEnvelope, withoutLabels } from "@corosync/crypto/internal";
import { describe, expect, it } from "vitest";
import type { LinkPolicy } from "../src/host.ts";
import { ReplayReport } from "../src/replay-report.ts";
import { envelope, pattern, VirtualLinks } from "./virtual-links.ts";

const likeC = () => withoutLabels(envelope());

function connected(
  links = 1,
  policy: LinkPolicy = "passive",
  envelopeOf = (_: number): PacketEnvelope => envelope(),
): VirtualLinks {
  const network = new VirtualLinks(2, links, { policy }, envelopeOf);
  network.run(2000);
  for (const { log, core } of network.hosts.values()) {
    log.length = 0;
    core.replays.packets = 0;
  }
  return network;
}

/** Keeps what passes on link 0, in both directions, while host 1 sends some messages. */
function record(network: VirtualLinks): readonly Uint8Array[] {
  const recording: Uint8Array[] = [];
  network.links[0]!.loses = (datagram) => recording.push(datagram) < 0;
  expect(exchange(network)).toBe(20);
  network.run(2000);
  network.links[0]!.loses = () => false;
  return recording;
}

/** Gives host 2 the datagrams as if they came from host 1, and returns the number of messages that it delivers. */
function replay(network: VirtualLinks, recording: readonly Uint8Array[], link = 0): number {
  const { core, received } = network.host(2);
  received.length = 0;
  for (const datagram of recording) core.receive(datagram, 0, datagram.length, `10.0.${link}.1`);
  return received.length;
}

/** Returns how many of 20 messages of host 1 arrive. */
function exchange(network: VirtualLinks): number {
  network.host(2).received.length = 0;
  for (let i = 0; i < 20; i++) network.host(1).core.multicast(pattern(10, i));
  network.run(10);
  return network.host(2).received.length;
}

function restart(network: VirtualLinks, hostId: number, sealedBy: PacketEnvelope, seed?: number): void {
  const { reachable } = network.start(hostId, sealedBy, undefined, seed);
  network.until(() => reachable.size === 1, 1000);
}

const suspicions = (network: VirtualLinks) =>
  new Set(network.host(2).log.filter((line) => line.includes("suspected")));

describe("recorded packets (spec replay 2)", () => {
  it.each([0, 1])("are refused and counted on link %d, with one warning", { tags: "slow" }, (link) => {
    const network = connected(2);
    const recording = record(network);
    // So many that knet's own window has forgotten the recorded ones.
    for (let i = 0; i < 5000; i++) network.host(1).core.multicast(pattern(1));
    network.run(10);
    expect(replay(network, recording, link)).toBe(0);
    const { core, log } = network.host(2);
    expect(core.replays.packets).toBeGreaterThanOrEqual(20);
    expect(log.filter((line) => line.startsWith("Refused"))).toEqual([
      expect.stringContaining(
        `Refused a packet of node 1 (from 10.0.${link}.1): the packet has arrived before`,
      ),
    ]);
  });

  it.each([1, 2])("are refused after host %d has restarted", (hostId) => {
    const network = connected();
    const recording = record(network);
    restart(network, hostId, envelope());
    network.run(1000);
    expect([replay(network, recording), exchange(network)]).toEqual([0, 20]);
  });

  it("do not keep the link to a dead host up", () => {
    const network = connected();
    const recording = record(network);
    network.host(1).paused = true;
    for (let i = 0; i < 20; i++) {
      replay(network, recording);
      network.run(100);
    }
    expect(network.host(2).reachable.size).toBe(0);
  });

  it("of C are refused once this project has replaced it", () => {
    const network = connected(1, "passive", (hostId) => (hostId === 1 ? likeC() : envelope()));
    const recording = record(network);
    restart(network, 1, envelope());
    for (let round = 0; round < 3; round++) {
      expect(replay(network, recording)).toBe(0);
      network.run(200);
    }
    expect(exchange(network)).toBe(20);
  });

  it("cause few challenges and answers, however often they come", () => {
    const network = connected();
    const recording = record(network);
    restart(network, 1, envelope());
    network.run(1000);
    replay(network, recording);
    const { counters } = network.host(2).core.hosts.get(1)!.links[0]!;
    counters.clear();
    for (let ms = 0; ms < 1000; ms += 10) {
      replay(network, recording);
      network.run(10);
    }
    expect(counters.tx.ping.packets).toBeLessThan(15);
    expect(counters.tx.pong.packets).toBeLessThan(15);
  });
});

describe("an honest host (spec replay 3, 4)", () => {
  it.each([
    ["this project", "this project", envelope, envelope],
    ["this project", "C", envelope, likeC],
    ["C", "this project", likeC, envelope],
  ])("that ran %s and restarts with %s is heard as soon as its link is up", (_from, _to, before, after) => {
    const network = connected(1, "passive", (hostId) => (hostId === 1 ? before() : envelope()));
    exchange(network);
    restart(network, 1, after());
    expect(exchange(network)).toBe(20);
    expect([...suspicions(network)]).toEqual(["1 is suspected: restarted"]);
    expect(network.host(2).log.join()).not.toContain("Refused");
  });

  it.each([1, 2, 3, 4, 5, 6])("is heard after a restart although datagram %d is lost", (lost) => {
    const network = connected();
    exchange(network);
    let count = 0;
    network.links[0]!.loses = () => ++count === lost;
    const { reachable } = network.start(1, envelope());
    network.until(() => reachable.size === 1, 2000);
    network.until(() => exchange(network) === 20, 200);
  });

  it("is heard after a restart while recorded packets flood both hosts", () => {
    const network = connected();
    const recording = record(network);
    for (const hostId of [1, 2]) network.start(hostId, envelope());
    const tookMs = network.until(() => {
      replay(network, recording);
      for (const datagram of recording)
        network.host(1).core.receive(datagram, 0, datagram.length, "10.0.0.2");
      return network.host(1).reachable.size + network.host(2).reachable.size === 2;
    });
    expect([tookMs < 500, exchange(network)]).toEqual([true, 20]);
  });

  it.each(["passive", "active"] as const)(
    "that is restored from a snapshot draws a new index, with %s links",
    (policy) => {
      const network = connected(2, policy);
      restart(network, 1, envelope(), 77);
      const recording = record(network);
      for (let i = 0; i < 1000; i++) network.host(1).core.multicast(pattern(1));
      network.run(10);
      // With the same random numbers it has the same index, and repeats its counters.
      const { log, reachable } = network.start(1, envelope(), undefined, 77);
      network.until(() => reachable.size === 1, 2000);
      expect(log.join()).toContain("restored from a snapshot");
      expect([exchange(network), replay(network, recording)]).toEqual([20, 0]);
    },
  );

  it.each(["passive", "active", "rr"] as const)(
    "keeps a link up that is 300 ms slower than another, under full load with the policy %s",
    { tags: "slow" },
    (policy) => {
      const network = connected(2, policy);
      network.links[1]!.delayMs = 300;
      network.run(2000);
      const { received, log, core } = network.host(2);
      log.length = 0;
      const { rx } = core.hosts.get(1)!.links[1]!.counters;
      const pings = rx.ping.packets;
      // More packets than a window holds overtake a ping of the slow link, except with rr, which waits for that link.
      const count = policy === "rr" ? 1000 : 17_000;
      network.host(1).core.checkLinks(2);
      for (let i = 0; i < count; i++) {
        network.host(1).core.multicast(pattern(1));
        if (i % 100 === 0) network.run(1);
      }
      network.run(400);
      expect(rx.ping.packets).toBeGreaterThan(pings);
      expect([received.length, core.replays.packets, log]).toEqual([count, 0, []]);
    },
  );

  it("behind a one-way link is reported, although it can prove nothing", () => {
    const network = new VirtualLinks(2, 1, {}, () => envelope());
    network.links[0]!.dropsTo.add(2);
    network.until(() => network.host(1).core.isOneWay(2), 8000);
    network.links[0]!.dropsTo.clear();
    network.until(() => exchange(network) === 20, 3000);
    expect(network.host(1).core.isOneWay(2)).toBe(false);
  });

  it("loses no message and is not suspected while encryption is turned on and the key is changed", () => {
    const envelopes = [1, 2].map(() => new ChangingEnvelope(BARE_ENVELOPE));
    const network = connected(1, "passive", (hostId) => envelopes[hostId - 1]!);
    for (const key of [1, 2])
      for (const step of ["accept", "activate", "forget"] as const)
        for (const changing of envelopes) {
          changing[step](envelope(key));
          expect(exchange(network)).toBe(20);
        }
    expect([network.host(2).core.isProven(1), ...suspicions(network)]).toEqual([true]);
  });
});

it("a lasting replay is logged every ten minutes in the end", () => {
  const lines: string[] = [];
  const report = new ReplayReport((_level, text) => lines.push(text));
  for (let second = 0; second < 3600; second++) report.refused(1, "repeated", "10.0.0.1", second * 1000);
  expect(lines.at(-1)).toContain("(599 more suppressed)");
});
