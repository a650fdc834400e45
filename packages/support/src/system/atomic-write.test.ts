import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { replaceFile, replaceFileSync } from "./atomic-write.ts";

const PERMISSION_BITS = 0o777;

function oldFile(): { directory: string; path: string } {
  const directory = mkdtempSync(join(tmpdir(), "atomic-write-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, "file"), "old");
  return { directory, path: join(directory, "file") };
}

it.each([replaceFile, replaceFileSync])(
  "%o does not follow a link at the temporary name",
  async (replace) => {
    const { directory, path } = oldFile();
    symlinkSync("victim", `${path}.new`);
    await replace(path, "new", 0o600);
    expect(readdirSync(directory)).toEqual(["file"]);
    expect(readFileSync(path, "utf8")).toBe("new");
    expect(statSync(path).mode & PERMISSION_BITS).toBe(0o600);
  },
);

it("keeps the old content when writing fails", async () => {
  const { path } = oldFile();
  await expect(replaceFile(path, () => Promise.reject(new Error("full")), 0o600)).rejects.toThrow("full");
  expect(readFileSync(path, "utf8")).toBe("old");
});

it("leaves no temporary file when writing fails", async () => {
  const { directory, path } = oldFile();
  await expect(replaceFile(path, () => Promise.reject(new Error("full")), 0o600)).rejects.toThrow("full");
  expect(readdirSync(directory)).toEqual(["file"]);
});
