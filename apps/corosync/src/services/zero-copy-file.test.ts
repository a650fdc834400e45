import { randomBytes } from "node:crypto";
import { existsSync, lstatSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { afterEach, expect, it } from "vitest";
import { removeZeroCopyFile } from "./zero-copy-file.ts";

const client = { pid: 1, uid: process.geteuid!(), gid: process.getegid!() };
const made: string[] = [];

function path(name: string): string {
  made.push(`/dev/shm/${name}`);
  return made.at(-1)!;
}

const newName = () => `corosync_zerocopy-${randomBytes(3).toString("hex")}`;

afterEach(() => {
  for (const file of made.splice(0)) rmSync(file, { recursive: true, force: true });
});

it("the file of a client's zero-copy buffer is removed", () => {
  const file = path(newName());
  writeFileSync(file, "data");
  removeZeroCopyFile(file, client);
  expect(existsSync(file)).toBe(false);
  removeZeroCopyFile(file, client);
});

it("any other file is kept", () => {
  const ours = path(newName());
  writeFileSync(ours, "data");
  removeZeroCopyFile(ours, { ...client, uid: client.uid + 1 });
  const link = path(newName());
  symlinkSync(ours, link);
  removeZeroCopyFile(link, client);
  const folder = path(newName());
  mkdirSync(folder);
  removeZeroCopyFile(folder, client);
  const otherwiseNamed = path(`${newName()}-more`);
  writeFileSync(otherwiseNamed, "data");
  removeZeroCopyFile(otherwiseNamed, client);
  removeZeroCopyFile(ours.replace("/dev/shm/", "/dev/shm/../shm/"), client);
  removeZeroCopyFile(`${ours}\n`, client);
  for (const stays of [ours, link, folder, otherwiseNamed]) expect(lstatSync(stays)).toBeDefined();
});
