import { expect, it } from "vitest";
import { repeatsDepartures } from "./ring-cause.ts";

it.each([
  ["refused", { kind: "noAnswer", by: [1], evidence: ["refused"] }, true],
  ["shutDown", { kind: "shutDown", by: [1] }, true],
  ["refused", { kind: "noAnswer", by: [1, 2], evidence: ["refused", "refused"] }, false],
  ["silent", { kind: "tokenLost", by: [1] }, false],
  ["silent", { kind: "paused", by: [] }, false],
] as const)("when node 1 left as %s, the cause %j repeats that: %s", (kind, cause, expected) => {
  const rest = { by: [], ms: 0, text: "" };
  const changes = [{ what: "left", nodeIds: [1], why: { ...rest, kind } }] as const;
  expect(repeatsDepartures({ cause: { ...rest, ...cause }, changes })).toBe(expected);
});
