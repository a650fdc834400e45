import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, it, vi } from "vitest";
import { logEvidence, readDaemonLog } from "./daemon-log.ts";

const NOW = new Date(2026, 11, 20, 21, 55, 42);

it("distinguishes nodes that left cleanly from those that failed", () => {
  const line = (text: string) => `Dec 20 21:55:12 [42] one corosync notice  [TOTEM ] ${text}`;
  const lines = [
    line("A new membership (1.d) was formed. Members left: 3 4"),
    line("Failed to receive the leave message. failed: 4"),
  ];
  expect(logEvidence(lines, NOW).events?.rings[0]?.left.map(({ kind }) => kind)).toEqual([
    "shutDown",
    "failed",
  ]);
});

it("keeps the last errors since the last start", () => {
  const error = (text: string) => `Dec 20 21:55:12 [42] one corosync error   [CMAP  ] ${text}`;
  const start =
    "Dec 20 21:55:10 [42] one corosync notice  [MAIN  ] Corosync Cluster Engine 3.1.7 starting up";
  expect(
    logEvidence([error("old"), start, error("Received config version (2) is different")], NOW).lastErrors,
  ).toEqual([error("Received config version (2) is different")]);
});

it("takes the times of rings and link failures from the log", () => {
  const { events } = logEvidence(
    [
      "Dec 20 21:55:02.500 [42] one corosync info    [KNET  ] link: host: 3 link: 1 is down",
      "Dec 20 21:55:07 one corosync[42]:   [TOTEM ] A processor failed, forming new configuration: token timed out",
      "Dec 20 21:55:12 one corosync[42]:   [TOTEM ] A new membership (1.d) was formed. Members left: 3",
      "Dec 20 21:55:12 one corosync[42]:   [TOTEM ] Failed to receive the leave message. failed: 3",
    ],
    NOW,
  );
  expect(events).toMatchObject({
    linkFailures: [{ nodeId: 3, link: 1, agoMs: 39_500 }],
    rings: [{ agoMs: 30_000, cause: "tokenLost", left: [{ nodeId: 3, kind: "failed" }] }],
  });
  expect(logEvidence(["[TOTEM ] A new membership (1.d) was formed. Members"], NOW).events).toBeNull();
});

it("does not take a line from before the clock was set back for a recent one", () => {
  const { events } = logEvidence(["Dec 20 22:55:12 one corosync[42]:   [TOTEM ] Retransmit List: 5"], NOW);
  expect(events?.retransmissionsAgoMs[0]).toBeGreaterThan(300 * 86_400_000);
});

afterEach(() => {
  vi.unstubAllEnvs();
  vi.useRealTimers();
});

/** Returns the ages of the retransmissions in a log, at 12:00:30 UTC. */
async function agesIn(...log: Parameters<typeof readDaemonLog>) {
  vi.useFakeTimers({ now: Date.UTC(2026, 11, 20, 12, 0, 30), toFake: ["Date"] });
  return (await readDaemonLog(...log))?.events?.retransmissionsAgoMs;
}

it("reads the journal in a form that depends on neither the user's language nor the time zone", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "journal-"));
  // systemd has written the offset with and without a colon. The last line is from before the clock was set back.
  const script = `#!/bin/sh
case "$LC_ALL $*" in "C "*"-o short-iso-precise"*) ;; *) exit 1;; esac
for time in 13:00:10.000000+0100 07:00:20.500000-05:00 12:01:00.000000+00:00; do
  echo "2026-12-20T$time one corosync[42]:   [TOTEM ] Retransmit List: 5"
done`;
  writeFileSync(join(folder.path, "journalctl"), script, { mode: 0o755 });
  vi.stubEnv("PATH", folder.path).stubEnv("LC_ALL", "fr_FR.UTF-8");
  expect(await agesIn(null)).toEqual([20_000, 9500, 365 * 86_400_000]);
});

it("reads a log file in the daemon's time zone, not in the user's", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "log-"));
  const file = join(folder.path, "corosync.log");
  writeFileSync(file, "Dec 20 21:00:10 [42] one corosync notice  [TOTEM ] Retransmit List: 5\n");
  vi.stubEnv("TZ", "America/New_York");
  expect(await agesIn(file, "Asia/Tokyo")).toEqual([20_000]);
  expect(new Date().getHours()).toBe(7);
});
