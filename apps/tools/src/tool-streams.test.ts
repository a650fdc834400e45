import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { showsColour, streamsWith } from "./tool-streams.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Streams of one terminal, and all that was written to it. */
function terminal(isTerminal: boolean) {
  const written: string[] = [];
  const stream = { write: (text: string | Uint8Array) => written.push(text.toString()) > 0 };
  return { written, ...streamsWith(stream, stream, isTerminal) };
}

it("shows a waiting indicator on a terminal, and clears it before any output", () => {
  const { written, waitFor, stdout } = terminal(true);
  waitFor("the daemon");
  vi.advanceTimersByTime(999);
  expect(written).toEqual([]);
  vi.advanceTimersByTime(1001);
  stdout("members\n");
  vi.advanceTimersByTime(5000);
  expect(written).toEqual([
    "\r\u001b[K\u001b[2mWaiting for the daemon (1 s)\u001b[22m",
    "\r\u001b[K\u001b[2mWaiting for the daemon (2 s)\u001b[22m",
    "\r\u001b[K",
    "members\n",
  ]);
});

it("replaces the indicator for the next wait, and clears it after the last", () => {
  const { written, waitFor } = terminal(true);
  waitFor("the daemon");
  vi.advanceTimersByTime(1000);
  waitFor("the ring");
  vi.advanceTimersByTime(1000);
  waitFor(null);
  vi.advanceTimersByTime(5000);
  expect(written[2]).toContain("the ring (1 s)");
  expect(written.slice(3)).toEqual(["\r\u001b[K"]);
});

it("escapes control characters other than line breaks and tabs, but writes bytes unchanged", () => {
  const { written, stdout, stderr } = terminal(false);
  stdout("a\tb\x1b[2K\r\n");
  stderr("\u202e\n");
  stdout(Buffer.from("\x1b"));
  expect(written).toEqual(["a\tb\\x1b[2K\\r\n", "\\u202e\n", "\x1b"]);
});

it("uses colour only on a terminal, and not with NO_COLOR", () => {
  expect(showsColour({ isTTY: true }, {})).toBe(true);
  expect(showsColour({ isTTY: true }, { NO_COLOR: "1" })).toBe(false);
  expect(showsColour({}, {})).toBe(false);
});

it("shows no indicator without a terminal", () => {
  const { written, waitFor, stderr } = terminal(false);
  waitFor("the daemon");
  vi.advanceTimersByTime(5000);
  stderr("refused\n");
  waitFor(null);
  expect(written).toEqual(["refused\n"]);
});
