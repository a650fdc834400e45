/**
 * A model of when Proxmox's HA manager (pve-ha-manager 5.2) resets a host. Its agent renews a lock every 10 s, which needs
 * *service*: quorum and a delivered message. Only then does it feed the watchdog. After a failure it tries once a second
 * for 5 s, and then every 5 s. The outcome depends on the agent's phase, so the model tries phases half a second apart.
 */
import type { HostTrace } from "@corosync/lab";

const RENEWAL_MS = 10_000;
const RETRY_MS = 1000;
const POLL_MS = 5000;
/** The watchdog counts whole seconds, and expires after more than 60. */
const EXPIRY_MS = 61_000;
const PHASES = 20;
/** A node that is cut off delivers its queued messages just before it reports that it has no quorum. That is no service. */
const REPORT_MS = 100;
/** A shorter time without service is not an outage. */
const OUTAGE_MIN_MS = 1200;

interface HostOutcome {
  /** From 0 to 1. */
  readonly resetChance: number;
  readonly lostQuorum: boolean;
  /** The sum of the outages. */
  readonly outageMs: number;
  /** The longest time without service. */
  readonly pauseMs: number;
}

/** Evaluates a trace from its first delivery on. @throws Error if the host had no service then */
export function hostOutcome({ deliveriesMs, quorum, endMs }: HostTrace): HostOutcome {
  const isQuorate = (ms: number) => quorum.findLast(({ atMs }) => atMs <= ms)?.quorate === true;
  const servedMs = deliveriesMs.filter((ms) => isQuorate(ms) && isQuorate(ms + REPORT_MS));
  const [startMs] = deliveriesMs;
  if (startMs === undefined || startMs !== servedMs[0])
    throw new Error("a host had no service before the event");
  const lossesMs = quorum.filter(({ atMs, quorate }) => atMs > startMs && !quorate).map(({ atMs }) => atMs);

  /** When a renewal that is due succeeds, or Infinity if it has not begun by the deadline. */
  const renew = (dueMs: number, deadlineMs: number): number => {
    for (let ms = dueMs; ms <= deadlineMs; ms += ms - dueMs < POLL_MS ? RETRY_MS : POLL_MS) {
      if (!isQuorate(ms)) continue;
      const doneMs = servedMs.find((one) => one >= ms) ?? Math.max(ms, endMs);
      const lostMs = lossesMs.find((one) => one > ms) ?? Infinity;
      if (doneMs < lostMs) return doneMs;
      ms = lostMs;
    }
    return Infinity;
  };
  const expires = (phase: number): boolean => {
    for (let fedMs = startMs - (phase * RENEWAL_MS) / PHASES; fedMs < endMs;) {
      const deadlineMs = fedMs + EXPIRY_MS;
      fedMs = renew(fedMs + RENEWAL_MS, deadlineMs);
      if (fedMs > deadlineMs) return true;
    }
    return false;
  };

  const pausesMs = servedMs.map((ms, i) => (servedMs[i + 1] ?? endMs) - ms);
  return {
    resetChance: [...Array(PHASES).keys()].filter(expires).length / PHASES,
    lostQuorum: lossesMs.length > 0,
    outageMs: pausesMs.reduce((sum, ms) => (ms > OUTAGE_MIN_MS ? sum + ms : sum), 0),
    pauseMs: Math.max(...pausesMs),
  };
}
