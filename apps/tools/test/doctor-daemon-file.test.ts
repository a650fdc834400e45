import { readFileSync } from "node:fs";
import { join } from "node:path";
import { LabProcess } from "@corosync/lab-process";
import { expect, it, onTestFinished } from "vitest";
import { configurationFile } from "../src/doctor/daemon-process.ts";
import { daemonPair } from "./daemon-pair.ts";

it("finds the file of our daemon, whose process is still named corosync", async () => {
  const pair = daemonPair();
  for (const daemon of pair) onTestFinished(() => daemon.remove());
  await pair[0].start();
  const folder = pair[0].socketDirectory;
  const pid = Number(readFileSync(join(folder, "pid"), "utf8"));
  expect(configurationFile({ pid })).toBe(join(folder, "corosync.conf"));
  expect(readFileSync(`/proc/${pid}/comm`, "utf8")).toBe("corosync\n");
});

it("resolves a relative path against the directory in which the daemon was started", async () => {
  const args = ["-e", "console.log(); process.stdin.resume()", "--", "-c", "my.conf"];
  await using child = new LabProcess([process.execPath, ...args], { cwd: "/", env: { PWD: "/srv/cluster" } });
  await child.waitForLog(/^$/);
  expect(configurationFile({ pid: child.pid })).toBe("/srv/cluster/my.conf");
});

it("does not resolve a relative path against its own directory", async () => {
  const args = ["-e", "console.log(); process.stdin.resume()", "--", "-c", "my.conf"];
  await using child = new LabProcess([process.execPath, ...args], { env: {} });
  await child.waitForLog(/^$/);
  expect(configurationFile({ pid: child.pid })).toBeNull();
});
