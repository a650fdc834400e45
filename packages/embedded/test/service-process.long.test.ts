import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { processExists } from "@corosync/ipc/internal";
import { waitFor } from "@corosync/lab-process";
import { OutcomeUnknownError } from "@corosync/service";
import { createMemoryNetwork, type Logger } from "@corosync/totem";
import { expect, it, onTestFinished } from "vitest";
import { openCluster } from "../src/index.ts";
import { openTestCluster } from "../src/testing.ts";
import { service } from "./faulty-service.mjs";
import { service as ledger } from "./ledger-service.mjs";

const MODULE = new URL("./faulty-service.mjs", import.meta.url);

/** Returns a function that starts the only node of a cluster, always on one directory, and the errors that it logs. */
function singleNode(settings: Record<string, string> = {}) {
  const ringIdDirectory = mkdtempSync(join(tmpdir(), "service-process-"));
  onTestFinished(() => rmSync(ringIdDirectory, { recursive: true }));
  const errors: string[] = [];
  const ignore = () => undefined;
  const levels = { fatal: ignore, warn: ignore, info: ignore, debug: ignore, trace: ignore };
  const logger: Logger = { ...levels, error: (text) => void errors.push(text), child: () => logger };
  const open = () =>
    openCluster({
      nodeId: 1,
      members: [{ nodeId: 1, addresses: ["127.0.0.1"] }],
      transport: createMemoryNetwork().transport,
      ringIdDirectory,
      logger,
      services: [{ service: MODULE, settings }],
    });
  return { open, errors };
}

it("a rejection that nothing awaits is logged with the service's name, and the state stays", async () => {
  const { open, errors } = singleNode();
  await using node = await open();
  await node.service(service).next();
  await node.service(service).leaveRejection();
  await waitFor(() => errors.length > 0);
  expect(errors[0]).toContain("Service faulty: An error was not caught: Error: the webhook is down");
  expect(await node.service(service).next()).toBe(2);
});

it("a command that never returns stops its service, and the node's other services go on", async () => {
  const services = [{ service: MODULE, settings: { command_timeout: "1000" } }, ledger];
  await using node = await openCluster({ services });
  await expect(node.service(service).hang()).rejects.toThrow(OutcomeUnknownError);
  await expect(node.service(service).next()).rejects.toThrow(
    "Its code did not return within 1000 ms (command_timeout). Unfinished calls: hang",
  );
  expect(await node.health()).toMatchObject({
    live: true,
    ready: false,
    reasons: [expect.stringContaining("faulty")],
  });
  expect(await node.service(ledger).open(1)).toBe(1);
});

it("command_timeout applies to each of the timers that are due together", async () => {
  await using node = await singleNode({ command_timeout: "2000" }).open();
  await node.service(service).setSlowTimers(60);
  await waitFor(async () => expect(await node.service(service).last()).toBe(60));
});

it("a message that the service's code sends to its parent process does not reach the node", async () => {
  await using node = await singleNode().open();
  await node.service(service).messageParent();
  expect(await node.service(service).next()).toBe(1);
});

it("a service whose process dies stops on that node alone, and gets its state back at a restart", async () => {
  await using cluster = await openTestCluster(3, { services: [MODULE] });
  const on = (index: number) => cluster.nodes[index]!.service(service);
  await on(0).next();
  process.kill(await on(0).pid(), "SIGKILL");
  await expect(on(0).pid()).rejects.toThrow("has stopped on this node. Its process was killed by SIGKILL.");
  expect(await on(1).next()).toBe(2);
  await cluster.restart(cluster.nodes[0]!);
  expect(await on(0).next()).toBe(3);
});

it("max_heap_mb limits the heap of the service's process", async () => {
  await using node = await singleNode({ max_heap_mb: "77" }).open();
  expect(await node.service(service).nodeOptions()).toEqual(["--max-old-space-size=77"]);
});

it("an invalid limit is refused by its name", async () => {
  await expect(singleNode({ command_timeout: "1s" }).open()).rejects.toThrow(
    'command_timeout must be a positive integer, but is "1s"',
  );
});

it("the process ends with its node", async () => {
  const node = await singleNode().open();
  const pid = await node.service(service).pid();
  await node.close();
  await waitFor(() => !processExists(pid));
});

it("a node learns from its state directory that a state has been lost", async () => {
  const { open, errors } = singleNode();
  for (const lossCount of [0, 1]) {
    await using node = await open();
    expect(await node.service(service).next()).toBe(1);
    expect(errors.filter((text) => text.includes("The newest state may be lost"))).toHaveLength(lossCount);
  }
});
