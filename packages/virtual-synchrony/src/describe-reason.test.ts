import { expect, it } from "vitest";
import { describeCause, describeLeft } from "./describe-reason.ts";

const name = (nodeId: number) => `host-${nodeId}`;

it("names the nodes of a reason as the caller wants, grouped by the evidence against them", () => {
  const cause = {
    kind: "noAnswer",
    by: [2, 3, 4],
    ms: 0,
    evidence: ["silent", "restarted", "silent"],
  } as const;
  expect(describeCause(cause, name)).toBe(
    "host-2, host-4 did not answer (failure_timeout expired) and host-3 did not answer (its daemon has restarted)",
  );
  expect(describeLeft({ kind: "partialPartition", by: [2], ms: 0 })).toBe(
    "partial partition: cut off from node 2",
  );
});

it("shows the daemon's text for a kind that it does not know", () => {
  const reason = { kind: "newer" as never, by: [], ms: 0, text: "as the daemon says" };
  expect([describeCause(reason), describeLeft(reason)]).toEqual([reason.text, reason.text]);
});
