import type { Cluster } from "@corosync/client";
import type { NodeStatus } from "@corosync/client/internal";
import { expect, it, onTestFinished, vi } from "vitest";
import { status } from "../../test/node-status.ts";
import type { DaemonConnection } from "./daemon-connection.ts";
import { PageFeed } from "./page-feed.ts";
import type { PageMessage } from "./page-state.ts";
import { RingWatch } from "./ring-watch.ts";

/** Starts a feed in fake time. The test changes what its daemon answers. */
function startFeed() {
  vi.useFakeTimers();
  const daemon = { state: status({ quorate: false }) as NodeStatus | null, isQuorate: false };
  const cluster: unknown = { quorum: { isQuorate: async () => daemon.isQuorate } };
  const connection = {
    error: null,
    count: 1,
    ask: (send: (cluster: Cluster) => Promise<unknown>) => send(cluster as Cluster).catch(() => null),
  };
  const feed = new PageFeed(
    connection as unknown as DaemonConnection,
    new RingWatch(Date.now),
    async () => daemon.state,
  );
  onTestFinished(() => {
    feed.close();
    vi.useRealTimers();
  });
  void feed.run();
  const ask = async (): Promise<PageMessage> => JSON.parse(/^data: (.*)/m.exec(await feed.eventAfter())![1]!);
  return { daemon, connection, ask };
}

it("reads the daemon again before it sends a whole view to the first browser", async () => {
  const { daemon, ask } = startFeed();
  await vi.advanceTimersByTimeAsync(10_000);
  daemon.state = status({ quorate: false, clusterName: "renamed" });
  expect(await ask()).toMatchObject({ cluster: { name: "renamed" }, readMs: Date.now(), history: [] });
});

it("gives no verdict if the quorum has changed during the reading", async () => {
  const { daemon, ask } = startFeed();
  expect((await ask()).cluster!.quorate).toBe(false);
  daemon.isQuorate = true;
  await vi.advanceTimersByTimeAsync(1000);
  expect((await ask()).cluster!.quorate).toBeNull();
});

it("has no rate across an outage, even if only a scrape has noticed it", async () => {
  const { daemon, connection, ask } = startFeed();
  for (const tokens of [10, 20, null, 40, 50, "reconnected", 70] as const) {
    if (tokens === "reconnected") connection.count++;
    else daemon.state = tokens && status({ quorate: false, statistics: { "srp.orf_token_rx": tokens } });
    await ask();
    await vi.advanceTimersByTimeAsync(1000);
  }
  const rates = (await ask()).samples!.map(({ tokensPerSecond }) => tokensPerSecond);
  expect(rates).toEqual([null, null, 10, null, null, 10, null, 20]);
});
