import { chmodSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Icmap } from "@corosync/icmap";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { admittedIds, isPrivateFolder } from "./client-access.ts";

const uid = process.getuid!();
let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "corosync-private-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

it.each([
  [0o700, true],
  [0o755, false],
  [0o710, false],
  [0o701, false],
  [0o1777, false],
])("folder of mode %o is private: %s", (mode, expected) => {
  chmodSync(folder, mode);
  expect(isPrivateFolder(folder, uid)).toBe(expected);
});

it("rejects another user's folder, a file and a missing path, and follows symlinks", () => {
  expect(isPrivateFolder(folder, uid + 1)).toBe(false);
  expect(isPrivateFolder(join(folder, "missing"), uid)).toBe(false);
  const file = join(folder, "file");
  writeFileSync(file, "", { mode: 0o600 });
  expect(isPrivateFolder(file, uid)).toBe(false);
  const link = join(folder, "link");
  symlinkSync(folder, link);
  expect(isPrivateFolder(link, uid)).toBe(true);
  chmodSync(folder, 0o755);
  expect(isPrivateFolder(link, uid)).toBe(false);
});

describe("admittedIds (spec config 7.2)", () => {
  it("admits the ids that the configuration lists and those whose key is set to u8 1 at run time", () => {
    const map = new Icmap();
    const uids = admittedIds(map, "uid");
    map.setNumber("uidgid.config.uid.33", "u8", 1);
    map.setNumber("uidgid.uid.34", "u8", 1);
    map.setNumber("uidgid.uid.35", "u8", 2);
    map.setNumber("uidgid.uid.36", "u32", 1);
    map.setNumber("uidgid.gid.37", "u8", 1);
    expect([33, 34, 35, 36, 37].filter((uid) => uids.has(uid))).toEqual([33, 34]);
    map.delete("uidgid.uid.34");
    expect(uids.has(34)).toBe(false);
    expect(admittedIds(map, "gid").has(37)).toBe(true);
  });
});
