import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Watchdog } from "@corosync/resources";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { watchdogEnvironment } from "./watchdog-device.ts";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "corosync-watchdog-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

const pathOf = (name: string) => join(folder, name);
const environment = () =>
  watchdogEnvironment({ watchdogs: pathOf("class"), sysrqTrigger: pathOf("sysrq-trigger") });

/** Opens a regular file instead of a device. */
function open(name: string): Watchdog {
  writeFileSync(pathOf(name), "");
  return environment().openWatchdog(pathOf(name)) as Watchdog;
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
  ])("called %s has the timeout that Linux reports for %s", (name, entry) => {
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
    ["reboot", "b"],
    ["shutdown", "o"],
  ] as const)("is not needed to end the machine: %s", (how, letter) => {
    environment().endMachine(how);
    expect(readFileSync(pathOf("sysrq-trigger"), "latin1")).toBe(letter);
  });
});
