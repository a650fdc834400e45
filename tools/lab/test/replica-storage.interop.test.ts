import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, expect, it } from "vitest";
import { createLab, type LabProcess } from "../src/index.ts";

const MEMBER = resolve(import.meta.dirname, "../dist/replica-member.js");
const ALL = [1, 2, 3];
const WRITING_MS = 1500;

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "replica-storage-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

it("has every acknowledged write after all daemons and programs were killed at once, again and again", async () => {
  await using lab = await createLab();
  lab.writeConfig();
  const added: string[] = [];
  for (const incarnation of [1, 2, 3]) {
    for (const host of ALL) lab.host(host).start("ts");
    for (const host of ALL) await lab.node(host).waitForMembers(ALL);
    const members: LabProcess[] = ALL.map((host) =>
      lab
        .host(host)
        .spawn(
          [process.execPath, MEMBER, `${incarnation}.${host}`, join(folder, `${host}`)],
          `member${incarnation}.${host}`,
        ),
    );
    for (const member of members) {
      await member.waitForLog(/^ready/);
      member.write("show");
      const list = JSON.parse((await member.waitForLog(/^list /)).slice(5)) as string[];
      const there = new Set(list);
      expect(there.size).toBe(list.length);
      expect(added.filter((item) => !there.has(item))).toEqual([]);
    }
    // biome-ignore lint/plugin: chooses the moment of the kill
    await sleep(WRITING_MS);
    const dying = [...members, ...ALL.map((host) => lab.node(host).process)];
    await Promise.all(dying.map((process) => process.kill("SIGKILL")));
    const lines = members.flatMap(({ log }) => log.lines);
    added.push(...lines.flatMap((line) => (line.startsWith("added ") ? line.slice(6) : [])));
  }
  expect(added.length).toBeGreaterThan(100);
});
