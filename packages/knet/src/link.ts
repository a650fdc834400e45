import type { PathMtu } from "./path-mtu.ts";
import { PingLoss } from "./ping-loss.ts";

/** The interval at which `KnetCore.tick` must be called to check the links. */
export const TICK_MS = 200;

/** A link is one-way when the host pings us but ignores this many of our pings, or twice as many if it is lossy. */
const ONE_WAY_PINGS = 8;

/** The priority of a link and the settings for monitoring it. They are the same for all hosts (spec knet 4.2). */
export interface LinkTimes {
  /** The policy "passive" uses the link with the highest priority, 0 to 255. */
  readonly priority: number;
  readonly pingIntervalMs: number;
  /** The link goes down after this time (at least two ticks) plus twice the mean latency without an answer. */
  readonly pongTimeoutMs: number;
  /** The link comes up when more than this number of answers have arrived. */
  readonly pongCount: number;
  /** The approximate number of recent answers over which the latency is averaged. */
  readonly latencySamples: number;
}

/** The packet and byte counts for one kind of datagram. */
export interface Traffic {
  packets: number;
  bytes: number;
}

type Direction = Readonly<Record<"data" | "ping" | "pong" | "pmtu", Traffic>>;

/**
 * Counts the traffic of a link since its creation or the last `clear`. Sent bytes are counted after sealing, and
 * received bytes after opening.
 */
export class LinkCounters {
  readonly tx: Direction = direction();
  readonly rx: Direction = direction();
  /** The datagrams of `tx` that this machine refused to send. */
  txErrors = { data: 0, ping: 0, pong: 0, pmtu: 0 };
  /** Why it refused the latest ping, such as `EPERM`, or null. */
  pingError: string | null = null;
  /** 1 until the counters are cleared. C counts the configuration of a link among its `downs`. */
  configurations = 1;
  ups = 0;
  downs = 0;
  latencyMinUs = Number.POSITIVE_INFINITY;
  latencyMaxUs = 0;
  /** The link has an average of its own for its timeouts, which `clear` must not change. */
  latencyMeanUs = 0;
  latencySamples = 0;

  /** Records a round trip. The average has the weight of at most `samplesMax` of them. */
  addLatency(latencyUs: number, samplesMax: number): void {
    this.latencySamples = Math.min(this.latencySamples + 1, samplesMax);
    this.latencyMeanUs += (latencyUs - this.latencyMeanUs) / this.latencySamples;
    this.latencyMinUs = Math.min(this.latencyMinUs, latencyUs);
    this.latencyMaxUs = Math.max(this.latencyMaxUs, latencyUs);
  }

  /** Sets all counters to zero. */
  clear(): void {
    for (const traffic of [...Object.values(this.tx), ...Object.values(this.rx)]) {
      traffic.packets = 0;
      traffic.bytes = 0;
    }
    this.txErrors = { data: 0, ping: 0, pong: 0, pmtu: 0 };
    this.configurations = 0;
    this.ups = 0;
    this.downs = 0;
    this.latencyMinUs = 0;
    this.latencyMaxUs = 0;
    this.latencyMeanUs = 0;
    this.latencySamples = 0;
  }
}

function direction(): Direction {
  const none = (): Traffic => ({ packets: 0, bytes: 0 });
  return { data: none(), ping: none(), pong: none(), pmtu: none() };
}

export function count(traffic: Traffic, bytes: number): void {
  traffic.packets++;
  traffic.bytes += bytes;
}

/** Hosts that the same datagrams reach on one link. */
export interface Route {
  readonly link: number;
  readonly links: readonly Link[];
  readonly hostIds: readonly number[];
}

/**
 * One path to one host (spec knet 5). Pings are sent at an interval. Several answers in a row bring the link up, and it
 * goes down when none arrives within the timeout. The timeout is the same from the start. C multiplies it by ten in the
 * first seconds of a link, so a link that fails during that time causes a token loss.
 */
export class Link {
  readonly counters = new LinkCounters();
  /** The route that reaches only this host. */
  readonly route: Route;
  connected = false;
  /** When the link last went down, the oldest first. */
  readonly failuresMs: number[] = [];
  /** The mean round-trip time of a ping. */
  latencyUs = 0;
  samples = 0;
  readonly loss = new PingLoss();
  /** The loss of the recent pings in percent, as of the host's last answer. It counts both directions together. */
  lossPercent = 0;
  /** Whether the log has named the link as lossy. */
  isLossy = false;
  /** Whether the link carries no messages although it is up, because it loses far more than another that is as fast. */
  isAvoided = false;
  /** Whether the host has said "port unreachable" here since its last answer. */
  isRefused = false;
  /** Whether a ping from the connected socket has been answered, so that no firewall rejects that socket's port. */
  acceptsConnected = false;
  #pingedMs = Number.NEGATIVE_INFINITY;
  #unanswered = false;
  /** The time of the last answer, or -1 if there has been none since the link went down. */
  #answeredMs = -1;
  #answers = 0;
  /** When the ping of the last of these answers was sent. */
  #countedMs = Number.NEGATIVE_INFINITY;
  /** The number of our pings that the host has ignored while pinging us, or -1 while it answers. */
  #ignoredPings = -1;
  #oneWay = false;
  #heardMs = Number.NEGATIVE_INFINITY;

  constructor(
    readonly hostId: number,
    readonly number: number,
    /** Numeric address of the host on this link. */
    readonly address: string,
    public mtu: PathMtu,
    public times: LinkTimes,
  ) {
    this.route = { link: number, links: [this], hostIds: [hostId] };
  }

  /** Whether the host has answered recently. The path can be probed only if it has. */
  get answers(): boolean {
    return this.#answeredMs >= 0;
  }

  /** Whether the host has pinged us recently but does not hear us. */
  isOneWay(nowMs: number): boolean {
    return this.#oneWay && this.#isHeard(nowMs);
  }

  #isHeard(nowMs: number): boolean {
    return nowMs - this.#heardMs < 3 * this.times.pingIntervalMs + TICK_MS;
  }

  /**
   * Records a ping from the host, which should therefore hear our pings too. Returns true at the moment when the link
   * turns out to be one-way.
   */
  pingReceived(nowMs: number): boolean {
    // A host that was silent itself may not have been there to answer.
    if (this.#ignoredPings < 0 || !this.#isHeard(nowMs)) this.#ignoredPings = 0;
    this.#heardMs = nowMs;
    if (this.#oneWay || this.#ignoredPings < ONE_WAY_PINGS * (this.isLossy ? 2 : 1)) return false;
    this.#oneWay = true;
    return true;
  }

  /** Forgets the unanswered pings, because the host had no process that could have answered them. */
  excuseSilence(): void {
    this.#ignoredPings = -1;
    this.loss.forgetOutage();
  }

  /** Records that the host has answered, and returns whether the link counted as one-way until now. */
  pongReceived(): boolean {
    const wasOneWay = this.#oneWay;
    this.#oneWay = false;
    this.#ignoredPings = -1;
    return wasOneWay;
  }

  /**
   * Whether to ping in this tick, because the interval would end before the next one. An unanswered ping is repeated at
   * once; otherwise a single lost packet would take the link down, as it does in C. A link that has never been up is
   * pinged on every tick once the host answers, so that a starting cluster gets its links quickly.
   * @param repeatMs the least wait for an answer; at most a third of the interval applies
   */
  isPingDue(nowMs: number, repeatMs: number): boolean {
    const waitedMs = nowMs - this.#pingedMs;
    if (this.#unanswered && waitedMs < Math.min(repeatMs, this.times.pingIntervalMs / 3)) return false;
    if (!this.connected && this.#answers > 0 && this.counters.ups === 0) return true;
    if (this.connected && this.#unanswered && waitedMs > (2 * this.latencyUs) / 1000) return true;
    return waitedMs + TICK_MS > this.times.pingIntervalMs;
  }

  /** Records that a ping was sent. */
  pinged(nowMs: number): void {
    this.#pingedMs = nowMs;
    this.#unanswered = true;
    this.checked(nowMs);
    if (this.#ignoredPings >= 0) this.#ignoredPings++;
  }

  /** Records an additional ping. Many of these fit into a short pause of the host, so they do not count as ignored. */
  checked(nowMs: number): void {
    if (this.connected) this.loss.pinged(nowMs);
  }

  /** Records the answer to a ping sent at `sentMs`, and returns whether it brings the link up. */
  answered(sentMs: number, nowMs: number): boolean {
    const latencyMs = nowMs - sentMs;
    // An impossible timestamp comes from an earlier process at this address, or is forged.
    if (!(latencyMs >= 0 && Number.isFinite(latencyMs))) return false;
    this.#answeredMs = nowMs;
    this.#unanswered = false;
    this.isRefused = false;
    this.loss.answered(sentMs, nowMs);
    const { pongTimeoutMs, latencySamples, pongCount, pingIntervalMs } = this.times;
    if (latencyMs > pongTimeoutMs) return false;
    this.#measure(latencyMs * 1000, latencySamples);
    if (this.connected) return false;
    // After a failure, `pongCount` stands for a time, which additional pings must not shorten.
    const isAdditional = sentMs - this.#countedMs + TICK_MS <= pingIntervalMs;
    if (isAdditional && this.failuresMs.length > 0) return false;
    this.#countedMs = sentMs;
    this.#answers++;
    return this.#answers > pongCount;
  }

  #measure(latencyUs: number, latencySamples: number): void {
    const { counters } = this;
    this.samples = Math.min(this.samples + 1, latencySamples);
    this.latencyUs += (latencyUs - this.latencyUs) / this.samples;
    counters.addLatency(latencyUs, latencySamples);
  }

  /** Whether the host has not answered for too long. */
  isLost(nowMs: number): boolean {
    const timeoutMs = Math.max(this.times.pongTimeoutMs, 2 * TICK_MS) + (2 * this.latencyUs) / 1000;
    return this.#answeredMs >= 0 && nowMs - this.#answeredMs >= timeoutMs;
  }

  /**
   * Extends the timeout by `pauseMs`, during which this process was paused and could not receive answers. An answer that
   * has been read since then has already restarted it.
   */
  extendTimeouts(pauseMs: number, nowMs: number): void {
    if (this.#answeredMs >= 0) this.#answeredMs = Math.min(nowMs, this.#answeredMs + pauseMs);
  }

  /** Marks the link as up. */
  up(): void {
    this.connected = true;
    this.counters.ups++;
  }

  /** Marks the link as down and resets the count of answers. Returns whether the link was up. */
  down(): boolean {
    const wasUp = this.connected;
    this.connected = false;
    this.#answeredMs = -1;
    this.#answers = 0;
    this.mtu.restart();
    this.loss.forgetOutage();
    if (wasUp) this.counters.downs++;
    return wasUp;
  }
}
