import type { Link } from "./link.ts";
import { ROUND_MS } from "./queue-delay.ts";
import { ReceiveWindow } from "./receive-window.ts";

/** A ping that messages have overtaken arrives within this time. A host that restarts is silent for longer. */
const OVERTAKEN_MS = 50;

/** The shortest interval between the pings of `checkLinks`, and the least time that an answer may take. */
const CHECK_MS = 10;
/** For so long after such a ping, messages to the host count as possibly lost. */
const CHECKED_FOR_MS = 1000;
/** The answer to an older ping of `KnetCore.ping` is too late to count. */
const REQUESTED_PINGS_KEPT = 3;
/** How much round trips vary within a local network. */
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
  /** When the latest pings of `KnetCore.ping` were sent, and whether one has been answered since. */
  #requestedMs: readonly (readonly number[])[] = [];
  #hasRequestedAnswer = false;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #timedSequence = 0;
  #untimedSequence = 0;
  /** Whether messages came since the last ping that was not timed. */
  #heard = false;
  #heardMs = Number.NEGATIVE_INFINITY;
  /** When a message or a ping last had a number that was not behind the window. */
  #currentMs = Number.NEGATIVE_INFINITY;

  constructor(readonly id: number) {}

  get reachable(): boolean {
    return this.active.length > 0;
  }

  get #connectedLinks(): readonly Link[] {
    return this.links.filter((link): link is Link => link?.connected === true);
  }

  /** Selects the active links again, and returns whether they have changed. */
  choose(policy: LinkPolicy): boolean {
    const chosen = linksFor(policy, this.#connectedLinks);
    const same = chosen.length === this.active.length && chosen.every((link, i) => link === this.active[i]);
    this.active = chosen;
    for (const { queue } of chosen) queue.wasUsed = true;
    if (!this.reachable) this.window.clear();
    // Another process may answer next.
    if (!this.reachable && !same) this.compression = 0;
    return !same;
  }

  /**
   * Whether the host says "port unreachable" on every link that is up. A link that is down does not count: a firewall
   * may have rejected it for a long time, which says nothing about why the others are silent now.
   */
  get refuses(): boolean {
    return this.reachable && this.#connectedLinks.every((link) => link.isRefused);
  }

  /** Whether to ask for additional pings now. Those of one burst would all meet the same fate. */
  takeCheck(nowMs: number): boolean {
    if (nowMs - this.#checkedMs < CHECK_MS) return false;
    this.#checkedMs = nowMs;
    return true;
  }

  /** Records the pings of `KnetCore.ping`, and returns whether an earlier one has been answered since the last call. */
  takeRequestedAnswer(sentMs: readonly number[]): boolean {
    const hasAnswer = this.#hasRequestedAnswer;
    this.#hasRequestedAnswer = false;
    this.#requestedMs = [sentMs, ...this.#requestedMs].slice(0, REQUESTED_PINGS_KEPT);
    return hasAnswer;
  }

  /** Whether messages to the host have recently seemed to be lost. */
  isBeingChecked(nowMs: number): boolean {
    return nowMs - this.#checkedMs < CHECKED_FOR_MS;
  }

  /** Records that the host has answered the ping of `sentMs`. It is alive, so its other links must now answer theirs. */
  answered(sentMs: number, nowMs: number): void {
    if (this.#requestedMs.flat().includes(sentMs)) this.#hasRequestedAnswer = true;
    for (const link of this.links) {
      if (link === undefined) continue;
      const latencyMs = link.latencyUs / 1000;
      const dueMs = nowMs + CHECK_MS + 2 * latencyMs;
      link.pings.hostAnswered(sentMs + ROUND_MS);
      link.loss.hostAnswered(sentMs + ROUND_MS, dueMs);
    }
  }

  /** The other links that are up. */
  otherLinks(link: Link): readonly Link[] {
    return this.#connectedLinks.filter((other) => other !== link);
  }

  /**
   * Decides which of the links that are up to avoid. A longer link is no alternative: a loss or a passing queue delays
   * some messages, but a longer link delays all.
   */
  compareLinks(nowMs: number): void {
    const links = this.#connectedLinks;
    const measured = links.map((link) => ({
      link,
      overdue: link.loss.overdue(nowMs),
      rttMs: link.loss.minRttMs,
    }));
    for (const { link, overdue, rttMs } of measured) {
      const alternatives = measured.filter((other) => isAsFast(other.rttMs, rttMs));
      link.compareOverdue(overdue, Math.min(...alternatives.map((other) => other.overdue)));
    }
    // A busy second lengthens all recent round trips of the other link, and must not end a hold-down.
    for (const { link, rttMs } of measured)
      link.judge(links.filter(({ queue }) => isAsFast(queue.shortestRttMs, rttMs)));
  }

  /** The link that a message came on: the first with that address. */
  linkFrom(address: string): Link | undefined {
    for (const link of this.links) {
      if (link?.address === address) return link;
    }
    return undefined;
  }

  /** Records that a message or a fragment has arrived. Call it before the window takes the number. */
  heard(sequence: number, nowMs: number): void {
    this.#noteNumber(sequence, nowMs);
    this.#heard = true;
    this.hasRestarted = false;
    this.#heardMs = nowMs;
  }

  /**
   * Handles the sequence number in a timed ping, from which a restart has to be guessed (spec knet 6.3). The number 0
   * means that the host has sent no message since it started, unless its first message has just overtaken the ping.
   * That ping may be lost, or never sent, so a number that has gone back shows a restart too.
   */
  pinged(link: Link, sequence: number, nowMs: number): void {
    const isLate = this.#timedSequence === 0 && nowMs - this.#heardMs <= OVERTAKEN_MS;
    if (sequence === 0 ? !isLate : this.#hasGoneBack(link, sequence, nowMs)) this.restarted();
    this.#noteNumber(sequence, nowMs);
    this.#timedSequence = sequence;
  }

  /**
   * Handles the number in a timed ping of a host whose restarts are proven by replay protection. It goes back only on a
   * machine that is restored from a snapshot, which may overtake its old counters before it learns of them.
   */
  provenPinged(link: Link, sequence: number, nowMs: number): void {
    if (sequence !== 0 && this.#hasGoneBack(link, sequence, nowMs)) this.window.clear();
    this.#noteNumber(sequence, nowMs);
  }

  /** Whether a ping's number is behind, and no faster link shows that it has merely waited in a queue. */
  #hasGoneBack({ times }: Link, sequence: number, nowMs: number): boolean {
    return this.window.isBehind(sequence) && nowMs - this.#currentMs >= times.pongTimeoutMs;
  }

  /**
   * Handles the number in an untimed ping, which keeps the window in step while no messages arrive. It arrives on every
   * link but counts only once.
   */
  forcePinged(sequence: number, nowMs: number): void {
    const isNew = sequence !== this.#untimedSequence;
    const silent = isNew && !this.#heard;
    if (isNew) this.#heard = false;
    this.#untimedSequence = sequence;
    this.#noteNumber(sequence, nowMs);
    this.window.moveTo(sequence, silent);
  }

  #noteNumber(sequence: number, nowMs: number): void {
    if (!this.window.isBehind(sequence)) this.#currentMs = nowMs;
  }

  /** Forgets what was known about the host's previous process. */
  restarted(): void {
    this.window.clear();
    this.compression = 0;
    this.hasRestarted = this.#heardMs > Number.NEGATIVE_INFINITY;
  }
}

/** Whether a round trip is at most an eighth longer than another, beyond what varies within a local network. */
function isAsFast(rttMs: number, otherMs: number): boolean {
  return rttMs <= (9 / 8) * otherMs + LOCAL_RTT_MS;
}

/** Which of the connected links carry messages under a policy. */
function linksFor(policy: LinkPolicy, connected: readonly Link[]): readonly Link[] {
  if (policy === "active") return connected;
  const notRefused = preferred(connected, "isRefused");
  const usable = preferred(notRefused, "isAvoided");
  if (policy === "rr") return usable;
  const highestPriorityFirst = usable.toSorted((a, b) => b.times.priority - a.times.priority);
  return highestPriorityFirst.slice(0, 1);
}

/** The links without this fault, or all if each has it. */
function preferred(links: readonly Link[], fault: "isRefused" | "isAvoided"): readonly Link[] {
  const sound = links.filter((link) => !link[fault]);
  return sound.length > 0 ? sound : links;
}
