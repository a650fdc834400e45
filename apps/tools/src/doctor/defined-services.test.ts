import type { ServiceStatus } from "@corosync/client";
import { expect, it } from "vitest";
import { evidence } from "../../test/doctor-evidence.ts";
import { diagnose } from "./diagnose.ts";
import { reportText } from "./report.ts";

const SERVING: ServiceStatus = {
  name: "jobs",
  state: "serving",
  version: 1,
  declaredVersion: 1,
  bytes: 1234,
  errors: 0,
  reason: null,
  problem: null,
};
const jobs = (more: Partial<ServiceStatus> = {}) => ({ services: [{ ...SERVING, ...more }] });

it("lists the services, and finds no fault in mixed versions", () => {
  const seen = evidence({ reports: { 1: jobs(), 2: jobs({ bytes: 9 }), 3: jobs({ declaredVersion: 2 }) } });
  expect(
    reportText(diagnose(seen), seen),
  ).toBe(`The cluster is healthy. Node 1 of cluster example sees 3 of 3 nodes.

Services:
  - jobs: serving, version 1, 1,234 bytes, on this node and node 2 (n2)
  - jobs: serving, version 1 (the code has version 2), 1,234 bytes, on node 3 (n3)
`);
});

it("shows a restore as information", () => {
  const restored = jobs({ problem: "A backup was restored.", isInformation: true });
  const seen = evidence({ reports: { 1: restored, 2: restored, 3: restored } });
  expect(reportText(diagnose(seen), seen)).toMatch(
    /^The cluster is healthy.* on all nodes\. A backup was restored\.\n$/s,
  );
});

it.each(["joining", "synchronizing"] as const)("finds no fault in a service that is %s", (state) => {
  expect(diagnose(evidence({ reports: { 2: jobs({ state }) } })).verdict).toBe("healthy");
});

it.each([
  ["service-waiting", "is inactive", { state: "inactive", reason: "Do this." }],
  ["service-waiting", "is waiting", { state: "waiting", reason: "Do this." }],
  ["service-stopped", "is stopped", { state: "stopped", reason: "Do this." }],
  ["service-problem", "has a problem", { problem: "Do this." }],
] as const)("reports %s once for all nodes on which a service %s", (name, words, fault) => {
  expect(diagnose(evidence({ reports: { 1: jobs(), 2: jobs(fault), 3: jobs(fault) } }))).toMatchObject({
    verdict: "problem",
    causes: [
      { name, text: `The service "jobs" ${words} on node 2 (n2) and node 3 (n3).`, evidence: ["Do this."] },
    ],
  });
});

it.each([
  [1, { missing: [2, 3], daemon: { quorate: false } }],
  [3, { missing: [3] }],
])("adds no finding for a service that waits because node %i has lost quorum", (nodeId, partition) => {
  const diagnosis = (state: ServiceStatus["state"]) =>
    diagnose(evidence({ ...partition, reports: { [nodeId]: jobs({ state }) } }));
  expect(diagnosis("waiting").verdict).toBe("problem");
  expect(diagnosis("waiting")).toEqual(diagnosis("serving"));
  expect(diagnosis("stopped").causes.map(({ name }) => name)).toContain("service-stopped");
});
