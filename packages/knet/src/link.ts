import { invariantViolated, Probation } from "@corosync/support";
import { LastingDelay } from "./lasting-delay.ts";
import { OneWayWatch } from "./one-way-watch.ts";
import type { PathMtu } from "./path-mtu.ts";
import { PingLoss } from "./ping-loss.ts";
import { PingWindow } from "./ping-window.ts";
import { QueueDelay } from "./queue-delay.ts";

/** The interval at which `KnetCore.tick` must be called to check the links. */
export const TICK_MS = 200;

/** The number of recent failure times that are kept for each link. */
const FAILURES_KEPT = 32;
/** A link becomes lossy when at least this many of its recent pings were lost. */
const LOSSY_PINGS = 4;
/** A lossy link stops being lossy when at most this many of its recent pings were lost. */
const CLEAN_PINGS = 1;
/**
 * The number of consecutive pings that must be answered before a failed link comes up again. Without this test, each
 * return of a lossy link would start a ring merge that then stalls.
 */
const PROOF_ANSWERS = 6;

/**
 * The priority of a link, and the settings for monitoring the link with pings. The same values apply to all remote
 * hosts on that link (spec knet 4.2).
 */
export interface LinkTimes {
  /**
   * The link's priority, from 0 to 255. The policy "passive" uses the working link with the highest priority.
   * `openKnet` defaults to 1.
   */
  readonly priority: number;
  /** The interval between two pings on the link, in milliseconds. `openKnet` defaults to 750. */
  readonly pingIntervalMs: number;
  /**
   * The interval between pings while the link is not up, in milliseconds. A shorter interval lets a repaired link
   * return sooner. The value is ignored for a flapping link, which has failed again soon after its last return.
   * Defaults to `pingIntervalMs`.
   */
  readonly downPingIntervalMs?: number;
  /**
   * The timeout for answers to pings (pongs), in milliseconds. The link goes down if no answer arrives for this time
   * plus twice the mean round-trip time. A value below 400 ms (two ticks) counts as 400 ms. `openKnet` defaults to
   * 1500.
   */
  readonly pongTimeoutMs: number;
  /** The link comes up when more than this number of pings have been answered. `openKnet` defaults to 2. */
  readonly pongCount: number;
  /**
   * The approximate number of recent pings over which the link's round-trip time is averaged. `openKnet` defaults to
   * 2048.
   */
  readonly latencySamples: number;
}

/** The packet and byte counts for one kind of datagram. */
export interface Traffic {
  packets: number;
  bytes: number;
}

type Direction = Readonly<Record<"data" | "ping" | "pong" | "pmtu", Traffic>>;

/**
 * The statistics of one link since its creation, or since the last call of `clear`. Sent bytes are counted after
 * encryption, and received bytes are counted after decryption.
 */
export class LinkCounters {
  readonly tx: Direction = direction();
  readonly rx: Direction = direction();
  /**
   * The number of datagrams of each kind that this machine failed to send. These datagrams are also counted in `tx`.
   */
  txErrors = { data: 0, ping: 0, pong: 0, pmtu: 0 };
  /** The system's error code, such as `EPERM`, if this machine failed to send the latest ping. Otherwise null. */
  pingError: string | null = null;
  /**
   * The number of times that the link has been configured: 1 until the counters are cleared, and 0 afterwards. The
   * field exists because libknet counts the configuration of a link as one of the link's `downs`.
   */
  configurations = 1;
  ups = 0;
  downs = 0;
  /**
   * The lowest value that `latencyMeanUs` has had, in microseconds. The value is infinite before the first sample, and
   * stays 0 after `clear`. As in libknet, this field and `latencyMaxUs` are the extremes of the mean, and not of
   * individual round trips.
   */
  latencyMinUs = Number.POSITIVE_INFINITY;
  latencyMaxUs = 0;
  /**
   * The mean round-trip time of the link's pings, in microseconds. `Link` keeps a separate mean for its timeouts,
   * because `clear` must not affect the timeouts.
   */
  latencyMeanUs = 0;
  latencySamples = 0;
  /**
   * The round-trip time of the most recently answered ping, in microseconds, even if the answer came too late to count
   * towards the mean.
   */
  latencyLastUs = 0;

  /** Adds a round-trip time to the moving average. The average covers about the last `samplesMax` samples. */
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

/** A group of remote hosts to which the same datagrams are sent on one link number. */
export interface Route {
  readonly link: number;
  readonly links: readonly Link[];
  readonly hostIds: readonly number[];
}

/**
 * The state of a link. A link is "probing" from the host's first answer to a ping until enough answers have arrived to
 * bring the link up. `answeredMs` is the time of the latest answer.
 */
type LinkState =
  | { readonly name: "down" }
  | { readonly name: "probing"; answeredMs: number; answers: number }
  | { readonly name: "up"; readonly sinceMs: number; answeredMs: number };

/**
 * The state of one network path to one remote host (spec knet 5). The link is monitored with periodic pings. It comes
 * up after several answers in a row, and goes down when no answer arrives within the timeout.
 *
 * The same timeout applies from the start. libknet multiplies the timeout by ten during the first seconds of a link, so
 * a link that fails during that time causes a token loss in C Corosync.
 */
export class Link {
  readonly counters = new LinkCounters();
  /** The route for unicasts on this link. Its only recipient is this link's remote host. */
  readonly route: Route;
  readonly loss = new PingLoss();
  readonly pings = new PingWindow();
  readonly queue = new QueueDelay();
  readonly lastingDelay = new LastingDelay();
  readonly #oneWay = new OneWayWatch();
  readonly #failuresMs: number[] = [];
  #state: LinkState = { name: "down" };
  /**
   * The test that a failed link must pass. The field is set when the link fails, and is null again once the link is up.
   */
  #probation: Probation | null = null;
  #latencyUs = 0;
  #samples = 0;
  /** The time at which the latest round trip that was added to `counters` ended. */
  #sampledMs = Number.NEGATIVE_INFINITY;
  #lossPercent = 0;
  #isLossy = false;
  #isBehind = false;
  #isAvoided = false;
  #isRefused = false;
  /** True if the link failed again soon after it last came up. */
  #isFlapping = false;
  #acceptsConnected = false;
  #pingedMs = Number.NEGATIVE_INFINITY;
  #unanswered = false;
  /** The send time of the latest ping whose answer counted towards bringing the link up. */
  #countedMs = Number.NEGATIVE_INFINITY;
  /** The time at which a ping from the remote host last arrived on this link. */
  #heardMs = Number.NEGATIVE_INFINITY;

  constructor(
    readonly hostId: number,
    readonly number: number,
    /** The remote host's numeric IP address on this link. */
    readonly address: string,
    public mtu: PathMtu,
    public times: LinkTimes,
  ) {
    this.route = { link: number, links: [this], hostIds: [hostId] };
  }

  get connected(): boolean {
    return this.#state.name === "up";
  }

  /**
   * True if the remote host has recently answered a ping on this link, even if the link is not up yet. MTU probes are
   * sent only while this is true.
   */
  get answers(): boolean {
    return this.#state.name !== "down";
  }

  /**
   * True if the link has failed, and not enough consecutive pings have been answered since then for the link to come up
   * again.
   */
  get isOnProbation(): boolean {
    return this.#probation?.isPassed === false;
  }

  /** The times at which the link has gone down, oldest first. Only the latest 32 times are kept. */
  get failuresMs(): readonly number[] {
    return this.#failuresMs;
  }

  /** The mean round-trip time of the link's pings, in microseconds. */
  get latencyUs(): number {
    return this.#latencyUs;
  }

  /**
   * The percentage of the recent pings that were lost, as computed when the host last answered. A ping counts as lost
   * whether the ping itself or its answer was dropped.
   */
  get lossPercent(): number {
    return this.#lossPercent;
  }

  /**
   * True if the link has lost so many of its recent pings that it was reported as lossy in the log, and has not
   * recovered since.
   */
  get isLossy(): boolean {
    return this.#isLossy;
  }

  /**
   * True if messages avoid this link although it is up, because it loses or delays far more packets than another link
   * to the same host.
   */
  get isAvoided(): boolean {
    return this.#isAvoided;
  }

  /** True if the remote host has sent an ICMP "port unreachable" error on this link since it last answered a ping. */
  get isRefused(): boolean {
    return this.#isRefused;
  }

  /**
   * True if a ping from the separate, connected socket (see `KnetEnvironment.sendConnected`) has been answered. The
   * answer proves that no firewall rejects that socket's source port.
   */
  get acceptsConnected(): boolean {
    return this.#acceptsConnected;
  }

  /**
   * Returns true if the link is one-way: the remote host's pings are arriving, but the remote host is not answering
   * this host's pings.
   */
  isOneWay(nowMs: number): boolean {
    return this.#oneWay.isOneWay && this.#isHeard(nowMs);
  }

  /**
   * Returns true if the link is suspected of being one-way. This method needs fewer unanswered pings than `isOneWay`.
   * Use it to compare links, because links that fail at the same moment do not all satisfy `isOneWay` at the same
   * moment.
   */
  seemsOneWay(nowMs: number): boolean {
    return this.#oneWay.isSuspected && this.#isHeard(nowMs);
  }

  #isHeard(nowMs: number): boolean {
    return nowMs - this.#heardMs < 3 * this.times.pingIntervalMs + TICK_MS;
  }

  /**
   * Records that a ping has arrived from the remote host. Returns true only for the ping at which the link is first
   * found to be one-way.
   */
  pingReceived(nowMs: number): boolean {
    if (!this.#isHeard(nowMs)) this.#oneWay.excuseSilence();
    this.#heardMs = nowMs;
    return this.#oneWay.pingReceived(this.#isLossy);
  }

  /**
   * Stops counting the recent unanswered pings against this link. Called when the remote host had no running process
   * that could have answered them.
   */
  excuseSilence(): void {
    this.#oneWay.excuseSilence();
    this.loss.forgetOutage();
  }

  /**
   * Records that the remote host has answered a ping. Returns true if the link was considered one-way until this
   * answer.
   */
  pongReceived(): boolean {
    const wasOneWay = this.#oneWay.isOneWay;
    this.#oneWay.pongReceived();
    return wasOneWay;
  }

  connectedPingAnswered(): void {
    this.#acceptsConnected = true;
  }

  /**
   * Records an ICMP "port unreachable" error from the remote host. The link stays up, because ICMP is not
   * authenticated.
   */
  refused(): void {
    this.#isRefused = true;
  }

  /**
   * The current ping interval. A flapping link does not get the shorter `downPingIntervalMs`, so it must keep answering
   * for as long as in libknet before it comes up. Each return of a flapping link costs the ring another timeout.
   */
  get #pingIntervalMs(): number {
    const { pingIntervalMs, downPingIntervalMs = pingIntervalMs } = this.times;
    return this.connected || this.#isFlapping ? pingIntervalMs : downPingIntervalMs;
  }

  /**
   * Returns true if a ping should be sent in the current tick. That is the case if any of the following holds:
   *
   * - The ping interval would end before the next tick.
   * - The link has never been up, and the host has started to answer. Pinging on every tick then brings up the links of
   *   a starting cluster quickly.
   * - `repeats` is true, the link is up, and the latest ping has been unanswered for twice the mean round-trip time.
   *
   * The last two conditions do not apply while the link has too many unanswered pings.
   * @param repeats whether to repeat unanswered pings. Without repeats, a single lost packet takes the link down, as in
   *   libknet.
   */
  isPingDue(nowMs: number, repeats: boolean): boolean {
    const waitedMs = nowMs - this.#pingedMs;
    if (waitedMs + TICK_MS > this.#pingIntervalMs) return true;
    if (!this.pings.isOpen(nowMs)) return false;
    if (this.#state.name === "probing") return this.#state.answers > 0 && this.counters.ups === 0;
    return repeats && this.connected && this.#unanswered && waitedMs > (2 * this.#latencyUs) / 1000;
  }

  /** Records that a regular ping was sent, which restarts the ping interval. */
  pinged(nowMs: number): void {
    this.#pingedMs = nowMs;
    this.#unanswered = true;
    this.checked(nowMs);
    this.#oneWay.pingSent();
  }

  /**
   * Records that an additional ping was sent outside the regular schedule. Additional pings do not count towards
   * declaring the link one-way, because many of them can go unanswered during one short pause of the remote host.
   */
  checked(nowMs: number): void {
    this.pings.sent(nowMs);
    this.#probation?.nextProbe(nowMs);
    if (this.connected) this.loss.pinged(nowMs);
  }

  /**
   * Records the answer to the ping that was sent at `sentMs`. Returns true if the link is not up yet, but has now
   * received more than `pongCount` answers.
   */
  answered(sentMs: number, nowMs: number): boolean {
    const latencyMs = nowMs - sentMs;
    // An impossible timestamp was either sent by an earlier process at this address, or is forged.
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
    // After a failure, `pongCount` makes the link prove itself for that many ping intervals. Additional pings must not
    // shorten that time.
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
    // A pause of the remote host counts as one sample, no matter how many additional pings it has delayed.
    if (sentMs < this.#sampledMs) return;
    this.#sampledMs = nowMs;
    this.counters.addLatency(latencyUs, latencySamples);
  }

  /** Recomputes `lossPercent` and `isLossy`. Returns true if `isLossy` has changed. */
  measureLoss(nowMs: number): boolean {
    const { count, percent } = this.loss.lost(nowMs, this.queue.delayMs);
    const wasLossy = this.#isLossy;
    this.#lossPercent = percent;
    if (this.connected) this.#isLossy = wasLossy ? count > CLEAN_PINGS : count >= LOSSY_PINGS;
    return this.#isLossy !== wasLossy;
  }

  /**
   * Decides whether this link is "behind", which means that it loses or delays far more pings than the best link to the
   * same host. `judge` avoids a link that is behind.
   *
   * The link falls behind when `overdue` reaches `2 * leastOverdue + 4`. It recovers when `overdue` drops to
   * `leastOverdue + 1`. The gap between the two thresholds keeps traffic from switching back and forth between links of
   * similar quality.
   *
   * For example, if the best link has 1 overdue ping, this link falls behind at 6 overdue pings, and recovers at 2.
   * @param overdue the number of this link's recent pings whose answers are overdue
   * @param leastOverdue the lowest such number among the links whose round trip is about as short as this link's, or
   *   shorter
   */
  compareOverdue(overdue: number, leastOverdue: number): void {
    const isSomewhatWorse = overdue > leastOverdue + CLEAN_PINGS;
    const isFarWorse = overdue >= 2 * leastOverdue + LOSSY_PINGS;
    this.#isBehind = this.#isBehind ? isSomewhatWorse : isFarWorse;
  }

  /**
   * Decides whether messages should avoid this link, and sets `isAvoided`. Each of two conditions is sufficient:
   *
   * - This link is behind: it has far more overdue pings than the best link (see `compareOverdue`).
   * - This link has recently had a queueing delay, and one of the `alternatives` is better. An alternative is better if
   *   it is not behind, and either has had no recent queueing delay, or its delay has ended and was last seen before
   *   this link's delay was.
   * @param alternatives the links to the same host that are up, and whose round trip is about as short as this link's,
   *   or shorter
   */
  judge(alternatives: readonly Link[]): void {
    const isBetter = (link: Link) => !link.#isBehind && link.queue.isBetterThan(this.queue);
    this.#isAvoided = this.#isBehind || alternatives.some(isBetter);
  }

  /**
   * Returns true if the link should be marked as down, because no answer to a ping has arrived within the timeout.
   * Returns false if the link is already down.
   */
  isLost(nowMs: number): boolean {
    const timeoutMs = Math.max(this.times.pongTimeoutMs, 2 * TICK_MS) + (2 * this.#latencyUs) / 1000;
    return this.#state.name !== "down" && nowMs - this.#state.answeredMs >= timeoutMs;
  }

  /**
   * Extends the link's timeout by `pauseMs`, the time during which this process was paused and could not read answers.
   * The timeout is never extended beyond a full timeout from `nowMs`, because an answer that was read after the pause
   * has already restarted it.
   */
  extendTimeouts(pauseMs: number, nowMs: number): void {
    const state = this.#state;
    if (state.name !== "down") state.answeredMs = Math.min(nowMs, state.answeredMs + pauseMs);
  }

  /** Marks the link as up. The remote host must have answered a ping, so that `answers` is true. */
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

  /** Marks the link as down. Returns true if the link was up before the call. */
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
