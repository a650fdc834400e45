import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { systemdReady } from "./systemd.ts";

let folder = "";
let program = "";
const failures: string[] = [];
beforeEach(() => {
  failures.length = 0;
  folder = mkdtempSync(join(tmpdir(), "corosync-systemd-"));
  program = join(folder, "systemd-notify");
  vi.stubEnv("NOTIFY_SOCKET", join(folder, "socket"));
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

/** Writes a script that records $STARTED and its arguments, and exits with the given code. */
function script(code: number): void {
  writeFileSync(program, `#!/bin/sh\necho "$STARTED" "$@" >> ${folder}/calls\nexit ${code}\n`);
  chmodSync(program, 0o755);
}

const calls = () => (existsSync(`${folder}/calls`) ? readFileSync(`${folder}/calls`, "utf8") : "");
const ready = (hasKoffi = false) =>
  systemdReady(77, hasKoffi, (reason) => void failures.push(reason), program);

describe("systemdReady", () => {
  it("does nothing without NOTIFY_SOCKET", () => {
    vi.stubEnv("NOTIFY_SOCKET", "");
    expect(ready()).toBeNull();
  });

  it("reports a socket that it cannot reach", () => {
    ready(true)!();
    expect(failures).toEqual([`Can't notify systemd: ${folder}/socket: No such file or directory`]);
  });

  it("without koffi, notifies systemd for the daemon's pid, from a process that was started beforehand", async () => {
    script(0);
    vi.stubEnv("STARTED", "before");
    const notify = ready()!;
    vi.stubEnv("STARTED", "after");
    notify();
    await waitFor(() => expect(calls()).toBe("before --ready --pid=77\n"));
    expect(failures).toEqual([]);
  });

  it("reports an error that spawn throws", () => {
    vi.stubEnv("TOO_LONG", "x".repeat(4 * 1024 * 1024));
    expect(ready()).toBeNull();
    expect(failures).toEqual(["Can't notify systemd: spawn E2BIG"]);
  });

  it("reports that the program failed or is missing", async () => {
    script(1);
    ready()!();
    await waitFor(() => expect(failures).toEqual([`Can't notify systemd: ${program} exited with 1`]));
    rmSync(program);
    ready()!();
    await waitFor(() => expect(failures[1]).toMatch(/exited with 127/));
  });
});
