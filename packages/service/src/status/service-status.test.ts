import { expect, it } from "vitest";
import { idleHost, OUTLINE } from "../../test/idle-host.ts";
import { ServiceStatus } from "./service-status.ts";

const PREFIX = "runtime.defined_services.jobs.";
const HOUR_MS = 3_600_000;

function setUp() {
  const { node, host } = idleHost();
  const text = (key: string) => node.map.string(PREFIX + key) ?? null;
  return { node, status: new ServiceStatus(OUTLINE, host), text };
}

it("has its numbers from the start", () => {
  const { map } = setUp().node;
  expect(["declared_version", "version", "bytes"].map((key) => map.number(PREFIX + key, "u32"))).toEqual([
    3, 0, 0,
  ]);
});

it("has a short and printable reason, unless the service serves", () => {
  const { status, text } = setUp();
  status.setAvailability({ state: "waiting", reason: `a\0${"b".repeat(900)}` });
  expect([text("state"), text("reason")]).toEqual(["waiting", `a\\x00${"b".repeat(795)}`]);
  status.setAvailability({ state: "serving" });
  expect([text("state"), text("reason")]).toEqual(["serving", null]);
});

it("lists the newest problem first, and logs each once", () => {
  const { node, status, text } = setUp();
  for (const kind of ["conflict", "upgrade", "conflict"] as const) status.setProblem(kind, kind);
  expect([text("problem"), node.log.length]).toEqual(["upgrade conflict", 2]);
  for (const kind of ["conflict", "upgrade"] as const) status.setProblem(kind, null);
  expect(text("problem")).toBeNull();
});

it.each([
  ["restart", HOUR_MS],
  ["damage", HOUR_MS],
] as const)("logs each %s, and lists it for %i ms after the last one", (kind, listedMs) => {
  const { node, status, text } = setUp();
  for (let count = 0; count < 2; count++) {
    status.reportIncident(kind, "text");
    node.pass(listedMs - 1);
  }
  expect([text("problem"), node.log.length]).toEqual(["text", 2]);
  node.pass(1);
  expect(text("problem")).toBeNull();
});

it("names the service once in each log line", () => {
  const { node, status } = setUp();
  status.log("notice", ["Service jobs is starting.", "The disk is full."]);
  expect(node.log).toEqual(["notice Service jobs is starting.", "notice Service jobs: The disk is full."]);
});

it("counts the mistakes of the service's code", () => {
  const { node, status } = setUp();
  for (const text of ["first", "second"]) status.reportMistake(text);
  expect(node.map.number(`${PREFIX}errors`, "u32")).toBe(2);
});

it("lists only the first callback that has failed", () => {
  const { status, text } = setUp();
  for (const each of ["first", "second"]) status.reportFailedCallback(each);
  expect(text("problem")).toMatch(/ first$/);
});

it("lists the commands that timers need, for as long as they are missing", () => {
  const { status, text } = setUp();
  status.setMissingCommands(["sweep", "remind"]);
  expect(text("problem")).toContain("sweep, remind");
  status.setMissingCommands([]);
  expect(text("problem")).toBeNull();
});

it("warns once of each problem, and of its stop", () => {
  const { node, status } = setUp();
  status.setAvailability({ state: "waiting", reason: "Start node 2." });
  for (const text of ["First.", "First.", "Second.", null]) status.setProblem("conflict", text);
  for (const reason of ["It hung.", "It hung again."]) status.setAvailability({ state: "stopped", reason });
  expect(node.warnings).toEqual([
    'The service "jobs" on node 1 has a problem: First.',
    'The service "jobs" on node 1 has a problem: Second.',
    'The service "jobs" on node 1 has stopped: It hung.',
  ]);
});
