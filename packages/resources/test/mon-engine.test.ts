import type { ServiceEngine } from "@corosync/engine";
import { TestNode } from "@corosync/engine/testing";
import { createMonEngine, type MemoryUse } from "@corosync/resources";
import { beforeEach, describe, expect, it } from "vitest";

const MEMORY = "resources.system.memory_used.";
const LOAD = "resources.system.load_15min.";

let node: TestNode;
let memory: MemoryUse | null;
let load: number | null;
let engine: ServiceEngine;
beforeEach(() => {
  node = new TestNode();
  memory = { total: 1000, free: 400 };
  load = 0.5;
  engine = createMonEngine({
    memory: () => memory,
    load15: () => load,
    monotonicNs: () => node.monotonicNs(),
  });
});

const start = () => node.start(engine);
const contents = () => [...node.map.keys()].map((key) => [key, node.map.get(key)]);
const state = (path: string) => node.map.string(`${path}state`);

describe("resource monitoring (spec services-quorum-cmap-cfg 7.1)", () => {
  it("keeps its keys, and measures nothing without a limit", () => {
    start();
    node.pass(10_000);
    expect([...node.map.keys("resources.")].map((key) => [key, node.map.get(key)!.type])).toEqual([
      [`${LOAD}current`, "dbl"],
      [`${LOAD}last_updated`, "u64"],
      [`${LOAD}poll_period`, "u64"],
      [`${LOAD}state`, "str"],
      [`${MEMORY}current`, "i32"],
      [`${MEMORY}last_updated`, "u64"],
      [`${MEMORY}poll_period`, "u64"],
      [`${MEMORY}state`, "str"],
    ]);
    expect([state(MEMORY), state(LOAD), node.map.u64(`${MEMORY}poll_period`)]).toEqual([
      "stopped",
      "stopped",
      3000n,
    ]);
    expect([node.timers.length, node.log.splice(0)]).toEqual([0, []]);
  });

  it("measures at once and every period, and fails above the limit, as C logs it", () => {
    node.map.setString(`${MEMORY}max`, "60");
    node.map.setString(`${LOAD}max`, "0.7");
    start();
    expect(node.log.splice(0)).toEqual([
      'info Resource memory_used changed from state "stopped" to "running" after the event "config_changed"',
      'info Resource load_15min changed from state "stopped" to "running" after the event "config_changed"',
    ]);
    expect(node.map.number(`${MEMORY}current`, "u32")).toBe(60);
    expect(node.map.number(`${LOAD}current`, "dbl")).toBe(0.5);
    memory = { total: 1000, free: 380 };
    load = 0.71;
    node.pass(2999);
    expect(state(MEMORY)).toBe("running");
    node.pass(1);
    expect(node.log.splice(0)).toEqual([
      'info Resource memory_used changed from state "running" to "failed" after the event "failure"',
      'info Resource load_15min changed from state "running" to "failed" after the event "failure"',
    ]);
    expect([state(MEMORY), state(LOAD)]).toEqual(["failed", "failed"]);
    expect(node.map.u64(`${MEMORY}last_updated`)).toBe(3_000_000_000n);
    memory = { total: 1000, free: 900 };
    node.pass(3000);
    // The resource stays failed until it is reconfigured.
    expect([state(MEMORY), node.map.number(`${MEMORY}current`, "u32")]).toEqual(["failed", 10]);
    node.map.setString(`${MEMORY}max`, "61");
    expect(node.log.splice(0)).toEqual([
      'info Resource memory_used changed from state "failed" to "running" after the event "config_changed"',
    ]);
  });

  it("applies a modified limit, and stops if it is not a number", () => {
    node.map.setString(`${MEMORY}max`, "99");
    start();
    node.log.splice(0);
    node.map.setString(`${MEMORY}max`, "xx");
    expect(node.log.splice(0)).toEqual([
      'info Resource memory_used changed from state "running" to "stopped" after the event "config_changed"',
    ]);
    node.pass(10_000);
    expect(node.map.u64(`${MEMORY}last_updated`)).toBe(0n);
    node.map.setString(`${MEMORY}max`, "50");
    expect(state(MEMORY)).toBe("failed");
  });

  it.each(["1.5", "0x10", "", "2147483648", "1 2"])("rejects %j as a memory limit", (max) => {
    node.map.setString(`${MEMORY}max`, max);
    start();
    expect(state(MEMORY)).toBe("stopped");
  });

  it.each([
    ["1.5", "running"],
    [".1", "failed"],
    ["1e1", "running"],
    ["many", "stopped"],
    ["Infinity", "stopped"],
  ])("takes %j as a limit of load: %s", (max, expected) => {
    node.map.setString(`${LOAD}max`, max);
    start();
    expect(state(LOAD)).toBe(expected);
  });

  it("applies a limit that is added, as by a reload", () => {
    start();
    node.map.setString(`${LOAD}max`, "0.4");
    expect(node.log.splice(0)).toEqual([
      'info Resource load_15min changed from state "stopped" to "running" after the event "config_changed"',
      'info Resource load_15min changed from state "running" to "failed" after the event "failure"',
    ]);
    expect(node.timers.length).toBe(1);
  });

  it("returns to the default period when the configured one is deleted", () => {
    node.map.setString(`${LOAD}max`, "3");
    node.map.setU64(`${LOAD}poll_period`, 700n);
    start();
    node.map.delete(`${LOAD}poll_period`);
    node.pass(2999);
    expect(node.map.u64(`${LOAD}last_updated`)).toBe(0n);
    node.pass(1);
    expect(node.map.u64(`${LOAD}last_updated`)).toBe(3_000_000_000n);
  });

  it("resets its state when its limit is deleted", () => {
    start();
    const before = contents();
    node.map.setString(`${LOAD}max`, "3");
    node.pass(6000);
    expect([state(LOAD), node.map.u64(`${LOAD}last_updated`)]).toEqual(["running", 6_000_000_000n]);
    node.log.splice(0);
    node.map.delete(`${LOAD}max`);
    expect(node.log.splice(0)).toEqual([
      'warning The keys of resource "load_15min" were deleted',
      'info Resource load_15min changed from state "running" to "stopped" after the event "config_changed"',
    ]);
    expect([node.timers.length, contents()]).toEqual([0, before]);
  });

  it("shows the default period after a reload has removed its own", () => {
    node.map.setU64(`${LOAD}poll_period`, 700n);
    start();
    node.map.setNumber("config.reload_in_progress", "u8", 1);
    node.map.delete(`${LOAD}poll_period`);
    node.map.setNumber("config.reload_in_progress", "u8", 0);
    expect(node.map.u64(`${LOAD}poll_period`)).toBe(3000n);
    engine.stop!();
    node.map.delete(`${LOAD}poll_period`);
    node.map.setNumber("config.reload_in_progress", "u8", 1);
    node.map.setNumber("config.reload_in_progress", "u8", 0);
    expect(node.map.has(`${LOAD}poll_period`)).toBe(false);
  });

  it("uses the default period instead of an invalid one, whatever it was before", () => {
    node.map.setString(`${LOAD}max`, "3");
    node.map.setU64(`${LOAD}poll_period`, 700n);
    start();
    node.map.setU64(`${LOAD}poll_period`, 100n);
    node.pass(2999);
    expect(node.map.u64(`${LOAD}last_updated`)).toBe(0n);
    node.pass(1);
    expect(node.map.u64(`${LOAD}last_updated`)).toBe(3_000_000_000n);
  });

  it.each([
    ["a text", (key: string) => node.map.setString(key, "700")],
    ["a number, as the configuration file gives it", (key: string) => node.map.setU64(key, 700n)],
  ])("takes its period from %s", (_what, set) => {
    set(`${LOAD}poll_period`);
    node.map.setString(`${LOAD}max`, "3");
    start();
    node.pass(1400);
    expect(node.map.u64(`${LOAD}last_updated`)).toBe(1_400_000_000n);
    node.map.setU64(`${LOAD}poll_period`, 500n);
    node.pass(500);
    expect(node.map.u64(`${LOAD}last_updated`)).toBe(1_900_000_000n);
  });

  it.each([499n, 120_001n, 0n])("refuses a period of %d ms", (period) => {
    node.map.setU64(`${LOAD}poll_period`, period);
    start();
    expect(node.log.splice(0)).toEqual([
      `warning poll_period of load_15min must be between 500 and 120000 ms, but is ${period}`,
    ]);
  });

  it("keeps the last values while the machine reports nothing", () => {
    node.map.setString(`${MEMORY}max`, "99");
    node.map.setString(`${LOAD}max`, "99");
    start();
    memory = null;
    load = null;
    node.pass(6000);
    expect([node.map.u64(`${MEMORY}last_updated`), node.map.number(`${LOAD}current`, "dbl")]).toEqual([
      0n,
      0.5,
    ]);
    memory = { total: 0, free: 0 };
    node.pass(6000);
    expect(node.map.u64(`${MEMORY}last_updated`)).toBe(0n);
    memory = { total: 10, free: 5 };
    node.pass(3000);
    expect(node.map.u64(`${MEMORY}last_updated`)).toBe(15_000_000_000n);
  });

  it("ends with its service", () => {
    node.map.setString(`${LOAD}max`, "3");
    start();
    engine.stop!();
    node.map.setString(`${LOAD}max`, "4");
    expect([node.timers.length, state(LOAD)]).toEqual([0, "running"]);
  });
});
