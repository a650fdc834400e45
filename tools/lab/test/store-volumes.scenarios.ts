import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "@corosync/lab-process";
import { expect, it, vi } from "vitest";
import { createLab, type Lab, type LabProcess } from "../src/index.ts";

vi.setConfig({ testTimeout: 180_000 });

const INSTANCE = resolve(import.meta.dirname, "../dist/volume-instance.js");
const VOLUME = "/var/lib/corosync";

async function ask(instance: LabProcess, line: string): Promise<unknown> {
  return JSON.parse((await instance.ask(line, /^done /)).slice("done ".length));
}

/** Starts the instance of a host, on an empty volume of that size. */
async function start(lab: Lab, number: number, limitMib: number, volumeMib: number): Promise<LabProcess> {
  const host = lab.host(number);
  await host.run(["mount", "-t", "tmpfs", "-o", `size=${volumeMib}m`, "volume", VOLUME]);
  const peers = lab.hosts.map(({ address }) => address);
  const instance = host.spawn(
    [process.execPath, INSTANCE, `${limitMib}`, VOLUME, host.address, ...peers],
    `instance ${number}`,
  );
  await instance.waitForLog(/^ready/);
  return instance;
}

const startAll = (lab: Lab, limitMib: number, volumeMib: number) =>
  Promise.all(lab.numbers.map((number) => start(lab, number, limitMib, volumeMib)));

it("evicts from a cache and takes logins when the volumes are smaller than the limit, and says so before", async () => {
  await using lab = await createLab();
  const instances = await startAll(lab, 32, 24);
  const health = await ask(instances[0]!, "health");
  expect(await ask(instances[0]!, "cache 300")).toBe("ok");
  for (const [user, instance] of instances.entries()) expect(await ask(instance, `login ${user}`)).toBe("ok");
  expect(await ask(instances[0]!, "cached")).toBeGreaterThan(10);
  expect(health).toMatchObject({ live: true, ready: false, reasons: [expect.stringContaining("volume")] });
});

it("keeps the limit, the cache and the logins of the others when one member's volume is too small", async () => {
  await using lab = await createLab();
  const [one, , three] = await startAll(lab, 32, 128);
  await three!.kill();
  const small = await start(lab, 3, 4, 8);
  await waitFor(async () =>
    expect(await ask(small, "health")).toMatchObject({
      live: true,
      ready: false,
      reasons: [expect.stringContaining("volume")],
    }),
  );
  expect(await ask(one!, "cache 150")).toBe("ok");
  expect([await ask(one!, "login 1"), await ask(one!, "cached"), await ask(one!, "limitMib")]).toEqual([
    "ok",
    150,
    32,
  ]);
  expect(await ask(one!, "health")).toMatchObject({ ready: true });
});

it("lets a mirror lose no change when a snapshot arrives while the program computes", async () => {
  await using lab = await createLab();
  const [one, , three] = await startAll(lab, 4, 64);
  await ask(one!, "login 1");
  await three!.ask("followLate", /^blocked/);
  await lab.cut([1, 2], [3]);
  await ask(one!, "logout 1");
  await ask(one!, "cache 50");
  await lab.heal();
  // The blocked program cannot say when its store has the snapshot. If it has not, the test passes more easily.
  // biome-ignore lint/plugin: there is no event to wait for
  await sleep(4000);
  await lab.host(3).run(["touch", "/run/go"]);
  await three!.waitForLog(/^done "ok"/);
  await ask(one!, "login 2");
  await waitFor(async () => expect(await ask(three!, "mirror")).toEqual(["2"]));
});

it("does not keep its data in memory, before or after a clear", async () => {
  await using lab = await createLab(1);
  const [instance] = await startAll(lab, 256, 1024);
  // This grows the heaps to their working size.
  for (let round = 0; round < 10; round++) await ask(instance!, "cache 30");
  const bound = ((await ask(instance!, "anonymousMib")) as number) + 100;
  await ask(instance!, "cache 2000");
  expect(await ask(instance!, "anonymousMib")).toBeLessThan(bound);
  expect(await ask(instance!, "clearCache")).toBe(2000);
  expect(await ask(instance!, "anonymousMib")).toBeLessThan(bound);
});
