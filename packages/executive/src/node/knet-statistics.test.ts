import { StatisticsMap } from "@corosync/cmap/internal";
import { BARE_ENVELOPE } from "@corosync/crypto/internal";
import { bigValue, plainValue } from "@corosync/icmap/internal";
import { KnetCore, type KnetTopology } from "@corosync/knet";
import { createCompression } from "@corosync/knet/internal";
import { describe, expect, it } from "vitest";
import { KnetStatistics } from "./knet-statistics.ts";

/** The keys of a link, as `corosync-cmapctl -m stats stats.knet.` of corosync 3.1.7 shows them, and our two. */
const LINK_KEYS =
  `connected u8, down_count u32, enabled u8, latency_ave u32, latency_last u32, latency_max u32, latency_min u32,
latency_samples u32, mtu u32, ping_loss u32, queue_delay u32, rx_data_bytes u64, rx_data_packets u64, rx_ping_bytes u64, rx_ping_packets u64,
rx_pmtu_bytes u64, rx_pmtu_packets u64, rx_pong_bytes u64, rx_pong_packets u64, rx_total_bytes u64,
rx_total_packets u64, rx_total_retries u64, tx_data_bytes u64, tx_data_errors u32, tx_data_packets u64,
tx_data_retries u32, tx_ping_bytes u64, tx_ping_errors u32, tx_ping_packets u64, tx_ping_retries u32,
tx_pmtu_bytes u64, tx_pmtu_errors u32, tx_pmtu_packets u64, tx_pmtu_retries u32, tx_pong_bytes u64,
tx_pong_errors u32, tx_pong_packets u64, tx_pong_retries u32, tx_total_bytes u64, tx_total_errors u64,
tx_total_packets u64, up_count u32`.split(/,\s+/);
/** The keys of the handle, which all have the type u64. */
const HANDLE_KEYS =
  `rx_compress_time_ave rx_compress_time_max rx_compress_time_min rx_compressed_original_bytes
rx_compressed_packets rx_compressed_size_bytes rx_crypt_packets rx_crypt_time_ave rx_crypt_time_max rx_crypt_time_min
tx_compress_time_ave tx_compress_time_max tx_compress_time_min tx_compressed_original_bytes tx_compressed_packets
tx_compressed_size_bytes tx_crypt_byte_overhead tx_crypt_packets tx_crypt_time_ave tx_crypt_time_max tx_crypt_time_min
tx_uncompressed_packets`.split(/\s+/);

function topology(hostIds: readonly number[]): KnetTopology {
  const times = { priority: 1, pingIntervalMs: 750, pongTimeoutMs: 1500, pongCount: 2, latencySamples: 2048 };
  return {
    hostId: 1,
    hosts: hostIds.map((hostId) => ({ hostId, addresses: [`10.0.0.${hostId}`, `10.0.1.${hostId}`] })),
    links: [times, times],
    policy: "passive",
    mtuBytes: 0,
    mtuSearchIntervalMs: 30_000,
  };
}

function open() {
  const compression = createCompression({ model: "none", level: 0, thresholdBytes: 0 });
  const core = new KnetCore(topology([1, 2]), BARE_ENVELOPE, compression, {
    now: () => 0,
    fillRandom: () => undefined,
    send: (link, hostIds, { count }, refused) => {
      if (link === 1) refused(hostIds[0]!, count, "EPERM");
      return false;
    },
    deliver: () => undefined,
    reachable: () => undefined,
    oneWay: () => undefined,
    log: () => undefined,
  });
  const map = new StatisticsMap();
  return { core, map, statistics: new KnetStatistics(map, core, 1) };
}

/** The keys after a prefix, with their types. */
function keysOf(map: StatisticsMap, prefix: string): string[] {
  const found: string[] = [];
  for (let key = map.nextKey(prefix, null); key !== undefined; key = map.nextKey(prefix, key))
    found.push(`${key.slice(prefix.length)} ${map.shape(key)?.type}`);
  return found;
}

describe("the statistics of knet (spec knet 14)", () => {
  it("have every key of C, with its type, for each link and for what a node sends to itself", () => {
    const { map } = open();
    for (const link of ["node1.link0", "node2.link0", "node2.link1"])
      expect(keysOf(map, `stats.knet.${link}.`)).toEqual(LINK_KEYS);
    expect(keysOf(map, "stats.knet.handle.")).toEqual(HANDLE_KEYS.map((key) => `${key} u64`));
  });

  it.each([468, 2000])("show the latest round trip of %i ms, which the average hides", (rttMs) => {
    const { core, map } = open();
    const link = core.hosts.get(2)!.links[0]!;
    for (let sentMs = 0; sentMs < 100; sentMs++) link.answered(sentMs, sentMs + 1);
    link.answered(1000, 1000 + rttMs);
    expect(plainValue(map.get("stats.knet.node2.link0.latency_last")!)).toBe(1000 * rttMs);
    expect(plainValue(map.get("stats.knet.node2.link0.latency_ave")!)).toBeLessThan(10_000);
  });

  it("are reset when cleared", () => {
    const { core, map } = open();
    core.tick();
    const pings = () => map.get("stats.knet.node2.link1.tx_ping_packets");
    expect(pings()).toEqual(bigValue("u64", 1n));
    map.set("stats.clear.knet");
    expect(pings()).toEqual(bigValue("u64", 0n));
  });

  it("count the datagrams that this machine refuses to send", () => {
    const { core, map } = open();
    core.tick();
    expect(map.get("stats.knet.node2.link0.tx_total_errors")).toEqual(bigValue("u64", 0n));
    expect(map.get("stats.knet.node2.link1.tx_total_errors")).toEqual(bigValue("u64", 1n));
  });

  it("keep only the state of each link when cleared, as in C", () => {
    const { core, map } = open();
    core.tick();
    core.hosts.get(2)!.links[0]!.answered(0, 5);
    map.set("stats.clear.knet");
    const keys = keysOf(map, "").map((line) => line.split(" ")[0]!);
    const kept = keys.filter((key) => Number(plainValue(map.get(key)!)) !== 0);
    expect(kept.filter((key) => !/\.(enabled|connected|mtu)$/.test(key))).toEqual([]);
  });

  it("are added and removed with the links", () => {
    const { core, map, statistics } = open();
    core.setTopology(topology([1, 3]));
    statistics.update();
    expect(keysOf(map, "stats.knet.node2.")).toEqual([]);
    expect(keysOf(map, "stats.knet.node3.link0.")).toEqual(LINK_KEYS);
  });
});
