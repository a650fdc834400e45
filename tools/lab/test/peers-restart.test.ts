import { randomInt } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openCluster } from "@corosync/embedded";
import { replicatedMap } from "@corosync/replica";
import { expect, it, onTestFinished } from "vitest";

it("instances that are given by peers find their map on disk after all have stopped", {
  tags: "slow",
}, async () => {
  const directory = mkdtempSync(join(tmpdir(), "peers-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [network, port] = [`127.${randomInt(1, 255)}.${randomInt(255)}`, randomInt(10_000, 30_000)];
  const peers = [1, 2, 3].map((host) => `${network}.${host}:${port}`);
  const start = async (self: string, at: number) => {
    const stateDirectory = join(directory, `${at}`);
    mkdirSync(stateDirectory, { recursive: true });
    const secret = "a secret for tests, which is long enough";
    const cluster = await openCluster({ self, peers, secret, stateDirectory });
    onTestFinished(() => cluster.close());
    return { cluster, map: await replicatedMap<number>(cluster, "orders") };
  };

  const first = await Promise.all(peers.map(start));
  await Promise.all(first.map(({ map }, at) => map.set(`key ${at}`, at)));
  await Promise.all(first.map(({ cluster }) => cluster.close()));

  for (const { map } of await Promise.all(peers.map(start)))
    expect(Object.fromEntries(map)).toEqual({ "key 0": 0, "key 1": 1, "key 2": 2 });
});
