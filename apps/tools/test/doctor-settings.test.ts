import { expect, it } from "vitest";
import { causesInSettings } from "../src/doctor/settings-causes.ts";
import { evidence } from "./doctor-evidence.ts";

type Settings = Record<string, string>;
const current = (effectiveSettings: Settings, settings: Settings = {}) => ({ effectiveSettings, settings });
const earlier = (settings: Settings) => ({ settings });
const causes = (two: object, third: object) =>
  causesInSettings(evidence({ reports: { 1: two, 2: two, 3: third } }));

const WAITS = { "quorum.wait_for_all": "1" };
const STARTS = { "quorum.wait_for_all": "0" };
const PAIR = { "quorum.two_node": "1" };
const heuristic = (command: string) => ({ "quorum.device.heuristics.exec_ping": command });

it.each([
  ["effective values", current(WAITS), current(STARTS)],
  ["a default, and what an earlier version has written", current(STARTS), earlier(WAITS)],
  ["a written key, and its absence from the file of an earlier version", current(PAIR, PAIR), earlier({})],
  ["the files of two nodes of an earlier version", earlier(WAITS), earlier({})],
  ["the keys of corosync-qdevice", current({}), current({}, { "quorum.device.net.algorithm": "lms" })],
])("finds a difference between %s", (_, two, third) => {
  expect(causes(two, third)).toMatchObject([{ name: "settings-mismatch", severity: "problem" }]);
});

it.each([
  ["a default that one node has written out", current(WAITS), current(WAITS, WAITS)],
  [
    "a key that an earlier version does not report",
    current({ "totem.trust_port_unreachable": "yes" }),
    earlier({}),
  ],
  [
    "a key that two_node implies for an earlier version",
    current(WAITS, { ...PAIR, ...WAITS }),
    earlier(PAIR),
  ],
  ["a key that only a later version knows", current({}), current({ "totem.new": "1" })],
  ["an ineffective line in the files of two versions", current(STARTS, WAITS), earlier(WAITS)],
  ["the commands of heuristics", current({}, heuristic("ping a")), earlier(heuristic("ping b"))],
])("sees no difference in %s", (_, two, third) => {
  expect(causes(two, third)).toEqual([]);
});

it("only advises of trust_port_unreachable, in which an embedded node and a daemon differ by default", () => {
  const trusting = (value: string) => current({ "totem.trust_port_unreachable": value });
  expect(causes(trusting("no"), trusting("yes"))).toMatchObject([
    { name: "settings-mismatch", severity: "advice" },
  ]);
});

it("does not print an encryption key that was put into the wrong section", () => {
  const secret = "k".repeat(128);
  const found = causes(current({}), current({}, { "quorum.device.net.key": secret }));
  expect(found).toHaveLength(1);
  expect(JSON.stringify(found)).not.toContain(secret);
});
