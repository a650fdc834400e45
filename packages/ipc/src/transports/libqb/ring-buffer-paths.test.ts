import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  rmSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { LabProcess, waitFor } from "@corosync/lab-process";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { ProtocolError } from "../../protocol/frame.ts";
import type { RingBufferPaths } from "../../protocol/handshake.ts";
import { checkedPaths, checkRingBufferFile, removeLeftovers } from "./ring-buffer-paths.ts";

const FOLDER = `/dev/shm/qb-${process.pid}-1-2-test`;

beforeEach(() => mkdirSync(FOLDER));
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(FOLDER, { recursive: true, force: true });
});

function ringsIn(folder: string): RingBufferPaths {
  return {
    request: `${folder}/qb-request-cmap`,
    response: `${folder}/qb-response-cmap`,
    event: `${folder}/qb-event-cmap`,
  };
}

/** Pretends that this process's files belong to another user. */
function beSomebodyElse(): void {
  const posixProcess = process as Required<typeof process>;
  const uid = posixProcess.geteuid();
  vi.spyOn(posixProcess, "geteuid").mockReturnValue(uid + 1);
}

it("accepts paths in a folder that this client owns", () => {
  expect(checkedPaths(ringsIn(FOLDER))).toEqual(ringsIn(FOLDER));
});

it("accepts the bare names of older daemons", () => {
  const names = { request: "a-request", response: "a-response", event: "a-event" };
  expect(checkedPaths(names).event).toBe("/dev/shm/qb-a-event");
});

it.each<[title: string, change: (buffers: RingBufferPaths) => RingBufferPaths]>([
  ["one of them elsewhere", (buffers) => ({ ...buffers, response: "/dev/shm/PostgreSQL.1" })],
  ["one of them in another folder", (buffers) => ({ ...buffers, event: `${FOLDER}2/qb-event-cmap` })],
  ["one twice", (buffers) => ({ ...buffers, event: buffers.request })],
  ["all in a folder with another name", () => ringsIn("/dev/shm/qb-x")],
  ["a path that goes up", () => ringsIn("/dev/shm/qb-1-x/../../../tmp")],
  ["a name mixed with a path", () => ({ request: "a", response: "b", event: "../c" })],
])("refuses %s", (_title, change) => {
  const announced = change(ringsIn(FOLDER));
  expect(() => checkedPaths(announced)).toThrow(ProtocolError);
});

it("refuses a symbolic link to a folder", () => {
  const link = `/dev/shm/qb-${process.pid}-1-2-link`;
  symlinkSync(FOLDER, link);
  expect(() => checkedPaths(ringsIn(link))).toThrow(ProtocolError);
  unlinkSync(link);
});

it("refuses another user's folder or file", () => {
  const file = `${FOLDER}/qb-request-cmap-header`;
  writeFileSync(file, "");
  const descriptor = openSync(file, "r");
  checkRingBufferFile(descriptor, file);
  beSomebodyElse();
  expect(() => checkedPaths(ringsIn(FOLDER))).toThrow(ProtocolError);
  expect(() => checkRingBufferFile(descriptor, file)).toThrow(ProtocolError);
  closeSync(descriptor);
});

it("keeps the files of a running daemon", () => {
  const header = `${ringsIn(FOLDER).request}-header`;
  writeFileSync(header, "");
  removeLeftovers(ringsIn(FOLDER));
  expect(existsSync(header)).toBe(true);
});

it("removes the files of a dead daemon, even while it is a zombie", async () => {
  // `sleep` never reaps the child that the shell started, so the child stays a zombie.
  await using parent = new LabProcess(["sh", "-c", "true & echo $!; exec sleep 60"]);
  const dead = await parent.waitForLog(/^\d+$/);
  const folder = `/dev/shm/qb-${dead}-1-2-test`;
  mkdirSync(folder);
  await waitFor(() => {
    removeLeftovers(ringsIn(folder));
    return !existsSync(folder);
  });
});
