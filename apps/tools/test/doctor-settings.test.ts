import { expect, it } from "vitest";
import { causesInSettings } from "../src/doctor/settings-causes.ts";
import { evidence } from "./doctor-evidence.ts";

type Settings = Record<string, string>;
const report = (effectiveSettings: Settings, settings: Settings = {}) => ({ effectiveSettings, settings });
const causes = (two: object, third: object) =>
  causesInSettings(evidence({ reports: { 1: two, 2: two, 3: third } }));

const WAITS = { "quorum.wait_for_all": "1" };
const STARTS = { "quorum.wait_for_all": "0" };
const heuristic = (command: string) => ({ "quorum.device.heuristics.exec_ping": command });

it.each([
  ["effective values", report(WAITS), report(STARTS)],
  ["the keys of corosync-qdevice", report({}), report({}, { "quorum.device.net.algorithm": "lms" })],
])("finds a difference between %s", (_, two, third) => {
  expect(causes(two, third)).toMatchObject([{ name: "settings-mismatch", severity: "problem" }]);
});

it.each([
  ["a default that one node has written out", report(WAITS), report(WAITS, WAITS)],
  ["a key that only a later version knows", report({}), report({ "totem.new": "1" })],
  ["the commands of heuristics", report({}, heuristic("ping a")), report({}, heuristic("ping b"))],
])("sees no difference in %s", (_, two, third) => {
  expect(causes(two, third)).toEqual([]);
});

it("only advises of trust_port_unreachable, in which an embedded node and a daemon differ by default", () => {
  const trusting = (value: string) => report({ "totem.trust_port_unreachable": value });
  expect(causes(trusting("no"), trusting("yes"))).toMatchObject([
    { name: "settings-mismatch", severity: "advice" },
  ]);
});

it("only advises of cluster_uuid, which differs while the nodes restart one at a time to get it", () => {
  const withUuid = (value: string) => report({ "totem.cluster_uuid": value });
  expect(causes(withUuid("not set"), withUuid("0f"))).toMatchObject([
    { name: "settings-mismatch", severity: "advice" },
  ]);
});

it("does not print an encryption key that was put into the wrong section", () => {
  const secret = "k".repeat(128);
  const found = causes(report({}), report({}, { "quorum.device.net.key": secret }));
  expect(found).toHaveLength(1);
  expect(JSON.stringify(found)).not.toContain(secret);
});
