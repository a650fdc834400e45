import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { lockDirectory } from "@corosync/support/system";
import { expect, it, onTestFinished, vi } from "vitest";
import { holdDirectory } from "./directory-hold.ts";

/** Holds a directory, and replaces it. The first check runs only when the test calls `check`. */
async function replacedDirectory() {
  const path = mkdtempSync(join(tmpdir(), "directory-hold-"));
  const lost = vi.fn();
  const interval = vi
    .spyOn(globalThis, "setInterval")
    .mockReturnValueOnce({ unref: () => undefined } as never);
  const release = (await holdDirectory(path, lost))!;
  const check = interval.mock.calls.at(-1)![0];
  interval.mockRestore();
  onTestFinished(() => release().then(() => rmSync(path, { recursive: true })));
  rmSync(path, { recursive: true });
  mkdirSync(path);
  return { path, lost, release, check };
}

it("locks a directory that has been created again, until it is released", async () => {
  const { path, lost, release, check } = await replacedDirectory();
  check();
  await waitFor(() => readdirSync(path).length > 0);
  await release();
  expect([readdirSync(path), lost.mock.calls]).toEqual([[], []]);
});

it("reports that another instance has locked the new directory first", async () => {
  const { path, lost, check } = await replacedDirectory();
  const unlock = (await lockDirectory(path))!;
  check();
  await waitFor(() => lost.mock.calls.length > 0);
  expect(readdirSync(path)).toHaveLength(1);
  await unlock();
});
