import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { processExists } from "@corosync/ipc/internal";
import { waitFor } from "@corosync/lab-process";
import { createMemoryNetwork } from "@corosync/totem";
import { expect, it, onTestFinished, vi } from "vitest";
import { type EmbeddedCluster, type NodeOptions, openCluster } from "../src/index.ts";
import { service } from "./faulty-service.mjs";

const MODULE = new URL("./faulty-service.mjs", import.meta.url);
const EXPORT = `export { service } from "${MODULE}";`;

function directory(): string {
  const path = mkdtempSync(join(tmpdir(), "slow-module-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  return path;
}

/** A module that blocks until `release` is called, and then runs `rest`. */
function slowModule(rest = EXPORT) {
  const path = directory();
  const [file, gate, pid] = [join(path, "slow.mjs"), join(path, "gate"), join(path, "pid")];
  writeFileSync(
    file,
    `import { existsSync, writeFileSync } from "node:fs";
    writeFileSync("${pid}", String(process.pid));
    while (!existsSync("${gate}")) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
    ${rest}`,
  );
  return {
    file,
    option: { service: file, settings: { start_wait: "1" } },
    release: () => writeFileSync(gate, ""),
    pid: () => Number(readFileSync(pid, "utf8")),
  };
}

async function statusOf(node: EmbeddedCluster) {
  return (await node.health({ timeoutMs: 60_000 })).services;
}

function hideWarnings() {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  return warn;
}

it("an instance starts while its module is loading, is not ready, and holds calls until then", async () => {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  await once(socket, "listening");
  const self = `127.0.0.1:${socket.address().port}`;
  socket.close();
  const slow = slowModule();
  const options = { self, peers: [self], insecure: true, stateDirectory: directory() };
  await using node = await openCluster({ ...options, services: [slow.option] });
  const answer = node.service(service).next();
  await waitFor(async () =>
    expect((await node.health()).reasons).toEqual([expect.stringContaining("slow.mjs is still loading")]),
  );
  slow.release();
  expect(await answer).toBe(1);
  await waitFor(async () => expect((await node.health()).reasons).toEqual([]));
  expect(await statusOf(node)).toMatchObject([{ name: "faulty" }]);
});

it("the other nodes wait for one that is still loading and has the newest state", async () => {
  const { transport } = createMemoryNetwork();
  const members = [1, 2, 3].map((nodeId) => ({ nodeId, addresses: ["127.0.0.1"] }));
  const ringIdDirectory = directory();
  const open = (nodeId: number, option: NonNullable<NodeOptions["services"]>[number] = service) =>
    openCluster({ members, transport, ringIdDirectory, nodeId, services: [option] });
  const before = await Promise.all([1, 2, 3].map((nodeId) => open(nodeId)));
  for (const node of before) await node.service(service).next();
  for (const node of before) await node.close();
  for (const nodeId of [1, 2]) rmSync(join(ringIdDirectory, `service_faulty_${nodeId}.snapshot`));
  const warn = hideWarnings();

  const slow = slowModule();
  await using third = await open(3, slow.option);
  await using first = await open(1);
  await using _second = await open(2);
  await waitFor(async () => expect((await first.membershipHistory())?.at(-1)?.members).toHaveLength(3));
  await waitFor(async () => expect((await statusOf(first))[0]?.reason).toContain("It waits for node 3"));
  slow.release();
  expect(await third.service(service).next()).toBe(4);
  expect(warn.mock.calls.join()).not.toContain("may be lost");
});

it.each([
  ["throws", 'throw new Error("no database");', "no database"],
  ["has its own engine", "export const service = { createEngine() {} };", "raise start_wait"],
])("a slow module that %s fails its calls, and is loaded again", async (_, rest, cause) => {
  const warn = hideWarnings();
  const slow = slowModule(rest);
  await using node = await openCluster({ services: [slow.option] });
  const failure = expect(node.service(service).next()).rejects.toThrow(cause);
  await waitFor(() => slow.pid() > 0);
  slow.release();
  await failure;
  expect(warn).toHaveBeenCalledWith(expect.stringContaining(cause), "ClusterWarning");
  writeFileSync(slow.file, EXPORT);
  await waitFor(async () => expect(await statusOf(node)).toMatchObject([{ name: "faulty" }]));
  expect(await node.service(service).next()).toBe(1);
});

it("a slow module cannot take the id of a running service", async () => {
  hideWarnings();
  const slow = slowModule();
  await using node = await openCluster({ services: [service, slow.option] });
  slow.release();
  await waitFor(async () => expect((await node.health()).reasons.join()).toContain("id 21 is already used"));
  expect(await node.service(service).next()).toBe(1);
});

it("a process that is still loading ends with its node", async () => {
  const slow = slowModule();
  const node = await openCluster({ services: [slow.option] });
  await waitFor(() => slow.pid() > 0);
  await node.close();
  await waitFor(() => !processExists(slow.pid()));
});
