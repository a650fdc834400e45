import type { ServiceEngine } from "@corosync/engine";
import { TestNode } from "@corosync/engine/testing";
import { createWdEngine, type Watchdog } from "@corosync/resources";
import { beforeEach, describe, expect, it } from "vitest";

const MY = "resources.process.my.";

let node: TestNode;
let engine: ServiceEngine;
/** The actions that the engine has taken on the machine. */
let deeds: string[];
let device: "missing" | "refused" | "well" | "untrained" | "failing";
beforeEach(() => {
  node = new TestNode();
  deeds = [];
  device = "well";
  engine = createWdEngine({
    openWatchdog: (path) => {
      deeds.push(`open ${path}`);
      return device === "missing" || device === "refused" ? device : watchdog();
    },
    endMachine: (how) => deeds.push(how),
    monotonicNs: () => node.monotonicNs(),
  });
});

function watchdog(): Watchdog {
  return {
    setTimeout: (seconds) => {
      deeds.push(`timeout ${seconds}`);
      return device === "untrained" ? 60 : seconds;
    },
    tickle: () => write(`tickle ${node.nowMs}`),
    close: () => write("close"),
  };
}

function write(deed: string): void {
  deeds.push(deed);
  if (device === "failing") throw new Error("busy");
}

const start = () => node.start(engine);
const done = () => deeds.splice(0);

function reload(change: () => void): void {
  node.map.setNumber("config.reload_in_progress", "u8", 1);
  change();
  node.map.setNumber("config.reload_in_progress", "u8", 0);
}

function resource(path: string, recovery: string, state = "running"): void {
  node.map.setString(`${path}recovery`, recovery);
  node.map.setU64(`${path}last_updated`, 0n);
  node.map.setString(`${path}state`, state);
}

describe("the watchdog (spec services-quorum-cmap-cfg 7.2)", () => {
  it.each([
    [undefined, "warning No watchdog is used: resources.watchdog_device is not set"],
    ["off", "warning No watchdog is used: resources.watchdog_device is off"],
    ["", "warning No watchdog is used: resources.watchdog_device is off"],
  ])("is left alone with watchdog_device %j, while its timer runs", (path, line) => {
    if (path !== undefined) node.map.setString("resources.watchdog_device", path);
    start();
    expect(node.log.splice(0)).toEqual([line, "info There are no resources to watch."]);
    expect([done(), node.timers.length, node.map.number("resources.watchdog_timeout", "u32")]).toEqual([
      [],
      1,
      6,
    ]);
  });

  it.each([
    ["missing", "warning The watchdog /dev/w does not exist. Check that its driver is loaded"],
    ["refused", "warning Cannot open the watchdog /dev/w. Another program may be using it."],
  ] as const)("that is %s is said", (state, line) => {
    device = state;
    node.map.setString("resources.watchdog_device", "/dev/w");
    start();
    expect(node.log.splice(0)[0]).toBe(line);
    node.pass(10_000);
    expect(done()).toEqual(["open /dev/w"]);
  });

  it("stays armed, and is no longer tickled, when the node stops without an orderly shutdown", () => {
    node.map.setString("resources.watchdog_device", "/dev/w");
    start();
    engine.stop!();
    node.pass(10_000);
    expect(done()).toEqual(["open /dev/w", "timeout 6"]);
    expect(node.log.at(-1)).toContain("the watchdog stays armed");
  });

  it("is opened, given its timeout, tickled twice per timeout, and disarmed by the magic close", async () => {
    node.map.setString("resources.watchdog_device", "/dev/w");
    node.map.setNumber("resources.watchdog_timeout", "u32", 10);
    start();
    expect(done()).toEqual(["open /dev/w", "timeout 10"]);
    expect(node.log.splice(0).filter((line) => line.startsWith("info The watchdog"))).toEqual([
      "info The watchdog /dev/w is armed.",
    ]);
    node.pass(10_000);
    expect(done()).toEqual(["tickle 5000", "tickle 10000"]);
    await engine.prepareStop!();
    engine.stop!();
    node.pass(10_000);
    expect([done(), node.log.splice(0), node.timers.length]).toEqual([
      ["close"],
      ["info Disarming the watchdog."],
      0,
    ]);
  });

  it("is tickled again soon after a failed write, which is logged once", () => {
    node.map.setString("resources.watchdog_device", "/dev/w");
    start();
    done();
    node.log.splice(0);
    device = "failing";
    node.pass(3250);
    device = "well";
    node.pass(3250);
    expect(done()).toEqual(["tickle 3000", "tickle 3250", "tickle 3500", "tickle 6500"]);
    expect(node.log).toEqual([
      expect.stringMatching(/^error Cannot write to the watchdog: busy\. /),
      "notice The watchdog is working again.",
    ]);
  });

  it("does not prevent an orderly shutdown if it cannot be disarmed", async () => {
    node.map.setString("resources.watchdog_device", "/dev/w");
    start();
    device = "failing";
    await engine.prepareStop!();
    engine.stop!();
    expect(node.log.at(-1)).toBe("alert Cannot disarm the watchdog, which may reset this host: busy");
  });

  it("is tickled according to its own timeout when that cannot be changed", () => {
    device = "untrained";
    node.map.setString("resources.watchdog_device", "/dev/w");
    start();
    expect(node.log.splice(0)).toContain(
      "warning The watchdog refused a timeout of 6 s, and is using 60 s instead",
    );
    done();
    node.pass(60_000);
    expect(done()).toEqual(["tickle 30000", "tickle 60000"]);
  });

  it.each([
    ["is out of range", "well", 500, 3000],
    ["the device refuses", "untrained", 10, 30_000],
  ] as const)("is tickled on time after a new timeout that %s", (_case, kind, seconds, dueMs) => {
    device = kind;
    node.map.setString("resources.watchdog_device", "/dev/w");
    start();
    node.pass(dueMs - 1);
    node.map.setNumber("resources.watchdog_timeout", "u32", seconds);
    done();
    node.pass(1);
    expect(done()).toEqual([`tickle ${dueMs}`]);
  });

  it("applies a new timeout from the map, and reverts one that is out of range", () => {
    node.map.setString("resources.watchdog_device", "/dev/w");
    start();
    done();
    node.log.splice(0);
    node.map.setNumber("resources.watchdog_timeout", "u32", 2);
    expect([done(), node.log.splice(0)]).toEqual([
      ["timeout 2"],
      ["debug The watchdog expires after 2 s", "debug The watchdog is tickled every 1000 ms"],
    ]);
    node.pass(1000);
    expect(done()).toEqual(["tickle 1000"]);
    for (const seconds of [1, 121]) {
      node.map.setNumber("resources.watchdog_timeout", "u32", seconds);
      expect(node.log.splice(0)[0]).toBe("warning watchdog_timeout must be between 2 and 120 s.");
      expect(node.map.number("resources.watchdog_timeout", "u32")).toBe(2);
    }
  });

  it.each<[change: string, make: () => void]>([
    ["removes it", () => node.map.delete("resources.watchdog_timeout")],
    ["has one out of range", () => node.map.setNumber("resources.watchdog_timeout", "u32", 500)],
  ])("has the default timeout after a reload that %s, as after a restart", (_change, make) => {
    node.map.setString("resources.watchdog_device", "/dev/w");
    node.map.setNumber("resources.watchdog_timeout", "u32", 20);
    start();
    done();
    reload(make);
    expect(node.map.number("resources.watchdog_timeout", "u32")).toBe(6);
    expect(done()).toEqual(["timeout 6"]);
    node.pass(6000);
    expect(done()).toEqual(["tickle 3000", "tickle 6000"]);
  });

  it("replaces a timeout of the configuration that is out of range", () => {
    node.map.setNumber("resources.watchdog_timeout", "u32", 500);
    start();
    expect(node.log.splice(0)[0]).toBe("warning watchdog_timeout must be between 2 and 120 s.");
    expect(node.map.number("resources.watchdog_timeout", "u32")).toBe(6);
  });
});

describe("watched resources (spec services-quorum-cmap-cfg 7.2)", () => {
  it("are discovered at startup and when added, and get a period", () => {
    resource("resources.system.load_15min.", "none");
    start();
    expect(node.log.splice(0)).toContain(
      'info Resource load_15min changed from state "stopped" to "running" after the event "config_changed"',
    );
    expect(node.map.u64("resources.system.load_15min.poll_period")).toBe(6000n);
    resource(MY, "quit");
    expect(node.log.splice(0)).toEqual([
      'info Resource my changed from state "stopped" to "running" after the event "config_changed"',
    ]);
    node.map.setString("resources.other.x.state", "running");
    node.map.setString("resources.process.x.y.state", "running");
    expect(node.log.splice(0)).toEqual([]);
  });

  it("without a recovery key are watched once it is set", () => {
    node.map.setString(`${MY}state`, "running");
    start();
    expect(node.log.splice(0)).toEqual([
      "warning No watchdog is used: resources.watchdog_device is not set",
      "warning Resource my has no recovery key.",
      "info There are no resources to watch.",
    ]);
    node.map.setString(`${MY}recovery`, "reboot");
    expect(node.log.splice(0)).toEqual([
      'info Resource my changed from state "stopped" to "running" after the event "config_changed"',
    ]);
  });

  it.each([
    ["watchdog", ["alert A resource has failed, so the watchdog is left to expire"], []],
    ["quit", ["alert A resource has failed, so the watchdog is left to expire"], []],
    ["reboot", [], ["reboot"]],
    ["shutdown", [], ["shutdown"]],
    ["other", [], []],
  ])("that fail are recovered by %s", (recovery, lines, expected) => {
    resource(MY, recovery);
    start();
    node.map.setString(`${MY}state`, "failed");
    node.map.setU64(`${MY}last_updated`, 1n);
    node.log.splice(0);
    node.pass(5999);
    expect(node.log.splice(0)).toEqual([]);
    node.pass(4000);
    expect(node.log.splice(0)).toEqual([
      `crit Resource "my" has failed; its recovery action is "${recovery}"`,
      'info Resource my changed from state "running" to "failed" after the event "failure"',
      ...lines,
    ]);
    expect(done()).toEqual(expected);
  });

  it("fail when their monitor is late by half a period", () => {
    node.map.setU64(`${MY}poll_period`, 1000n);
    resource(MY, "other");
    start();
    node.map.setU64(`${MY}last_updated`, 5_500_000_000n);
    node.log.splice(0);
    node.pass(7000);
    expect(node.log.splice(0)).toEqual([]);
    node.pass(1000);
    expect(node.log.splice(0)).toEqual([
      'error The update of resource "my" is 1000 ms overdue; its poll_period is 1000 ms.',
      'crit Resource "my" has failed; its recovery action is "other"',
      'info Resource my changed from state "running" to "failed" after the event "failure"',
    ]);
    node.pass(10_000);
    expect(node.log.splice(0)).toEqual([]);
    node.map.setU64(`${MY}last_updated`, node.monotonicNs());
    node.map.setString(`${MY}state`, "running again");
    expect(node.log.splice(0)).toEqual([
      'info Resource my changed from state "failed" to "running" after the event "config_changed"',
    ]);
  });

  it.each([
    ["is disabled", () => node.map.setString(`${MY}state`, "disabled")],
    ["has no last_updated", () => node.map.delete(`${MY}last_updated`)],
  ])("fail when one %s", (_what, change) => {
    resource(MY, "other");
    start();
    change();
    node.pass(12_000);
    expect(node.log.splice(0)).toContain('crit Resource "my" has failed; its recovery action is "other"');
  });

  it("log an error when the system refuses their reboot, and the node continues", () => {
    const endMachine = () => {
      throw new Error("EROFS: read-only file system");
    };
    resource(MY, "reboot");
    node.start(
      createWdEngine({ openWatchdog: () => "missing", endMachine, monotonicNs: () => node.monotonicNs() }),
    );
    node.map.setString(`${MY}state`, "failed");
    node.map.setU64(`${MY}last_updated`, 1n);
    node.pass(12_000);
    expect(node.log).toContain(
      'error Recovery "reboot" failed, and the machine is still running: EROFS: read-only file system',
    );
  });

  it("are left alone when their recovery is deleted", () => {
    resource(MY, "reboot");
    start();
    node.map.delete(`${MY}recovery`);
    node.map.setU64(`${MY}last_updated`, 1n);
    node.pass(60_000);
    expect([done(), node.timers.length]).toEqual([[], 1]);
  });

  it.each<[change: string, make: () => void]>([
    ["deleted", () => node.map.delete(`${MY}poll_period`)],
    ["refused", () => node.map.setU64(`${MY}poll_period`, 100n)],
  ])("have the default period when theirs is %s", (_change, make) => {
    node.map.setU64(`${MY}poll_period`, 1000n);
    resource(MY, "reboot");
    start();
    make();
    node.pass(1000);
    node.map.setU64(`${MY}last_updated`, node.monotonicNs());
    // At 6 s it is 5 s old, which would be too late for a period of 1 s.
    node.pass(5000);
    expect(done()).toEqual([]);
    node.pass(6000);
    expect(done()).toEqual(["reboot"]);
  });

  it("are not checked while stopped, and resume afterwards", () => {
    resource(MY, "other");
    start();
    node.map.setString(`${MY}state`, "stopped");
    node.map.delete(`${MY}last_updated`);
    node.pass(60_000);
    expect(node.log.splice(0).filter((line) => line.startsWith("crit"))).toEqual([]);
    node.map.setString(`${MY}state`, "running");
    node.pass(6000);
    expect(node.log.splice(0).filter((line) => line.startsWith("crit"))).toHaveLength(1);
  });

  it("follow another period, with the larger one at first", () => {
    resource(MY, "other");
    start();
    node.pass(12_000);
    node.map.setU64(`${MY}poll_period`, 1000n);
    node.map.setString(`${MY}state`, "disabled");
    node.log.splice(0);
    node.pass(999);
    expect(node.log.splice(0)).toEqual([]);
    node.pass(1);
    expect(node.log.splice(0)[0]).toBe('crit Resource "my" has failed; its recovery action is "other"');
    node.map.setU64(`${MY}poll_period`, 3n);
    expect(node.log.splice(0)[0]).toBe(
      "warning poll_period of my must be between 500 and 120000 ms, but is 3",
    );
  });

  it("are forgotten when their state is deleted, and found again", () => {
    resource(MY, "other", "disabled");
    start();
    node.log.splice(0);
    node.map.delete(`${MY}current`);
    node.map.delete(`${MY}state`);
    node.pass(20_000);
    expect(node.log.splice(0)).toEqual(['warning The keys of resource "my" were deleted']);
    node.map.setString(`${MY}state`, "running");
    expect(node.log.splice(0)).toEqual([
      'info Resource my changed from state "stopped" to "running" after the event "config_changed"',
    ]);
  });

  it("are left alone when the service ends", () => {
    resource(MY, "reboot", "failed");
    start();
    engine.stop!();
    resource("resources.process.late.", "reboot");
    node.pass(60_000);
    expect([done(), node.timers.length]).toEqual([[], 0]);
  });
});
