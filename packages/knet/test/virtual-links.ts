import { Authkey, createEnvelope, type PacketEnvelope } from "@corosync/crypto";
import { BARE_ENVELOPE } from "@corosync/crypto/internal";
import { KnetCore } from "../src/knet-core.ts";
import type { Datagrams, KnetTopology } from "../src/knet-environment.ts";
import { TICK_MS } from "../src/link.ts";
import { createCompression } from "../src/message-compression.ts";

const PLAIN = createCompression({ model: "none", level: 0, thresholdBytes: 0 });

/** The faults and the delay of one link. */
export interface VirtualLink {
  cut: boolean;
  /** Longer datagrams are silently dropped. */
  passesBytes: number;
  /** The MTU of the hosts' routes. */
  routeMtuBytes: number;
  delayMs: number;
  /** Until this time datagrams wait at their sender, as they do for a lost carrier. */
  heldUntilMs: number;
  /** Decides whether to drop a datagram. */
  loses: (datagram: Uint8Array) => boolean;
  /** How many times each datagram arrives. */
  copies: number;
  /** Whether the senders' driver silently drops the datagrams that it is asked to segment. */
  dropsSegmented: boolean;
  /** Hosts that receive nothing, as if their port were closed. */
  readonly dropsTo: Set<number>;
}

export interface VirtualHost {
  readonly core: KnetCore;
  readonly received: { readonly from: number; readonly message: Uint8Array }[];
  readonly log: string[];
  readonly reachable: Set<number>;
  /** A paused host neither ticks nor reads. */
  paused: boolean;
}

const keyOf = (byte: number): Authkey => new Authkey(new Uint8Array(200).fill(byte));

export function envelope(byte = 1): PacketEnvelope {
  let next = 0;
  const fillRandom = (bytes: Uint8Array) => {
    for (let i = 0; i < bytes.length; i++) bytes[i] = next++ * 7;
  };
  return createEnvelope({ cipher: "aes256", hash: "sha256", key: keyOf(byte), fillRandom, format: "knet" })!;
}

/** Hosts 1 to `count` on faulty links, in virtual time. */
export class VirtualLinks {
  nowMs = 1000;
  readonly links: VirtualLink[];
  readonly hosts = new Map<number, VirtualHost>();
  /** Datagrams in flight, by when they arrive. */
  readonly #events: { readonly atMs: number; readonly happen: () => void }[] = [];
  #starts = 0;
  /** Whether the hosts that start from now on have connected sockets, as they do without koffi. */
  hasConnectedSockets = false;
  /** How many more datagrams to a deleted host cause "port unreachable". Only a connected socket reports it. */
  icmpErrorsLeft = 0;
  readonly topology: Omit<KnetTopology, "hostId">;

  constructor(
    count: number,
    links: number,
    changes: Partial<Omit<KnetTopology, "hostId">> = {},
    envelopeOf: (hostId: number) => PacketEnvelope = () => BARE_ENVELOPE,
  ) {
    this.links = Array.from({ length: links }, () => ({
      cut: false,
      passesBytes: 65_507,
      routeMtuBytes: 1500,
      delayMs: 0.2,
      heldUntilMs: 0,
      loses: () => false,
      copies: 1,
      dropsSegmented: false,
      dropsTo: new Set<number>(),
    }));
    this.topology = {
      hosts: Array.from({ length: count }, (_, i) => ({
        hostId: i + 1,
        addresses: this.links.map((_, link) => `10.0.${link}.${i + 1}`),
      })),
      links: this.links.map(() => ({
        priority: 1,
        pingIntervalMs: 750,
        pongTimeoutMs: 1500,
        pongCount: 2,
        latencySamples: 2048,
      })),
      policy: "passive",
      mtuBytes: 0,
      mtuSearchIntervalMs: 30_000,
      ...changes,
    };
    for (let hostId = 1; hostId <= count; hostId++) this.start(hostId, envelopeOf(hostId));
  }

  host(hostId: number): VirtualHost {
    return this.hosts.get(hostId)!;
  }

  /** Starts a host, or restarts one with empty state. @param seed decides its random numbers */
  start(
    hostId: number,
    sealedBy: PacketEnvelope = BARE_ENVELOPE,
    compression = PLAIN,
    seed = ++this.#starts,
  ): VirtualHost {
    let random = seed * 7919;
    const received: VirtualHost["received"] = [];
    const log: string[] = [];
    const reachable = new Set<number>();
    const sendConnected = (link: number, to: number, bytes: Uint8Array) => {
      const datagrams = {
        bytes,
        offsets: Uint32Array.of(0),
        lengths: Uint32Array.of(bytes.length),
        count: 1,
      };
      this.#send(hostId, link, [to], datagrams, () => core.portUnreachable(link, `10.0.${link}.${to}`));
    };
    const core: KnetCore = new KnetCore({ ...this.topology, hostId }, sealedBy, compression, {
      now: () => this.nowMs,
      fillRandom: (bytes) => {
        for (let i = 0; i < bytes.length; i++) {
          random = (random * 48_271) % 0x7fffffff;
          bytes[i] = random >> 8;
        }
      },
      send: (link, hostIds, datagrams) => this.#send(hostId, link, hostIds, datagrams),
      sendConnected: this.hasConnectedSockets ? sendConnected : undefined,
      routeMtuBytes: (link) => this.links[link]!.routeMtuBytes,
      deliver: (message, from) => received.push({ from, message: message.copy() }),
      reachable: (other, is) => (is ? reachable.add(other) : reachable.delete(other)),
      oneWay: (other, link, is) => log.push(`${other} is ${is ? "one-way" : "two-way"} on ${link}`),
      suspect: (other, evidence) => log.push(`${other} is suspected: ${evidence}`),
      log: (_level, text) => log.push(text),
    });
    const host: VirtualHost = { core, received, log, reachable, paused: false };
    this.hosts.set(hostId, host);
    const tick = () => {
      if (this.hosts.get(hostId) !== host) return;
      if (!host.paused) core.tick();
      this.#at(this.nowMs + TICK_MS, tick);
    };
    this.#at(this.nowMs + hostId, tick);
    return host;
  }

  #send(
    from: number,
    link: number,
    to: readonly number[],
    datagrams: Datagrams,
    refused?: () => void,
  ): boolean {
    const { cut, passesBytes, delayMs, heldUntilMs, loses, copies, dropsTo } = this.links[link]!;
    if (this.links[link]!.dropsSegmented && datagrams.count > 1 && datagrams.maySegment) return false;
    for (const hostId of to) {
      for (let i = 0; i < datagrams.count; i++) {
        const at = datagrams.offsets[i]!;
        const bytes = datagrams.bytes.slice(at, at + datagrams.lengths[i]!);
        if (cut || bytes.length > passesBytes || dropsTo.has(hostId) || loses(bytes)) continue;
        const arrive = () => {
          const host = this.hosts.get(hostId);
          if (host?.paused) this.#at(this.nowMs + 1, arrive);
          else if (host) host.core.receive(bytes, 0, bytes.length, `10.0.${link}.${from}`);
          else if (this.icmpErrorsLeft-- > 0) refused?.();
        };
        for (let copy = 0; copy < copies; copy++)
          this.#at(Math.max(this.nowMs, heldUntilMs) + delayMs * (copy + 1), arrive);
      }
    }
    return false;
  }

  #at(atMs: number, happen: () => void): void {
    // A binary search, because a slow link under load has thousands of datagrams in flight.
    let [low, high] = [0, this.#events.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#events[middle]!.atMs > atMs) high = middle;
      else low = middle + 1;
    }
    this.#events.splice(low, 0, { atMs, happen });
  }

  /** Lets time pass. */
  run(durationMs: number): void {
    const endMs = this.nowMs + durationMs;
    while (this.#events.length > 0 && this.#events[0]!.atMs <= endMs) {
      const { atMs, happen } = this.#events.shift()!;
      this.nowMs = atMs;
      happen();
    }
    this.nowMs = endMs;
  }

  /** Advances time until the condition holds, and returns the time that took. */
  until(holds: () => boolean, limitMs = 60_000): number {
    const startMs = this.nowMs;
    while (!holds()) {
      if (this.nowMs - startMs > limitMs) throw new Error(`not within ${limitMs} ms`);
      this.run(10);
    }
    return this.nowMs - startMs;
  }
}

/** Returns bytes that vary with their position. */
export function pattern(length: number, seed = 0): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let i = 0; i < length; i++) bytes[i] = i * 31 + (i >> 8) + seed;
  return bytes;
}
