import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Watchdog } from "@corosync/resources";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { type WatchdogCalls, watchdogEnvironment } from "./watchdog-device.ts";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "corosync-watchdog-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

const pathOf = (name: string) => join(folder, name);
const environment = (calls: WatchdogCalls | null = null) =>
  watchdogEnvironment(calls, { watchdogs: pathOf("class"), sysrqTrigger: pathOf("sysrq-trigger") });

/** Opens a regular file instead of a device. */
function open(name: string, calls: WatchdogCalls | null = null): Watchdog {
  writeFileSync(pathOf(name), "");
  return environment(calls).openWatchdog(pathOf(name)) as Watchdog;
}

describe("the watchdog device", () => {
  it("is reported as missing if it is not writable, and as refused if it does not open", () => {
    expect(environment().openWatchdog(pathOf("watchdog"))).toBe("missing");
    expect(environment().openWatchdog(folder)).toBe("refused");
  });

  it("is tickled with one byte and disarmed with V", () => {
    const watchdog = open("watchdog");
    watchdog.tickle();
    watchdog.tickle();
    watchdog.close();
    expect(readFileSync(pathOf("watchdog"), "latin1")).toBe("\0\0V");
  });

  it.each([
    ["watchdog", "watchdog0"],
    ["watchdog1", "watchdog1"],
  ])("called %s keeps the timeout that Linux reports for %s, without koffi", (name, entry) => {
    const watchdog = open(name);
    expect(watchdog.setTimeout(6)).toBeNull();
    mkdirSync(pathOf(`class/${entry}`), { recursive: true });
    writeFileSync(pathOf(`class/${entry}/timeout`), "60\n");
    expect(watchdog.setTimeout(6)).toBe(60);
    writeFileSync(pathOf(`class/${entry}/timeout`), "0\n");
    expect(watchdog.setTimeout(6)).toBeNull();
    watchdog.close();
  });

  it.each([
    ["gets a new timeout", 6, [6], 6],
    ["is not tickled by a request for the timeout that it has", 60, [], 60],
    ["reports a timeout that its driver has rounded", 7, [7], 8],
    ["reports its old timeout if its driver refuses the new one", 100, [100], 60],
  ])("%s", (_behaviour, wantedS, expectedRequests, grantedS) => {
    const requests: number[] = [];
    let timeoutS = 60;
    const watchdog = open("watchdog", {
      watchdogTimeout: () => timeoutS,
      setWatchdogTimeout: (_descriptor, seconds) => {
        requests.push(seconds);
        if (seconds > 60) throw new Error("EINVAL");
        timeoutS = seconds + (seconds % 2);
      },
    });
    expect([watchdog.setTimeout(wantedS), requests]).toEqual([grantedS, expectedRequests]);
    watchdog.close();
  });

  it.each([
    ["reboot", "b"],
    ["shutdown", "o"],
  ] as const)("is not needed to end the machine: %s", (how, letter) => {
    environment().endMachine(how);
    expect(readFileSync(pathOf("sysrq-trigger"), "latin1")).toBe(letter);
  });
});
