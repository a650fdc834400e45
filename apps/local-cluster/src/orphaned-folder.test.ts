import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LabProcess, waitFor } from "@corosync/lab-process";
import { afterEach, beforeEach, expect, it } from "vitest";

const MODULE = new URL("../dist/orphaned-folder.js", import.meta.url).href;

let parent = "";
let folder = "";
beforeEach(() => {
  parent = mkdtempSync(join(tmpdir(), "orphaned-"));
  folder = join(parent, "cluster");
  mkdirSync(folder);
  writeFileSync(join(folder, "authkey"), "secret", { mode: 0o400 });
});
afterEach(() => rmSync(parent, { recursive: true, force: true }));

function commandLines(): string {
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return pids.map((pid) => readFileSync(`/proc/${pid}/cmdline`, "utf8")).join();
}

/** Starts a process that guards the folder and then reports that it has done so. */
async function owner(more: string) {
  const program = `import { removeWhenOrphaned } from ${JSON.stringify(MODULE)};
    const release = removeWhenOrphaned(${JSON.stringify(folder)});
    ${more}`;
  const child = new LabProcess([process.execPath, "--input-type=module", "--eval", program]);
  await child.waitForLog(/^(guarded|released)$/);
  return child;
}

it("removes the folder when the process is killed", { tags: "slow" }, async () => {
  const child = await owner(`console.log("guarded"); setInterval(() => undefined, 1000);`);
  expect(existsSync(folder)).toBe(true);
  child.signal("SIGKILL");
  await waitFor(() => expect(existsSync(folder)).toBe(false));
});

it("removes the folder although another process still adds files to it", { tags: "slow" }, async () => {
  const child = await owner(`console.log("guarded"); setInterval(() => undefined, 1000);`);
  child.signal("SIGKILL");
  for (let i = 0, endMs = performance.now() + 1000; performance.now() < endMs && existsSync(folder); i++)
    await writeFile(join(folder, `${i}`), "").catch(() => undefined);
  await waitFor(() => expect(existsSync(folder)).toBe(false));
});

it("keeps no process alive, and leaves the folder when it is released", async () => {
  const child = await owner(`release(); console.log("released");`);
  await child.exited;
  // A guard that still ran would remove the folder only now. Its command line names the folder.
  await waitFor(() => expect(commandLines()).not.toContain(folder));
  expect(existsSync(folder)).toBe(true);
});
