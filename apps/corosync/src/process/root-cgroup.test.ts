import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { moveToRootCgroup } from "./scheduling.ts";

let mountPoint = "";
beforeEach(() => {
  mountPoint = mkdtempSync(join(tmpdir(), "corosync-cgroup-"));
});
afterEach(() => rmSync(mountPoint, { recursive: true }));

function create(path: string): void {
  mkdirSync(dirname(join(mountPoint, path)), { recursive: true });
  writeFileSync(join(mountPoint, path), "");
}

function move(): string[] {
  const lines: string[] = [];
  moveToRootCgroup((level, text) => lines.push(`${level} ${text}`), 77, mountPoint);
  return lines;
}

describe("moveToRootCgroup", () => {
  it("moves all threads through cgroup.procs with cgroup v1, if that limits real-time scheduling", () => {
    for (const path of ["cpu/cpu.rt_runtime_us", "cpu/tasks", "cpu/cgroup.procs", "cgroup.procs"])
      create(path);
    expect(move()).toEqual(["debug Entering the root cgroup (v1)"]);
    expect(readFileSync(join(mountPoint, "cpu/cgroup.procs"), "latin1")).toBe("77\n");
    expect(readFileSync(join(mountPoint, "cgroup.procs"), "latin1")).toBe("");
  });

  it("writes the pid to cgroup.procs with cgroup v2", () => {
    create("cgroup.procs");
    expect(move()).toEqual(["debug Entering the root cgroup (v2)"]);
    expect(readFileSync(join(mountPoint, "cgroup.procs"), "latin1")).toBe("77\n");
  });

  it("has nothing to do without cgroups", () => {
    expect(move()).toEqual([expect.stringMatching(/^debug Staying in the current cgroup/)]);
  });

  it("logs the reason when it fails", () => {
    create("cpu/cpu.rt_runtime_us");
    mkdirSync(join(mountPoint, "cpu/cgroup.procs"));
    const path = join(mountPoint, "cpu/cgroup.procs");
    expect(move()[1]).toBe(`warning Cannot enter the root cgroup through ${path}: Is a directory`);
  });
});
