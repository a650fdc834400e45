import { describe, expect, it } from "vitest";
import type { DaemonKind } from "../src/index.ts";
import { expectExchange } from "./delivery-check.ts";
import { type InteropCluster, MIXES, mixTitle, withCluster } from "./interop-cluster.ts";
import { toolOutput } from "./node-tools.ts";

/** Short, so that a crash is noticed soon. */
const QUICK = { tokenTimeoutMs: 1000 };
/** The timeout is so long that it cannot explain anything that happens within a second. */
const SLOW = { tokenTimeoutMs: 10_000 };
const AT_ONCE_MS = 2000;
const REASON_NODEDOWN = 3;
const REASON_PROCDOWN = 5;
const REASON_LEAVE = 2;

/** Checks that a client on every node can join and send, and that all deliver in one order. */
async function expectMessagesFlow(cluster: InteropCluster): Promise<void> {
  const clients = await cluster.joinAll(20_000);
  await expectExchange(clients, 30);
  for (const client of clients) await client.quit();
}

/** Our tool's report of the last membership change after a node was killed, by the kind of daemon that it asks. */
const LAST_CHANGE = {
  c: /This daemon does not keep a membership history/,
  ts: /\n {4}left: \S+ \(its host reports that the port is closed\)\n {4}because .*\n$/,
};

function historyOf(cluster: InteropCluster, number: number): Promise<string> {
  return toolOutput(cluster.lab.host(number), "corosync-quorumtool", "--history");
}

/** One host of each kind in the mix, so that a test covers both kinds. */
function oneOfEachKind(cluster: InteropCluster): number[] {
  const kinds: DaemonKind[] = ["c", "ts"];
  return kinds.flatMap((kind) => cluster.ofKind(kind).slice(-1));
}

function others(cluster: InteropCluster, number: number): number[] {
  return cluster.numbers.filter((other) => other !== number);
}

describe.each(MIXES.map((mix) => [mixTitle(mix), mix] as const))("%s", (_title, mix) => {
  for (const reversed of [false, true]) {
    it(`joins one after the other, ${reversed ? "the last" : "the first"} host first`, () =>
      withCluster(mix, QUICK, async (cluster) => {
        const order = reversed ? [...cluster.numbers].reverse() : cluster.numbers;
        const started: number[] = [];
        for (const number of order) {
          cluster.start(number);
          started.push(number);
          await cluster.waitForRing(started);
        }
        await expectMessagesFlow(cluster);
      }));
  }

  it("joins all at once", () =>
    withCluster(mix, QUICK, async (cluster) => {
      await cluster.startAll();
      await expectMessagesFlow(cluster);
    }));

  it("sees a node leave at once on SIGTERM, and rejoin", () =>
    withCluster(mix, SLOW, async (cluster) => {
      await cluster.startAll();
      for (const leaver of oneOfEachKind(cluster)) {
        const start = performance.now();
        const exit = cluster.node(leaver).stop();
        await cluster.waitForRing(others(cluster, leaver));
        expect(performance.now() - start).toBeLessThan(AT_ONCE_MS);
        expect(await exit).toEqual({ code: 0, signal: null });
        cluster.start(leaver);
        await cluster.waitForRing(cluster.numbers);
        await expectMessagesFlow(cluster);
      }
    }));

  it("sees a killed node leave, and rejoin", () =>
    withCluster(mix, { ...QUICK, totem: { trust_port_unreachable: "yes" } }, async (cluster) => {
      await cluster.startAll();
      for (const victim of oneOfEachKind(cluster)) {
        const clients = await cluster.joinAll();
        const survivors = clients.filter((client) => client.nodeId !== victim);
        const lost = clients.find((client) => client.nodeId === victim)!;
        await cluster.node(victim).kill("SIGKILL");
        await cluster.waitForRing(others(cluster, victim));
        await Promise.all(survivors.map((survivor) => survivor.waitForGroup(survivors)));
        for (const survivor of survivors) {
          expect(survivor.configurationChanges.at(-1)).toMatch(
            new RegExp(` left ${lost.address}:${REASON_NODEDOWN} joined$`),
          );
        }
        expect((await lost.process.exited).code).not.toBe(0);
        for (const kind of ["c", "ts"] as const) {
          const asked = others(cluster, victim).find((number) => cluster.mix[number - 1] === kind);
          if (asked !== undefined) expect(await historyOf(cluster, asked)).toMatch(LAST_CHANGE[kind]);
        }
        cluster.start(victim);
        await cluster.waitForRing(cluster.numbers);
        for (const survivor of survivors) await survivor.quit();
        await expectMessagesFlow(cluster);
      }
    }));

  it("reports why a process left its group", () =>
    withCluster(mix, QUICK, async (cluster) => {
      await cluster.startAll();
      const clients = await cluster.joinAll();
      const [first, second, third] = clients;
      third!.leave();
      await Promise.all([first!, second!].map((client) => client.waitForGroup([first!, second!])));
      await second!.kill();
      await first!.waitForGroup([first!]);
      const left = first!.configurationChanges.slice(-2).map((line) => / left (.*) joined$/.exec(line)?.[1]);
      expect(left).toEqual([`${third!.address}:${REASON_LEAVE}`, `${second!.address}:${REASON_PROCDOWN}`]);
    }));
});
