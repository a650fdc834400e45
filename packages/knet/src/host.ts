import type { Link } from "./link.ts";
import { ReceiveWindow } from "./receive-window.ts";

/** The maximum number of links between two hosts. */
export const LINKS_MAX = 8;

/** A ping that messages have overtaken arrives within this time. A host that restarts is silent for longer. */
const OVERTAKEN_MS = 50;

/** The shortest interval between the pings of `checkLinks`, and the least time that an answer may take. */
const CHECK_MS = 10;
/** The interval after such pings that got no answer. It doubles up to ten times this. */
const UNANSWERED_CHECK_MS = 100;
/** A link is lossy from this many lost pings on, and until they are down to the second number. */
const LOSSY_PINGS = 4;
const CLEAN_PINGS = 1;
const LOCAL_RTT_MS = 2;

/** Which links carry messages: the best one, all of them, or one after the other (spec knet 5.6). */
export type LinkPolicy = "passive" | "active" | "rr";

/** A remote host, with the links to it and a record of the messages received from it. */
export class Host {
  /** The links, indexed by link number. Unused numbers are gaps. */
  readonly links: (Link | undefined)[] = [];
  /** The links that currently carry messages. The list is empty while the host is unreachable. */
  active: readonly Link[] = [];
  readonly window = new ReceiveWindow();
  /** The number of the compression format that the host was seen to use, or 0 for none. */
  compression = 0;
  /** The counter with which the policy "rr" picks the next link. */
  turn = 0;
  /** Whether a new process has pinged, replacing the one that sent messages, and has sent none itself yet. */
  hasRestarted = false;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #checkIntervalMs = CHECK_MS;
  #timedSequence = 0;
  #untimedSequence = 0;
  /** Whether messages came since the last ping that was not timed. */
  #heard = false;
  #heardMs = Number.NEGATIVE_INFINITY;

  constructor(readonly id: number) {}

  get reachable(): boolean {
    return this.active.length > 0;
  }

  /** Selects the active links again, and returns whether they have changed. */
  choose(policy: LinkPolicy): boolean {
    const connected = this.links.filter((link) => link?.connected) as Link[];
    const usable =
      policy === "active" ? connected : preferred(preferred(connected, "isRefused"), "isAvoided");
    const best = usable.reduce<Link | null>(
      (a, b) => (a === null || b.times.priority > a.times.priority ? b : a),
      null,
    );
    const chosen = policy === "passive" && best !== null ? [best] : usable;
    const same = chosen.length === this.active.length && chosen.every((link, i) => link === this.active[i]);
    this.active = chosen;
    if (!this.reachable) this.window.clear();
    return !same;
  }

  /**
   * Whether the host says "port unreachable" on every link that is up. A link that is down does not count: a firewall
   * may have rejected it for a long time, which says nothing about why the others are silent now.
   */
  get refuses(): boolean {
    return this.reachable && this.links.every((link) => !link?.connected || link.isRefused);
  }

  /**
   * Whether to send additional pings now. While the last ones have no answer on any link, more of them would show
   * nothing about the links, and would only add to the queue of a slow host.
   */
  takeCheck(nowMs: number): boolean {
    if (nowMs - this.#checkedMs < this.#checkIntervalMs) return false;
    this.#checkedMs = nowMs;
    this.#checkIntervalMs = Math.min(
      Math.max(2 * this.#checkIntervalMs, UNANSWERED_CHECK_MS),
      10 * UNANSWERED_CHECK_MS,
    );
    return true;
  }

  /** Records that the host has answered the ping of `sentMs`, so that the others of that time are due too. */
  answered(sentMs: number, nowMs: number): void {
    if (sentMs >= this.#checkedMs) this.#checkIntervalMs = CHECK_MS;
    for (const link of this.links)
      link?.loss.hostAnswered(sentMs + 1, nowMs + CHECK_MS + (2 * link.latencyUs) / 1000);
  }

  /**
   * Compares the loss of the links that are up. A link is avoided when it has lost far more than another, and until it
   * has lost about as little. The gap between the two limits keeps links of similar quality from taking turns. Slower
   * links do not count: a loss delays a few messages by a few round trips, but a slower link delays all.
   * @returns the links that have become lossy or clean
   */
  judgeLoss(nowMs: number, avoids: boolean): readonly Link[] {
    for (const link of this.links) if (link !== undefined) link.lossPercent = link.loss.percent(nowMs);
    const connected = this.links.filter((link) => link?.connected) as Link[];
    const lost = connected.map(({ loss }) => loss.lost(nowMs));
    const rttsMs = connected.map(({ loss }) => loss.minRttMs);
    return connected.filter((link, i) => {
      const wasLossy = link.isLossy;
      const least = Math.min(...lost.filter((_, other) => isAsFast(rttsMs[other]!, rttsMs[i]!)));
      const isWorse = link.isAvoided ? lost[i]! > least + CLEAN_PINGS : lost[i]! >= 2 * least + LOSSY_PINGS;
      link.isAvoided = avoids && isWorse;
      link.isLossy = wasLossy ? lost[i]! > CLEAN_PINGS : lost[i]! >= LOSSY_PINGS;
      return link.isLossy !== wasLossy;
    });
  }

  /** The link that a message came on: the first with that address. */
  linkFrom(address: string): Link | undefined {
    for (let i = 0; i < this.links.length; i++) if (this.links[i]?.address === address) return this.links[i];
    return undefined;
  }

  /** Records that a message or a fragment has arrived. */
  heard(nowMs: number): void {
    this.#heard = true;
    this.hasRestarted = false;
    this.#heardMs = nowMs;
  }

  /**
   * Handles the sequence number in a ping (spec knet 6.3). The number 0 means that the host has sent no message since
   * it started, unless its first message has just overtaken the ping. An untimed ping arrives on every link but counts
   * only once. It keeps the window in step while no messages arrive.
   */
  pinged(sequence: number, timed: boolean, nowMs: number): void {
    if (timed) {
      const isLate = this.#timedSequence === 0 && nowMs - this.#heardMs <= OVERTAKEN_MS;
      if (sequence === 0 && !isLate) {
        this.window.moveTo(0, true);
        this.hasRestarted = this.#heardMs > Number.NEGATIVE_INFINITY;
      }
      this.#timedSequence = sequence;
      return;
    }
    const silent = sequence !== this.#untimedSequence && !this.#heard;
    if (sequence !== this.#untimedSequence) this.#heard = false;
    this.#untimedSequence = sequence;
    this.window.moveTo(sequence, silent);
  }
}

/** Whether a round trip is at most an eighth longer than another, beyond what varies within a local network. */
function isAsFast(rttMs: number, otherMs: number): boolean {
  return rttMs <= (9 / 8) * otherMs + LOCAL_RTT_MS;
}

/** The links without this fault, or all if each has it. */
function preferred(links: readonly Link[], fault: "isRefused" | "isAvoided"): readonly Link[] {
  const sound = links.filter((link) => !link[fault]);
  return sound.length > 0 ? sound : links;
}
