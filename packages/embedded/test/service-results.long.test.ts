/** An acknowledged result never changes, whatever the code, the module's variables and the environment of a node are. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { OutcomeUnknownError } from "@corosync/service";
import { expect, it, onTestFinished, vi } from "vitest";
import { openCluster } from "../src/index.ts";
import { openTestCluster } from "../src/testing.ts";
import { service } from "./bank-service.mjs";
import { temporaryDirectory } from "./memory-ring.ts";

const MODULE = new URL("./bank-service.mjs", import.meta.url);

/** Writes a release of the service. `fields` is the source of an object whose fields replace those of the definition. */
function install(file: string, fields: string): string {
  writeFileSync(
    file,
    `import { service as base } from "${MODULE}";
    export const service = { definition: { ...base.definition, ...${fields} } };`,
  );
  return file;
}

const newFile = () => join(temporaryDirectory(), "service.mjs");

/** Gives the nodes of this test the environment of a host in Japan whose administrator speaks Turkish. */
function stubHostEnvironment(): void {
  vi.stubEnv("TZ", "Asia/Tokyo");
  for (const name of ["LANG", "LC_ALL", "LC_MESSAGES"]) vi.stubEnv(name, "tr_TR.UTF-8");
  onTestFinished(() => void vi.unstubAllEnvs());
}

it("new code after a kill keeps the acknowledged balance, and serves", async () => {
  const file = install(newFile(), "{}");
  await using cluster = await openTestCluster(1, { services: [file] });
  const killed = cluster.nodes[0]!;
  for (const balance of [989, 978]) expect(await killed.service(service).pay(10)).toBe(balance);
  await cluster.kill(killed);

  install(file, "{ commands: { pay: (state, amount) => (state.balance -= amount + 5) } }");
  const restarted = await cluster.restart(killed);
  expect(await restarted.service(service).balance()).toBe(978);
  expect(await restarted.service(service).pay(10)).toBe(963);
  expect(await restarted.health()).toMatchObject({ ready: true, services: [{ problem: null }] });
});

it("a service's process has UTC, en-US and V8's own pow, whatever its node has", async () => {
  stubHostEnvironment();
  await using node = await openCluster({ services: [MODULE] });
  const client = node.service(service);
  const surroundings = { hourOfEpoch: 0, locale: "en-US", number: "1,234.5" };
  expect(await client.surroundings()).toEqual({ atTopLevel: surroundings, inCommand: surroundings });

  // The C library's `pow` gives other results for some of these powers.
  const powers = "JSON.stringify(Array.from({ length: 1000 }, (_, second) => 0.5 ** (second / 3600)))";
  const expected = execFileSync(process.execPath, ["--no-use-std-math-pow", "--print", powers]);
  expect(await client.powers(1000)).toEqual(JSON.parse(`${expected}`));
});

it("timeZone applies to the commands and to the module's top level, also in a restarted process", async () => {
  stubHostEnvironment();
  await using node = await openCluster({ services: [install(newFile(), '{ timeZone: "europe/berlin" }')] });
  const client = node.service(service);
  const inBerlin = { atTopLevel: { hourOfEpoch: 1 }, inCommand: { hourOfEpoch: 1 } };
  expect(await client.surroundings()).toMatchObject(inBerlin);

  process.kill(await client.pid(), "SIGKILL");
  await waitFor(async () => expect((await node.health()).services[0]?.problem).toContain("SIGKILL"));
  expect(await client.surroundings()).toMatchObject(inBerlin);
});

it("a Map.prototype.set that the module has kept at its top level is refused", async () => {
  await using node = await openCluster({ services: [MODULE] });
  const client = node.service(service);
  await expect(client.orderWithKeptSet("tea")).rejects.toThrow(
    "Map.prototype.set cannot change a Map in the state",
  );
  expect(await client.orders()).toEqual(new Map());
});

it("a node whose module has another variable gives no answer that is undone", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  await using cluster = await openTestCluster(3, { services: [MODULE] });
  const clients = cluster.nodes.map((node) => node.service(service));
  const differing = clients[2]!;
  for (const node of cluster.nodes)
    await waitFor(async () => expect(await node.serviceStatus()).toMatchObject([{ members: { length: 3 } }]));
  expect(await differing.order("tea")).toBe(1);
  await differing.skipOrderNumber();

  const ordering = differing.order("coffee");
  await expect(ordering).rejects.toThrow(OutcomeUnknownError);
  await expect(ordering).rejects.toThrow(/\border\b.* had another effect on node 3 .*variable/);
  for (const client of clients)
    expect([...(await client.orders())]).toEqual([
      [1, "tea"],
      [2, "coffee"],
    ]);
  // A call with a key is repeated, and gets the result that has survived.
  expect(await differing.order("milk", { idempotencyKey: "milk" })).toBe(3);
  expect((await clients[0]!.orders()).get(3)).toBe("milk");
});
