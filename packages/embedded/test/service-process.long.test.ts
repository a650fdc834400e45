import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LabProcess, waitFor } from "@corosync/lab-process";
import { processExists } from "@corosync/support/system";
import { expect, it, onTestFailed } from "vitest";
import { openCluster } from "../src/index.ts";
import { openTestCluster } from "../src/testing.ts";
import { service } from "./faulty-service.mjs";
import { service as ledger } from "./ledger-service.mjs";
import { memoryRing, temporaryDirectory } from "./memory-ring.ts";

const MODULE = new URL("./faulty-service.mjs", import.meta.url);

/** Returns a function that starts the only node of a cluster, always on one directory, and the errors that it logs. */
function singleNode(settings: Record<string, string> = {}) {
  const ring = memoryRing(1);
  const open = () => ring.open(1, { services: [{ service: MODULE, settings }] });
  return { open, errors: ring.errors };
}

it("a rejection that nothing awaits is logged with the service's name, and the state stays", async () => {
  const { open, errors } = singleNode();
  await using node = await open();
  await node.service(service).next();
  await node.service(service).leaveRejection();
  await waitFor(() => errors.length > 0);
  expect(errors[0]).toMatch(
    /Service faulty threw an uncaught error: the webhook is down at .*faulty-service.mjs:/,
  );
  expect(await node.service(service).next()).toBe(2);
});

it("a query that never returns fails alone", async () => {
  const { open, errors } = singleNode({ command_timeout: "500" });
  await using node = await open();
  const client = node.service(service);
  expect(await Promise.allSettled([client.next(), client.slowQuery(), client.next()])).toMatchObject([
    { value: 1 },
    { reason: { message: expect.stringContaining("The function slowQuery did not return") } },
    { value: 2 },
  ]);
  expect(errors).toEqual([]);
});

it("a process that cannot be interrupted is replaced, and the node's other services continue", async () => {
  const services = [{ service: MODULE, settings: { command_timeout: "500" } }, ledger];
  await using node = await openCluster({ services });
  await node.service(service).next();
  await expect(node.service(service).freeze()).rejects.toThrow(
    "could not be interrupted. Unfinished calls: freeze",
  );
  expect(await node.service(ledger).open(1)).toBe(1);
  expect(await node.service(service).next()).toBe(2);
});

it("the node of a frozen process withdraws without blaming a command, and the others continue", async () => {
  const services = [{ service: MODULE, settings: { command_timeout: "500" } }];
  await using cluster = await openTestCluster(3, { services });
  const [healthy, frozen] = [cluster.nodes[0]!, cluster.nodes[2]!];
  const pid = await frozen.service(service).pid();
  // The last function that the process has begun is then the same as the one that it is given next.
  await frozen.service(service).next();
  process.kill(pid, "SIGSTOP");
  expect(await healthy.service(service).next()).toBe(2);
  const problemOf = async (node: typeof frozen) => (await node.health()).services[0]?.problem;
  await waitFor(async () => expect(await problemOf(frozen)).toBeTruthy());
  expect(await problemOf(frozen)).toContain("has fallen behind");
  expect(await healthy.service(service).next()).toBe(3);
  expect(await frozen.service(service).next()).toBe(4);
  expect(await problemOf(healthy)).toBeNull();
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

it("a killed process is started again, and has the state again", async () => {
  await using cluster = await openTestCluster(3, { services: [MODULE] });
  const node = cluster.nodes[0]!;
  await node.service(service).next();
  process.kill(await node.service(service).pid(), "SIGKILL");
  await waitFor(async () =>
    expect((await node.health()).services[0]?.problem).toContain("killed by SIGKILL"),
  );
  expect(await node.service(service).next()).toBe(2);
});

it("a restart waits while the module has another definition", async () => {
  const file = join(temporaryDirectory(), "service.mjs");
  const install = (version: number) =>
    writeFileSync(
      file,
      `import { service as base } from "${MODULE}";
      export const service = { definition: { ...base.definition, version: ${version} } };`,
    );
  install(1);
  await using node = await openCluster({ services: [file] });
  const pid = await node.service(service).pid();
  install(2);
  process.kill(pid, "SIGKILL");
  await waitFor(async () =>
    expect((await node.health()).reasons.join()).toContain("the service's definition has changed"),
  );
  install(1);
  expect(await node.service(service).next()).toBe(1);
});

it("max_heap_mb limits the heap of the service's process", async () => {
  await using node = await singleNode({ max_heap_mb: "77" }).open();
  expect(await node.service(service).nodeOptions()).toEqual([
    "--max-old-space-size=77",
    "--no-use-std-math-pow",
  ]);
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

it.each([
  ["a command", `await cluster.service(service).announceAndHang();`, MODULE.href],
  [
    "its module",
    "",
    `data:text/javascript,import{service}from"${MODULE}";service.definition.commands.announceAndHang()`,
  ],
])("a process that hangs in %s ends when its node is killed", async (_, call, url) => {
  const program = new LabProcess([
    process.execPath,
    "--input-type=module",
    "--eval",
    `import { openCluster } from "${new URL("../dist/index.js", import.meta.url)}";
    import { service } from "${MODULE}";
    const services = [{ service: ${JSON.stringify(url)}, settings: { command_timeout: "999999" } }];
    const cluster = await openCluster({ services });
    ${call}`,
  ]);
  const line = await program.log.waitFor(/hangs in/);
  const pid = Number(/hangs in (\d+)/.exec(line)?.[1]);
  const runs = () => processExists(pid) && !/\) Z/.test(readFileSync(`/proc/${pid}/stat`, "utf8"));
  onTestFailed(() => void (runs() && process.kill(pid, "SIGKILL")));
  expect(runs()).toBe(true);
  program.signal("SIGKILL");
  await waitFor(() => !runs());
});

it("many large events of one command arrive in their order", async () => {
  await using node = await singleNode().open();
  const events = await node.service(service).subscribe();
  await node.service(service).emitMany({ count: 100, length: 100_000 });
  let next = 0;
  for await (const event of events) {
    if (event.type === "job") expect(event.index).toBe(next++);
    if (next === 100) break;
  }
  expect(next).toBe(100);
});
