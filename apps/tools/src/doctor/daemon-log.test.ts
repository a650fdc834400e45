import { expect, it } from "vitest";
import { logEvidence } from "./daemon-log.ts";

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
