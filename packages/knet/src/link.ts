import { invariantViolated, Probation } from "@corosync/support";
import { LastingDelay } from "./lasting-delay.ts";
import { OneWayWatch } from "./one-way-watch.ts";
import type { PathMtu } from "./path-mtu.ts";
import { PingLoss } from "./ping-loss.ts";
import { PingWindow } from "./ping-window.ts";
import { QueueDelay } from "./queue-delay.ts";

/** The interval at which `KnetCore.tick` must be called to check the links. */
export const TICK_MS = 200;

/** The number of a link's failures whose times are kept. */
const FAILURES_KEPT = 32;
/** A link becomes lossy when it has lost this many of its recent pings. */
const LOSSY_PINGS = 4;
/** A lossy link is clean again when it has lost at most this many. */
const CLEAN_PINGS = 1;
/** A link that has failed must answer so many pings in a row. Each return of a lossy link starts a merge that stalls. */
const PROOF_ANSWERS = 6;

/** The priority of a link and the settings for monitoring it. They are the same for all hosts (spec knet 4.2). */
export interface LinkTimes {
  /** The policy "passive" uses the link with the highest priority, 0 to 255. */
  readonly priority: number;
  readonly pingIntervalMs: number;
  /** The ping interval while the link is not up, unless it flaps. It decides how soon the link returns. Default: `pingIntervalMs`. */
  readonly downPingIntervalMs?: number;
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
  /** As in C, these are the extremes of the average, not of the round trips. */
  latencyMinUs = Number.POSITIVE_INFINITY;
  latencyMaxUs = 0;
  /** The link has an average of its own for its timeouts, which `clear` must not change. */
  latencyMeanUs = 0;
  latencySamples = 0;
  /** The round trip of the latest answer, even if it came too late to count for the average. */
  latencyLastUs = 0;

  /** Records a round trip. The average has the weight of at most `samplesMax` of them. */
  addLatency(latencyUs: number, samplesMax: number): void {
    this.latencySamples = Math.min(this.latencySamples + 1, samplesMax);
    this.latencyMeanUs += (latencyUs - this.latencyMeanUs) / this.latencySamples;
    this.latencyMinUs = Math.min(this.latencyMinUs, this.latencyMeanUs);
    this.latencyMaxUs = Math.max(this.latencyMaxUs, this.latencyMeanUs);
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
    this.latencyLastUs = 0;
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

/** A link is probing from the host's first answer until enough have come. `answeredMs` is the time of the last one. */
type LinkState =
  | { readonly name: "down" }
  | { readonly name: "probing"; answeredMs: number; answers: number }
  | { readonly name: "up"; readonly sinceMs: number; answeredMs: number };

/**
 * One path to one host (spec knet 5). Pings are sent at an interval. Several answers in a row bring the link up, and it
 * goes down when none arrives within the timeout. The timeout is the same from the start. C multiplies it by ten in the
 * first seconds of a link, so a link that fails during that time causes a token loss.
 */
export class Link {
  readonly counters = new LinkCounters();
  /** The route that reaches only this host. */
  readonly route: Route;
  readonly loss = new PingLoss();
  readonly pings = new PingWindow();
  readonly queue = new QueueDelay();
  readonly lastingDelay = new LastingDelay();
  readonly #oneWay = new OneWayWatch();
  readonly #failuresMs: number[] = [];
  #state: LinkState = { name: "down" };
  /** Set from a failure until the link is up again. */
  #probation: Probation | null = null;
  #latencyUs = 0;
  #samples = 0;
  /** When the last round trip ended that the counters include. */
  #sampledMs = Number.NEGATIVE_INFINITY;
  #lossPercent = 0;
  #isLossy = false;
  #isBehind = false;
  #isAvoided = false;
  #isRefused = false;
  /** Whether the link failed again soon after its last return. */
  #isFlapping = false;
  #acceptsConnected = false;
  #pingedMs = Number.NEGATIVE_INFINITY;
  #unanswered = false;
  /** When the last ping was sent whose answer counted towards bringing the link up. */
  #countedMs = Number.NEGATIVE_INFINITY;
  /** When the host last pinged us. */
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

  get connected(): boolean {
    return this.#state.name === "up";
  }

  /** Whether the host has answered recently. The path can be probed only if it has. */
  get answers(): boolean {
    return this.#state.name !== "down";
  }

  /** Whether the link has failed, and has not yet answered enough pings in a row. */
  get isOnProbation(): boolean {
    return this.#probation?.isPassed === false;
  }

  /** When the link last went down, the oldest first. */
  get failuresMs(): readonly number[] {
    return this.#failuresMs;
  }

  /** The mean round-trip time of a ping. */
  get latencyUs(): number {
    return this.#latencyUs;
  }

  /** The loss of the recent pings in percent, as of the host's last answer. It counts both directions together. */
  get lossPercent(): number {
    return this.#lossPercent;
  }

  /** Whether the log has named the link as lossy. */
  get isLossy(): boolean {
    return this.#isLossy;
  }

  /** Whether the link carries no messages although it is up, because it loses or delays far more than another. */
  get isAvoided(): boolean {
    return this.#isAvoided;
  }

  /** Whether the host has said "port unreachable" here since its last answer. */
  get isRefused(): boolean {
    return this.#isRefused;
  }

  /** Whether a ping from the connected socket has been answered, so that no firewall rejects that socket's port. */
  get acceptsConnected(): boolean {
    return this.#acceptsConnected;
  }

  /** Whether the host has pinged us recently but does not hear us. */
  isOneWay(nowMs: number): boolean {
    return this.#oneWay.isOneWay && this.#isHeard(nowMs);
  }

  /** Like `isOneWay`, but true earlier, because links that fail together do not reach that verdict together. */
  seemsOneWay(nowMs: number): boolean {
    return this.#oneWay.isSuspected && this.#isHeard(nowMs);
  }

  #isHeard(nowMs: number): boolean {
    return nowMs - this.#heardMs < 3 * this.times.pingIntervalMs + TICK_MS;
  }

  /** Records a ping from the host. Returns true at the moment when the link turns out to be one-way. */
  pingReceived(nowMs: number): boolean {
    if (!this.#isHeard(nowMs)) this.#oneWay.excuseSilence();
    this.#heardMs = nowMs;
    return this.#oneWay.pingReceived(this.#isLossy);
  }

  /** Forgets the unanswered pings, because the host had no process that could have answered them. */
  excuseSilence(): void {
    this.#oneWay.excuseSilence();
    this.loss.forgetOutage();
  }

  /** Records that the host has answered, and returns whether the link counted as one-way until now. */
  pongReceived(): boolean {
    const wasOneWay = this.#oneWay.isOneWay;
    this.#oneWay.pongReceived();
    return wasOneWay;
  }

  connectedPingAnswered(): void {
    this.#acceptsConnected = true;
  }

  /** Records "port unreachable". The link stays up, because ICMP is not authenticated. */
  refused(): void {
    this.#isRefused = true;
  }

  /** Each return of a flapping link costs the ring another timeout, so it must answer for as long as in C. */
  get #pingIntervalMs(): number {
    const { pingIntervalMs, downPingIntervalMs = pingIntervalMs } = this.times;
    return this.connected || this.#isFlapping ? pingIntervalMs : downPingIntervalMs;
  }

  /**
   * Whether to ping in this tick, because the interval would end before the next one. A link that has never been up is
   * pinged on every tick once the host answers, so that a starting cluster gets its links quickly.
   * @param repeats whether to repeat an unanswered ping, or else a single lost packet takes the link down, as in C
   */
  isPingDue(nowMs: number, repeats: boolean): boolean {
    const waitedMs = nowMs - this.#pingedMs;
    if (waitedMs + TICK_MS > this.#pingIntervalMs) return true;
    if (!this.pings.isOpen(nowMs)) return false;
    if (this.#state.name === "probing") return this.#state.answers > 0 && this.counters.ups === 0;
    return repeats && this.connected && this.#unanswered && waitedMs > (2 * this.#latencyUs) / 1000;
  }

  /** Records that a ping was sent. */
  pinged(nowMs: number): void {
    this.#pingedMs = nowMs;
    this.#unanswered = true;
    this.checked(nowMs);
    this.#oneWay.pingSent();
  }

  /** Records an additional ping. Many of these fit into a short pause of the host, so they do not count as ignored. */
  checked(nowMs: number): void {
    this.pings.sent(nowMs);
    this.#probation?.nextProbe(nowMs);
    if (this.connected) this.loss.pinged(nowMs);
  }

  /** Records the answer to a ping sent at `sentMs`, and returns whether a link that is not up has its `pongCount`. */
  answered(sentMs: number, nowMs: number): boolean {
    const latencyMs = nowMs - sentMs;
    // An impossible timestamp comes from an earlier process at this address, or is forged.
    if (!(latencyMs >= 0 && Number.isFinite(latencyMs))) return false;
    if (this.#state.name === "down") this.#state = { name: "probing", answeredMs: nowMs, answers: 0 };
    const state = this.#state;
    state.answeredMs = nowMs;
    this.#unanswered = false;
    this.#isRefused = false;
    this.loss.answered(sentMs, nowMs);
    this.#probation?.takeAnswer(sentMs);
    const { pongTimeoutMs, pongCount } = this.times;
    this.counters.latencyLastUs = 1000 * latencyMs;
    if (latencyMs > pongTimeoutMs) return false;
    this.#measure(sentMs, nowMs);
    if (state.name === "up") return false;
    // After a failure, `pongCount` stands for a time, which additional pings must not shorten.
    const isAdditional = sentMs - this.#countedMs + TICK_MS <= this.#pingIntervalMs;
    if (!isAdditional || this.#failuresMs.length === 0) {
      this.#countedMs = sentMs;
      state.answers++;
    }
    return state.answers > pongCount;
  }

  #measure(sentMs: number, nowMs: number): void {
    const { latencySamples } = this.times;
    const latencyUs = 1000 * (nowMs - sentMs);
    this.#samples = Math.min(this.#samples + 1, latencySamples);
    this.#latencyUs += (latencyUs - this.#latencyUs) / this.#samples;
    // A pause of the host counts once, however many additional pings have waited for it.
    if (sentMs < this.#sampledMs) return;
    this.#sampledMs = nowMs;
    this.counters.addLatency(latencyUs, latencySamples);
  }

  /** Updates the loss that is reported, and returns whether the link has become lossy or clean. */
  measureLoss(nowMs: number): boolean {
    const { count, percent } = this.loss.lost(nowMs, this.queue.delayMs);
    const wasLossy = this.#isLossy;
    this.#lossPercent = percent;
    if (this.connected) this.#isLossy = wasLossy ? count > CLEAN_PINGS : count >= LOSSY_PINGS;
    return this.#isLossy !== wasLossy;
  }

  /**
   * A link falls behind when far more of its pings are overdue than on the best alternative, and until about as few are.
   * The gap between the two limits keeps links of similar quality from taking turns.
   */
  compareOverdue(overdue: number, leastOverdue: number): void {
    const isSomewhatWorse = overdue > leastOverdue + CLEAN_PINGS;
    const isFarWorse = overdue >= 2 * leastOverdue + LOSSY_PINGS;
    this.#isBehind = this.#isBehind ? isSomewhatWorse : isFarWorse;
  }

  /** Avoids the link if it is behind, or if an alternative is not, and has been free of a queue for longer. */
  judge(alternatives: readonly Link[]): void {
    const isBetter = (link: Link) => !link.#isBehind && link.queue.isBetterThan(this.queue);
    this.#isAvoided = this.#isBehind || alternatives.some(isBetter);
  }

  /** Whether the host has not answered for too long. */
  isLost(nowMs: number): boolean {
    const timeoutMs = Math.max(this.times.pongTimeoutMs, 2 * TICK_MS) + (2 * this.#latencyUs) / 1000;
    return this.#state.name !== "down" && nowMs - this.#state.answeredMs >= timeoutMs;
  }

  /**
   * Extends the timeout by `pauseMs`, during which this process was paused and could not receive answers. An answer that
   * has been read since then has already restarted it.
   */
  extendTimeouts(pauseMs: number, nowMs: number): void {
    const state = this.#state;
    if (state.name !== "down") state.answeredMs = Math.min(nowMs, state.answeredMs + pauseMs);
  }

  /** Marks a link that `answers` as up. */
  up(): void {
    if (this.#state.name === "down")
      invariantViolated(
        `link ${this.number} to host ${this.hostId} is being marked as up, but the host has not answered a ping`,
      );
    const { answeredMs } = this.#state;
    this.#state = { name: "up", sinceMs: answeredMs, answeredMs };
    this.#probation = null;
    this.counters.ups++;
  }

  /** Marks the link as down, and returns whether it was up. */
  down(nowMs: number): boolean {
    const before = this.#state;
    const wasUp = before.name === "up";
    this.#state = { name: "down" };
    this.mtu.restart();
    this.loss.forgetOutage();
    if (wasUp || this.#probation !== null) this.#probation = new Probation(PROOF_ANSWERS);
    if (!wasUp) return false;
    this.#isFlapping =
      this.#failuresMs.length > 0 && before.answeredMs - before.sinceMs < this.times.pongTimeoutMs;
    this.counters.downs++;
    if (this.#failuresMs.push(nowMs) > FAILURES_KEPT) this.#failuresMs.shift();
    return true;
  }
}
