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

/**
 * Determines which of the working links to a host carry messages (spec knet 5.6):
 *
 * - "passive": only the best link, which is normally the link with the highest priority.
 * - "active": all links at once, so each message is sent several times.
 * - "rr": each link in turn (round robin).
 */
export type LinkPolicy = "passive" | "active" | "rr";

/** The state of one remote host: the links to that host, and a record of the messages received from it. */
export class Host {
  /** The links to this host, indexed by link number. The entry for an unused number is undefined. */
  readonly links: (Link | undefined)[] = [];
  /** The links that currently carry messages. The list is empty while the host is unreachable. */
  active: readonly Link[] = [];
  readonly window = new ReceiveWindow();
  /** The number of the compression format that this host has been seen to use, or 0 if none has been seen. */
  compression = 0;
  /** The counter that the round-robin policy "rr" uses to pick the next link. */
  turn = 0;
  /**
   * True if the host has restarted and its new process has not sent a message yet. The flag is set only if the previous
   * process had sent messages.
   */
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

  /**
   * Recomputes `active`, the links that carry messages under the given policy. Returns true if the selection has
   * changed.
   */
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
   * True if the host answers with ICMP "port unreachable" on every link that is up. Links that are down are not
   * considered. A firewall may have been rejecting such a link for a long time, which does not explain why the other
   * links are silent now.
   */
  get refuses(): boolean {
    return this.reachable && this.#connectedLinks.every((link) => link.isRefused);
  }

  /**
   * Returns true if additional pings may be sent to the host now, and then records the time. Additional pings are
   * limited to one round every 10 ms, because the pings of a single burst would all be lost or all arrive together.
   */
  takeCheck(nowMs: number): boolean {
    if (nowMs - this.#checkedMs < CHECK_MS) return false;
    this.#checkedMs = nowMs;
    return true;
  }

  /**
   * Records the send times of the pings that `KnetCore.ping` has just requested. Returns true if a ping from an earlier
   * request has been answered since the previous call.
   */
  takeRequestedAnswer(sentMs: readonly number[]): boolean {
    const hasAnswer = this.#hasRequestedAnswer;
    this.#hasRequestedAnswer = false;
    this.#requestedMs = [sentMs, ...this.#requestedMs].slice(0, REQUESTED_PINGS_KEPT);
    return hasAnswer;
  }

  /**
   * Returns true if `KnetCore.checkLinks` has tested this host within the last second, which means that messages to the
   * host seem to be getting lost.
   */
  isBeingChecked(nowMs: number): boolean {
    return nowMs - this.#checkedMs < CHECKED_FOR_MS;
  }

  /**
   * Records that the host has answered the ping that was sent at `sentMs`. The answer proves that the host is alive, so
   * pings that were sent no later on any link count as lost unless they are answered soon.
   */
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

  /** Returns all links to this host that are up, except `link`. */
  otherLinks(link: Link): readonly Link[] {
    return this.#connectedLinks.filter((other) => other !== link);
  }

  /**
   * Compares the links that are up, and decides for each link whether messages should avoid it. A link is compared only
   * with the links whose round trip is about as short or shorter. Packet loss or a temporary queue delays some
   * messages, but a link with a longer round trip would delay all messages.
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

  /**
   * Returns the link on which a message from `address` is taken to have arrived: the first link on which the host has
   * that address. Returns undefined if there is no such link.
   */
  linkFrom(address: string): Link | undefined {
    for (const link of this.links) {
      if (link?.address === address) return link;
    }
    return undefined;
  }

  /**
   * Records that a message or a fragment has arrived from the host. Call this method before passing the sequence number
   * to `window`.
   */
  heard(sequence: number, nowMs: number): void {
    this.#noteNumber(sequence, nowMs);
    this.#heard = true;
    this.hasRestarted = false;
    this.#heardMs = nowMs;
  }

  /**
   * Handles the message sequence number in a regular (timed) ping from the host, and infers from the number whether the
   * host has restarted (spec knet 6.3). Two observations indicate a restart:
   *
   * - The number is 0, which means that the host has sent no message since it started. This is ignored if the host's
   *   first message has only just overtaken the ping.
   * - The number has gone backwards. This check is needed because the ping with the number 0 may be lost, or never be
   *   sent.
   */
  pinged(link: Link, sequence: number, nowMs: number): void {
    const isLate = this.#timedSequence === 0 && nowMs - this.#heardMs <= OVERTAKEN_MS;
    if (sequence === 0 ? !isLate : this.#hasGoneBack(link, sequence, nowMs)) this.restarted();
    this.#noteNumber(sequence, nowMs);
    this.#timedSequence = sequence;
  }

  /**
   * Handles the message sequence number in a regular (timed) ping from a host whose restarts are detected by replay
   * protection. If the number has gone backwards, the receive window is cleared. That happens only when the host's
   * machine was restored from a snapshot. Such a host may exceed its old packet counters before it learns of them, so
   * replay protection would not reveal the restore.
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
   * Handles the message sequence number in an untimed ping, which a host sends outside its ping schedule. The number
   * keeps the receive window in step with the sender while no messages arrive. The same ping arrives on every link, but
   * is counted only once.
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

  /**
   * Called when the host has restarted. Clears the receive window and the compression format of the host's previous
   * process.
   */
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
