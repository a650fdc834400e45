import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { files, lockDirectory } from "@corosync/support/system";
import { expect, it, onTestFinished, vi } from "vitest";
import { holdDirectory } from "./directory-hold.ts";

/** Holds a directory, and may replace or empty it. The first check runs only when the test calls `check`. */
async function changedDirectory(how: string) {
  const path = mkdtempSync(join(tmpdir(), "directory-hold-"));
  const lost = vi.fn();
  const interval = vi
    .spyOn(globalThis, "setInterval")
    .mockReturnValueOnce({ unref: () => undefined } as never);
  const release = (await holdDirectory(path, lost))!;
  const check = interval.mock.calls.at(-1)![0];
  interval.mockRestore();
  onTestFinished(() => release().then(() => rmSync(path, { recursive: true })));
  if (how === "emptied") rmSync(join(path, readdirSync(path)[0]!));
  if (how === "created again") {
    rmSync(path, { recursive: true });
    mkdirSync(path);
  }
  return { path, lost, release, check };
}

it.each(["created again", "emptied"])(
  "locks a directory that has been %s, until it is released",
  async (how) => {
    const { path, lost, release, check } = await changedDirectory(how);
    check();
    await waitFor(() => readdirSync(path).length > 0);
    await release();
    expect([readdirSync(path), lost.mock.calls]).toEqual([[], []]);
  },
);

it("keeps its lock if the directory cannot be read", async () => {
  const { lost, release, check } = await changedDirectory("unchanged");
  const readdir = vi.spyOn(files, "readdir").mockRejectedValueOnce(new Error("EMFILE: too many open files"));
  onTestFinished(() => readdir.mockRestore());
  check();
  // The release waits for the check.
  await release();
  expect([readdir.mock.calls.length, lost.mock.calls]).toEqual([1, []]);
});

it("reports that another instance has locked the new directory first", async () => {
  const { path, lost, check } = await changedDirectory("created again");
  const { unlock } = (await lockDirectory(path))!;
  check();
  await waitFor(() => lost.mock.calls.length > 0);
  expect(readdirSync(path)).toHaveLength(1);
  await unlock();
});
