import { expect, it } from "vitest";
import type { CauseName } from "../src/doctor/cause.ts";
import { diagnose } from "../src/doctor/diagnose.ts";
import { type Difference, evidence } from "./doctor-evidence.ts";
import { VOTES } from "./node-status.ts";

/** Node 1 is not quorate, and nothing is heard from node 3, which has `absentVotes`. */
function withheld(votes: Difference["votes"], absentVotes = 1, shared = {}): Difference {
  const expectedVotes = 2 + absentVotes;
  return {
    ...{ missing: [3], peers: { "192.0.2.3": null }, daemon: { quorate: false }, shared },
    reports: { 2: null },
    nodes: { 3: { listedVotes: absentVotes } },
    votes: {
      totalVotes: 2,
      expectedVotes,
      highestExpected: expectedVotes,
      quorum: (expectedVotes >> 1) + 1,
      ...votes,
    },
  };
}

it.each<[string, Difference, readonly CauseName[], string]>([
  ["wait_for_all", withheld({ waitForAll: true }), ["wait-for-all", "unknown"], "after every loss of quorum"],
  [
    "wait_for_all in the half with the tie breaker",
    withheld({ waitForAll: true, autoTieBreaker: true }, 2),
    ["wait-for-all", "unknown"],
    "is waiting for node 3",
  ],
  ["a quorum that stayed high", withheld({ quorum: 3 }), ["quorum-not-lowered", "unknown"], "larger cluster"],
  ["a minority", withheld({}, 3), ["unknown", "too-few-votes"], "without node 3"],
  [
    "a minority with wait_for_all",
    withheld({ waitForAll: true }, 3),
    ["unknown", "too-few-votes"],
    "only when all",
  ],
  ["a tie", withheld({}, 2), ["unknown", "tied-votes"], "neither half"],
  [
    "a lost tie",
    withheld({ autoTieBreaker: true }, 2),
    ["unknown", "tie-breaker"],
    "does not choose this half",
  ],
  [
    "expected votes that were recorded",
    {
      ...{ daemon: { quorate: false }, shared: { "quorum.expected_votes_tracking": "1" } },
      votes: { expectedVotes: 7, highestExpected: 7, quorum: 4 },
    },
    ["tracked-expected-votes"],
    "even across restarts",
  ],
])("names the rule when quorum is withheld for %s", (_title, difference, names, text) => {
  const { causes } = diagnose(evidence(difference));
  expect(causes.map(({ name }) => name)).toEqual(names);
  expect(causes.find(({ name }) => name !== "unknown")!.text).toContain(text);
});

it.each([
  ["1", ["too-few-expected-votes"]],
  ["2", []],
])("judges expected_votes: %s for three nodes, although the running value has risen", (value, names) => {
  const { causes } = diagnose(evidence({ shared: { "quorum.expected_votes": value } }));
  expect(causes.map(({ name }) => name)).toEqual(names);
});

it("says that only the absence of a node is unexplained", () => {
  const silent = withheld({ waitForAll: true });
  expect(diagnose(evidence(silent)).causes[1]!.text).toMatch(/^This node cannot hear node 3 .* nodelist\.$/);
  const { causes } = diagnose(evidence({ ...silent, peers: {} }));
  expect(causes[1]!.text).toMatch(/following symptoms: Not in the ring: node 3 \(n3\)\.$/);
});

it("names wait_for_all when only the vote of the device is missing", () => {
  const device = { ...VOTES.device, registered: true, alive: true, votes: 2 };
  const votes = { waitForAll: true, expectedVotes: 5, highestExpected: 5, quorum: 3, device };
  const { causes } = diagnose(
    evidence({ daemon: { quorate: false }, shared: { "quorum.device.model": "net" }, votes }),
  );
  expect(causes[0]!.text).toContain("is waiting for the quorum device");
});

it.each([
  [true, /^editor \/etc\/pve\/corosync.conf +# raise config_version/],
  [false, /^editor \/etc\/corosync\/corosync.conf .* repeat the edit in \/etc\/pve/],
])("names the file that can be edited on Proxmox VE if quorate is %s", (quorate, line) => {
  const { causes } = diagnose(
    evidence({ file: { isProxmox: true }, daemon: { quorate }, votes: { twoNode: true } }),
  );
  expect(causes.find(({ name }) => name === "two-node-with-more")?.commands[0]?.line).toMatch(line);
});

it("advises no quorum provider without a nodelist, because no daemon would start with it", () => {
  const unlisted = { listedVotes: null };
  const { causes } = diagnose(
    evidence({ daemon: { settings: {} }, nodes: { 1: unlisted, 2: unlisted, 3: unlisted } }),
  );
  expect(causes.find(({ name }) => name === "no-quorum-provider")?.commands).toEqual([]);
});
