import { chmodSync, mkdirSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@corosync/client";
import { beforeEach, expect, it } from "vitest";
import { memoryRing, temporaryDirectory } from "./memory-ring.ts";

const PERMISSION_BITS = 0o777;
const permissionsOf = (path: string) => statSync(path).mode & PERMISSION_BITS;

let folder: string;
beforeEach(() => {
  folder = temporaryDirectory();
});

const open = (socketDirectory: string, nodeId = 1) => memoryRing(nodeId).open(nodeId, { socketDirectory });

it("serves other programs", async () => {
  const socketDirectory = join(folder, "sockets");
  await open(socketDirectory);
  await using client = await connect({ socketDirectory });
  expect(await client.cfg.localNodeId()).toBe(1);
});

it("creates a directory that only this user can enter", async () => {
  const socketDirectory = join(folder, "run/sockets");
  await open(socketDirectory);
  expect(permissionsOf(socketDirectory)).toBe(0o700);
});

it("removes its sockets when it is closed", async () => {
  const socketDirectory = join(folder, "sockets");
  const cluster = await open(socketDirectory);
  await cluster.close();
  expect(readdirSync(socketDirectory)).toEqual([]);
});

it("refuses a directory that another node uses, which goes on serving", async () => {
  const socketDirectory = join(folder, "sockets");
  await open(socketDirectory);
  await expect(open(socketDirectory, 2)).rejects.toThrow(/^socketDirectory: another node uses/);
  await using client = await connect({ socketDirectory });
  expect(await client.cfg.localNodeId()).toBe(1);
});

it("refuses a directory that all users can enter, and leaves it as it is", async () => {
  const socketDirectory = join(folder, "web sockets");
  mkdirSync(socketDirectory);
  chmodSync(socketDirectory, 0o751);
  await expect(open(socketDirectory)).rejects.toThrow(
    /^socketDirectory: .* is open to all users.*chmod o= '.*web sockets'/,
  );
  expect(permissionsOf(socketDirectory)).toBe(0o751);
  expect(readdirSync(socketDirectory)).toEqual([]);
});

it("refuses a path that is too long for a socket", async () => {
  await expect(open(join(folder, "x".repeat(110)))).rejects.toThrow(/^socketDirectory: .*a shorter path/);
});
