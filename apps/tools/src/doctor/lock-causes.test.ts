import { expect, it } from "vitest";
import { evidence } from "../../test/doctor-evidence.ts";
import { diagnose } from "./diagnose.ts";

const REFUSING = { lockRefusal: "Do this." };

it("reports each reason why no locks are granted once, with its nodes", () => {
  const reports = { 1: { lockRefusal: "Do that." }, 2: REFUSING, 3: REFUSING };
  expect(diagnose(evidence({ reports }))).toMatchObject({
    verdict: "problem",
    causes: [
      { name: "locks-waiting", text: "The lock service on this node reports: Do that." },
      { name: "locks-waiting", text: "The lock service on node 2 (n2) and node 3 (n3) reports: Do this." },
    ],
  });
});

it.each([
  [1, { missing: [2, 3], daemon: { quorate: false } }],
  [3, { missing: [3] }],
])("adds no finding for locks that wait because node %i has lost quorum", (nodeId, partition) => {
  const diagnosis = (report: object) => diagnose(evidence({ ...partition, reports: { [nodeId]: report } }));
  expect(diagnosis(REFUSING)).toEqual(diagnosis({}));
});
