import { Link, type LinkTimes } from "../src/link.ts";
import { PathMtu } from "../src/path-mtu.ts";

const TIMES = { priority: 1, pingIntervalMs: 900, pongTimeoutMs: 2000, pongCount: 2, latencySamples: 2 };

/** A link to host 2 that has never had an answer. */
export function newLink(times: Partial<LinkTimes> = {}, number = 0): Link {
  const mtu = new PathMtu({ leastBytes: 500, isFixed: false, searchIntervalMs: 30_000 }, () => 1500);
  return new Link(2, number, `10.0.${number}.2`, mtu, { ...TIMES, ...times });
}

/** Brings a link up at the time 0, with this round trip. */
export function upLink(rttMs = 0, link = newLink()): Link {
  link.answered(-rttMs, 0);
  link.up();
  link.checked(-rttMs);
  link.answered(-rttMs, 0);
  link.queue.answered(-rttMs, 0, [], false);
  return link;
}

/** Sends pings at 1, 2, … ms that are overdue at once. */
export function losePings(link: Link, count: number): void {
  for (let sentMs = 1; sentMs <= count; sentMs++) link.checked(sentMs);
  link.loss.hostAnswered(count, count);
}

/** The first of the numbers 0 to 5000 that meets a condition, or null. */
export function first(condition: (n: number) => boolean): number | null {
  for (let n = 0; n <= 5000; n++) if (condition(n)) return n;
  return null;
}
