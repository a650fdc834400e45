import { execFile } from "node:child_process";
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { promisify } from "node:util";
import type { LogEvidence } from "./evidence.ts";

const TAIL_BYTES = 256 * 1024;
const JOURNAL_LINES = 2000;
const LIMIT_MS = 3000;
const ERRORS_MAX = 3;

/**
 * Reads the end of the daemon's log.
 * @param file the configured log file, or null for the systemd journal
 * @returns null if there is no log that this user can read
 */
export async function readDaemonLog(file: string | null): Promise<LogEvidence | null> {
  try {
    if (file !== null) return logEvidence(tail(file));
    const args = ["-u", "corosync", "-n", String(JOURNAL_LINES), "-o", "cat", "--no-pager", "-q"];
    const { stdout } = await promisify(execFile)("journalctl", args, {
      timeout: LIMIT_MS,
      maxBuffer: 1 << 24,
    });
    return stdout === "" ? null : logEvidence(stdout.split("\n"));
  } catch {
    return null;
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
export function logEvidence(lines: readonly string[]): LogEvidence {
  const departures: Record<string, "clean" | "failed"> = {};
  let lastErrors: string[] = [];
  for (const line of lines) {
    const change =
      /A new membership \(.*?\) was formed\. Members(?: joined:((?: \d+)+))?(?: left:((?: \d+)+))?/.exec(
        line,
      );
    for (const nodeId of numbers(change?.[1])) delete departures[nodeId];
    for (const nodeId of numbers(change?.[2])) departures[nodeId] = "clean";
    const failed = /Failed to receive the leave message\. failed:((?: \d+)+)/.exec(line);
    for (const nodeId of numbers(failed?.[1])) departures[nodeId] = "failed";
    if (/Corosync Cluster Engine.*(starting up|started and ready)/.test(line)) lastErrors = [];
    if (/\b(error|crit|alert|emerg)\b +\[/.test(line)) lastErrors.push(line.trim());
  }
  return { departures, lastErrors: lastErrors.slice(-ERRORS_MAX) };
}

function numbers(text: string | undefined): readonly string[] {
  return text?.trim().split(/\s+/) ?? [];
}
