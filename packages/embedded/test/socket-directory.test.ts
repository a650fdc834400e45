import { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "@corosync/client";
import { createMemoryNetwork } from "@corosync/totem";
import { afterEach, beforeEach, expect, it } from "vitest";
import { openCluster } from "../src/index.ts";

const PERMISSION_BITS = 0o777;
const permissionsOf = (path: string) => statSync(path).mode & PERMISSION_BITS;

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "embedded-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

function open(socketDirectory: string, nodeId = 1) {
  const members = [{ nodeId, addresses: ["127.0.0.1"] }];
  const { transport } = createMemoryNetwork();
  return openCluster({ nodeId, members, transport, ringIdDirectory: folder, socketDirectory });
}

it("serves other programs", async () => {
  const socketDirectory = join(folder, "sockets");
  await using _cluster = await open(socketDirectory);
  await using client = await connect({ socketDirectory });
  expect(await client.cfg.localNodeId()).toBe(1);
});

it("creates a directory that only this user can enter", async () => {
  const socketDirectory = join(folder, "run/sockets");
  await using _cluster = await open(socketDirectory);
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
  await using _cluster = await open(socketDirectory);
  await expect(open(socketDirectory, 2)).rejects.toThrow(/^socketDirectory: another node uses/);
  await using client = await connect({ socketDirectory });
  expect(await client.cfg.localNodeId()).toBe(1);
});

it("refuses a directory that all users can enter, and leaves it as it is", async () => {
  const socketDirectory = join(folder, "sockets");
  mkdirSync(socketDirectory);
  chmodSync(socketDirectory, 0o751);
  await expect(open(socketDirectory)).rejects.toThrow(/^socketDirectory: .* is open to all users.*chmod o=/);
  expect(permissionsOf(socketDirectory)).toBe(0o751);
  expect(readdirSync(socketDirectory)).toEqual([]);
});

it("refuses a path that is too long for a socket", async () => {
  await expect(open(join(folder, "x".repeat(110)))).rejects.toThrow(/^socketDirectory: .*a shorter path/);
});
