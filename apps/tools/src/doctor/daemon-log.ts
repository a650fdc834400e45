import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import type { LogEvidence, RingChange } from "./evidence.ts";
import { output } from "./host-evidence.ts";

const TAIL_BYTES = 256 * 1024;
const JOURNAL_LINES = 2000;
const YEAR_MS = 365 * 86_400_000;
const ERRORS_MAX = 3;
const NEW_RING =
  /A new membership \(.*?\) was formed\. Members(?: joined:((?: \d+)+))?(?: left:((?: \d+)+))?/;
/** The journal's lines do not show their level, so the reasons for an exit are recognized by their text. */
const ERROR = /\b(error|crit|alert|emerg)\b +\[|Received config version|Killed by node|exiting with status/;

/**
 * Reads the end of the daemon's log.
 * @param file the configured log file, or null for the systemd journal
 * @param timeZone the daemon's variable TZ, which decides the times in a file; undefined for the system's zone
 * @returns null if there is no log that this user can read
 */
export async function readDaemonLog(file: string | null, timeZone?: string): Promise<LogEvidence | null> {
  try {
    if (file !== null) return inTimeZone(timeZone, () => logEvidence(tail(file), new Date()));
    const args = [
      "-u",
      "corosync",
      "-n",
      String(JOURNAL_LINES),
      "-o",
      "short-iso-precise",
      "--no-pager",
      "-q",
    ];
    const text = await output("journalctl", args);
    return text ? logEvidence(text.split("\n"), new Date()) : null;
  } catch {
    return null;
  }
}

/** Runs a function with another value of TZ. */
function inTimeZone<T>(zone: string | undefined, run: () => T): T {
  const own = process.env["TZ"];
  const use = (value: string | undefined) => {
    if (value === undefined) delete process.env["TZ"];
    else process.env["TZ"] = value;
  };
  use(zone);
  try {
    return run();
  } finally {
    use(own);
  }
}

function tail(file: string): readonly string[] {
  const descriptor = openSync(file, "r");
  try {
    const { size } = fstatSync(descriptor);
    const bytes = new Uint8Array(Math.min(size, TAIL_BYTES));
    const length = readSync(descriptor, bytes, 0, bytes.length, size - bytes.length);
    return new TextDecoder().decode(bytes.subarray(0, length)).split("\n");
  } finally {
    closeSync(descriptor);
  }
}

/** Extracts evidence from log lines, which have the same form in both daemons. */
export function logEvidence(allLines: readonly string[], now: Date): LogEvidence {
  const start = allLines.findLastIndex((line) => /Corosync Cluster Engine.* starting up/.test(line));
  const lines = allLines.slice(start + 1);
  const rings: RingChange[] = [];
  const linkFailures: { nodeId: number; link: number; agoMs: number }[] = [];
  const retransmissionsAgoMs: number[] = [];
  let hasTimes = false;
  let isTokenLost = false;
  for (const line of lines) {
    const age = ageOf(line, now);
    hasTimes ||= age !== null;
    const agoMs = age ?? Number.POSITIVE_INFINITY;
    isTokenLost ||= line.includes("A processor failed, forming new configuration");
    const change = NEW_RING.exec(line);
    if (change !== null) {
      const [joined, left] = [numbers(change[1]), numbers(change[2])];
      rings.push({
        ...{ agoMs, joined },
        cause: isTokenLost ? "tokenLost" : "unknown",
        text: isTokenLost ? "the token was lost" : "a node started a membership change",
        left: left.map((nodeId) => ({ nodeId, kind: "shutDown", text: "shut down" })),
      });
      isTokenLost = false;
    }
    const failed = numbers(/Failed to receive the leave message\. failed:((?: \d+)+)/.exec(line)?.[1]);
    const ring = failed.length > 0 ? rings.pop() : undefined;
    if (ring !== undefined) {
      const left = ring.left.map((one) =>
        failed.includes(one.nodeId) ? { ...one, kind: "failed", text: "failed" } : one,
      );
      rings.push({ ...ring, left });
    }
    const down = /link: host: (\d+) link: (\d+) is down/.exec(line);
    if (down !== null) linkFailures.push({ nodeId: Number(down[1]), link: Number(down[2]), agoMs });
    if (line.includes("Retransmit List:")) retransmissionsAgoMs.push(agoMs);
  }
  return {
    lastErrors: lines
      .filter((line) => ERROR.test(line))
      .map((line) => line.trim())
      .slice(-ERRORS_MAX),
    events: hasTimes ? { rings, linkFailures, retransmissionsAgoMs } : null,
  };
}

/**
 * Returns the age of a line that begins with a time, or null. The journal's times are those of ISO 8601. A file has
 * local times without a year, such as `Dec 20 21:55:12.345`, so a time in the future is taken to be last year's. In
 * both cases, a line from before the clock was set back is not recent.
 */
function ageOf(line: string, now: Date): number | null {
  const journalMs = now.getTime() - Date.parse(/^\d{4}-\S+/.exec(line)?.[0] ?? "");
  if (!Number.isNaN(journalMs)) return journalMs < 0 ? YEAR_MS : journalMs;
  const [, day, time] = /^([A-Z][a-z]{2} +\d+) (\d\d:\d\d:\d\d(?:\.\d{3})?)/.exec(line) ?? [];
  const inYear = (year: number) => now.getTime() - Date.parse(`${day} ${year} ${time}`);
  const agoMs = inYear(now.getFullYear());
  if (day === undefined || Number.isNaN(agoMs)) return null;
  return agoMs < 0 ? inYear(now.getFullYear() - 1) : agoMs;
}

function numbers(text: string | undefined): number[] {
  return text?.trim().split(/\s+/).map(Number) ?? [];
}
