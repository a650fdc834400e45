import { rmSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { replicatedMap } from "@corosync/replica";
import { expect, it } from "vitest";
import type { EmbeddedCluster } from "../src/index.ts";
import { Instances } from "./instances.ts";

const healthOf = (node: EmbeddedCluster) => node.health({ timeoutMs: 20_000 });

it("an instance without an open map is ready only while its store is writable", async () => {
  await using instances = new Instances(3);
  const nodes = await instances.startAll();
  const orders = await replicatedMap(nodes[0]!, "orders");
  await orders.set("42", "paid");
  await orders.close();
  for (const node of nodes) await waitFor(async () => (await healthOf(node)).ready);

  await Promise.all(nodes.map((node) => node.close()));
  for (const at of [1, 2]) rmSync(join(instances.directory, `${at}`), { recursive: true });
  const reason = expect.stringMatching(
    /^the store "default" is read-only: the store's copies on nodes .* are gone/,
  );
  for (const node of await instances.startAll())
    await waitFor(async () =>
      expect(await healthOf(node)).toMatchObject({
        live: true,
        ready: false,
        reasons: expect.arrayContaining([reason]),
      }),
    );
});
