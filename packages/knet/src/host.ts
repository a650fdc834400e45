import type { Link } from "./link.ts";
import { ReceiveWindow } from "./receive-window.ts";

/** The maximum number of links between two hosts. */
export const LINKS_MAX = 8;

/** A ping that messages have overtaken arrives within this time. A host that restarts is silent for longer. */
const OVERTAKEN_MS = 50;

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
    const best = connected.reduce<Link | null>(
      (a, b) => (a === null || b.times.priority > a.times.priority ? b : a),
      null,
    );
    const chosen = policy === "passive" && best !== null ? [best] : connected;
    const same = chosen.length === this.active.length && chosen.every((link, i) => link === this.active[i]);
    this.active = chosen;
    if (!this.reachable) this.window.clear();
    return !same;
  }

  /** The link that a message came on: the first with that address. */
  linkFrom(address: string): Link | undefined {
    for (let i = 0; i < this.links.length; i++) if (this.links[i]?.address === address) return this.links[i];
    return undefined;
  }

  /** Records that a message or a fragment has arrived. */
  heard(nowMs: number): void {
    this.#heard = true;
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
      if (sequence === 0 && !isLate) this.window.moveTo(0, true);
      this.#timedSequence = sequence;
      return;
    }
    const silent = sequence !== this.#untimedSequence && !this.#heard;
    if (sequence !== this.#untimedSequence) this.#heard = false;
    this.#untimedSequence = sequence;
    this.window.moveTo(sequence, silent);
  }
}
