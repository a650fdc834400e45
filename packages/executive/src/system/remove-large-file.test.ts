import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { files } from "@corosync/support/system";
import { beforeEach, expect, it, vi } from "vitest";
import { removeLargeFile } from "./remove-large-file.ts";

const MIB = 1024 * 1024;
let folder: string;
let path: string;
beforeEach(() => {
  folder = fs.mkdtempSync(join(tmpdir(), "remove-large-file-"));
  path = join(folder, "file");
  return () => {
    vi.restoreAllMocks();
    fs.rmSync(folder, { recursive: true });
  };
});

function create(mebibytes: number) {
  fs.writeFileSync(path, "");
  fs.truncateSync(path, mebibytes * MIB);
}

/** Removes the file, and returns the sizes in MiB to which it was cut before it was closed. */
async function remove() {
  const file = await files.open(path, "r+");
  vi.spyOn(files, "open").mockResolvedValueOnce(file);
  const truncate = vi.spyOn(file, "truncate");
  const close = file.close.bind(file);
  const closed = new Promise((done) => vi.spyOn(file, "close").mockImplementation(() => close().then(done)));
  await removeLargeFile(path);
  expect(fs.existsSync(path)).toBe(false);
  await closed;
  return truncate.mock.calls.map(([length]) => length / MIB);
}

it.each([
  [32, []],
  [50, [42, 34, 26]],
])("shortens a file of %i MiB to %j", async (size, steps) => {
  create(size);
  expect(await remove()).toEqual(steps);
});

it("does not shorten a file that has another name", async () => {
  create(50);
  fs.linkSync(path, `${path}.other`);
  await remove();
  expect(fs.statSync(`${path}.other`).size).toBe(50 * MIB);
});

it("accepts a missing file", async () => {
  await expect(removeLargeFile(path)).resolves.toBeUndefined();
});
