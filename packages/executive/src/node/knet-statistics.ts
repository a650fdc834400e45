import type { Statistic, StatisticsMap } from "@corosync/cmap/internal";
import { count } from "@corosync/cmap/internal";
import { bigValue } from "@corosync/icmap/internal";
import type { KnetCore } from "@corosync/knet";
import {
  type KnetCounters,
  type Link,
  LinkCounters,
  type Traffic,
  type WorkTimes,
} from "@corosync/knet/internal";
import { LOOPBACK_MTU_BYTES } from "./knet-control.ts";

/** The largest values of the types. As in C, a minimum has this value until the first sample. */
const U32_MAX = 0xffff_ffff;
const U64_MAX = 2n ** 64n - 1n;
const US_PER_MS = 1000;

/** Shows the links of knet as `stats.knet.*` (spec knet 14). */
export class KnetStatistics {
  readonly #statistics: StatisticsMap;
  readonly #core: KnetCore;
  /** The links that have keys. */
  #links: ReadonlyMap<string, Link> = new Map();

  /** @param self the id of this node */
  constructor(statistics: StatisticsMap, core: KnetCore, self: number) {
    this.#statistics = statistics;
    this.#core = core;
    for (const [name, statistic] of Object.entries(ofHandle(core.counters)))
      statistics.add(`stats.knet.handle.${name}`, statistic);
    const toItself = new LinkCounters();
    for (const [name, statistic] of Object.entries(linkToItself(core.counters, toItself)))
      statistics.add(`stats.knet.node${self}.link0.${name}`, statistic);
    statistics.onClear("knet", () => {
      core.counters.clear();
      toItself.clear();
      for (const link of this.#links.values()) link.counters.clear();
    });
    this.update();
  }

  /** Adds and removes keys after hosts or links have changed. */
  update(): void {
    const links = new Map<string, Link>();
    for (const { id, links: own } of this.#core.hosts.values()) {
      for (const link of own)
        if (link !== undefined) links.set(`stats.knet.node${id}.link${link.number}.`, link);
    }
    for (const [prefix, link] of this.#links) {
      if (links.get(prefix) === link) continue;
      for (const name of Object.keys(ofLink(link, this.#core))) this.#statistics.remove(prefix + name);
    }
    for (const [prefix, link] of links) {
      if (this.#links.get(prefix) === link) continue;
      for (const [name, statistic] of Object.entries(ofLink(link, this.#core)))
        this.#statistics.add(prefix + name, statistic);
    }
    this.#links = links;
  }
}

/** The link of a node to itself, which is always up. */
function linkToItself({ toSelf }: KnetCounters, counters: LinkCounters): Readonly<Record<string, Statistic>> {
  return {
    enabled: count("u8", () => 1),
    connected: count("u8", () => 1),
    mtu: count("u32", () => LOOPBACK_MTU_BYTES),
    ping_loss: count("u32", () => 0),
    queue_delay: count("u32", () => 0),
    ...ofCounters(counters),
    ...traffic("tx", { ...counters.tx, data: toSelf }),
    up_count: count("u32", () => counters.configurations),
    down_count: count("u32", () => 0),
  };
}

/** These are always 0. C retries a datagram for which the kernel has no room, whereas here it waits in a queue. */
const NO_RETRIES: Readonly<Record<string, Statistic>> = {
  tx_pmtu_retries: count("u32", () => 0),
  tx_ping_retries: count("u32", () => 0),
  tx_pong_retries: count("u32", () => 0),
  tx_data_retries: count("u32", () => 0),
  rx_total_retries: count("u64", () => 0),
};

function ofLink(link: Link, core: KnetCore): Readonly<Record<string, Statistic>> {
  return {
    enabled: count("u8", () => 1),
    connected: count("u8", () => (link.connected ? 1 : 0)),
    mtu: count("u32", () => core.linkMtuBytes(link)),
    // In percent and in microseconds. C has neither key.
    ping_loss: count("u32", () => link.lossPercent),
    queue_delay: count("u32", () =>
      link.queue.state === "slow" ? Math.min(US_PER_MS * link.queue.delayMs, U32_MAX) : 0,
    ),
    ...ofCounters(link.counters),
  };
}

function ofCounters(counters: LinkCounters): Readonly<Record<string, Statistic>> {
  return {
    latency_min: count("u32", () => Math.min(counters.latencyMinUs, U32_MAX)),
    latency_max: count("u32", () => counters.latencyMaxUs),
    latency_ave: count("u32", () => counters.latencyMeanUs),
    // C lacks this key. The average spans many minutes, and hides a queue that has just formed.
    latency_last: count("u32", () => Math.min(counters.latencyLastUs, U32_MAX)),
    latency_samples: count("u32", () => counters.latencySamples),
    up_count: count("u32", () => counters.ups),
    // C counts the configuration of a link as its first time down.
    down_count: count("u32", () => counters.downs + counters.configurations),
    ...traffic("tx", counters.tx),
    ...traffic("rx", counters.rx),
    tx_pmtu_errors: count("u32", () => counters.txErrors.pmtu),
    tx_ping_errors: count("u32", () => counters.txErrors.ping),
    tx_pong_errors: count("u32", () => counters.txErrors.pong),
    tx_data_errors: count("u32", () => counters.txErrors.data),
    tx_total_errors: count("u64", () => Object.values(counters.txErrors).reduce((sum, one) => sum + one)),
    ...NO_RETRIES,
  };
}

function traffic(direction: "tx" | "rx", kinds: LinkCounters["tx"]): Readonly<Record<string, Statistic>> {
  const readers: Record<string, Statistic> = {};
  const total = (field: keyof Traffic) => () =>
    Object.values(kinds).reduce((sum, kind) => sum + kind[field], 0);
  for (const field of ["packets", "bytes"] as const) {
    for (const [name, kind] of Object.entries(kinds))
      readers[`${direction}_${name}_${field}`] = count("u64", () => kind[field]);
    readers[`${direction}_total_${field}`] = count("u64", total(field));
  }
  return readers;
}

function ofHandle(counters: KnetCounters): Readonly<Record<string, Statistic>> {
  const { txCompressed, rxCompressed, txCrypt, rxCrypt } = counters;
  return {
    tx_uncompressed_packets: count("u64", () => counters.txUncompressedPackets),
    tx_crypt_byte_overhead: count("u64", () => counters.txCryptOverheadBytes),
    tx_crypt_packets: count("u64", () => txCrypt.packets),
    rx_crypt_packets: count("u64", () => rxCrypt.packets),
    ...times("tx_crypt_time", txCrypt.times),
    ...times("rx_crypt_time", rxCrypt.times),
    ...compression("tx", txCompressed),
    ...compression("rx", rxCompressed),
  };
}

function compression(
  direction: string,
  counters: KnetCounters["txCompressed"],
): Readonly<Record<string, Statistic>> {
  return {
    [`${direction}_compressed_packets`]: count("u64", () => counters.packets),
    [`${direction}_compressed_original_bytes`]: count("u64", () => counters.originalBytes),
    [`${direction}_compressed_size_bytes`]: count("u64", () => counters.compressedBytes),
    ...times(`${direction}_compress_time`, counters.times),
  };
}

function times(name: string, work: WorkTimes): Readonly<Record<string, Statistic>> {
  const least = () => (Number.isFinite(work.minNs) ? BigInt(Math.trunc(work.minNs)) : U64_MAX);
  return {
    [`${name}_min`]: { type: "u64", read: () => bigValue("u64", least()) },
    [`${name}_max`]: count("u64", () => work.maxNs),
    [`${name}_ave`]: count("u64", () => work.meanNs),
  };
}
