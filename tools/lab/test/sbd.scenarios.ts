import { waitFor } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { withCluster } from "./interop-cluster.ts";
import { PacemakerHost } from "./pacemaker-host.ts";

const LIMIT_MS = 180_000;
const CONFIG = { transport: "knet", votequorum: true, crypto: { cipher: "aes256", hash: "sha256" } } as const;
/** sbd feeds the watchdog once a second, and stops doing so within a few seconds of a fault. */
const FEEDS = 20;

const countOf = ({ log }: PacemakerHost, text: string) =>
  log.lines.filter((line) => line.includes(text)).length;
const isReset = (host: PacemakerHost) => countOf(host, "watchdog expired") > 0;

/** Unplugs host 3 until it is excluded, and plugs it in with this loss. Returns the hosts that sbd resets. */
async function returnWithLoss(loss: number): Promise<{ reset: number[]; wasAdmitted: boolean }> {
  const outcome = { reset: [] as number[], wasAdmitted: false };
  await withCluster(["ts", "ts", "ts"], CONFIG, async ({ lab }) => {
    const hosts = await Promise.all(
      lab.hosts.map((host) => PacemakerHost.bootWithSbd(host, `${lab.name}${host.number}`)),
    );
    const first = hosts[0]!;
    const outlast = (feeds: number) =>
      Promise.all(
        hosts.map((host) => {
          const wanted = countOf(host, "watchdog fed") + feeds;
          return waitFor(() => isReset(host) || countOf(host, "watchdog fed") >= wanted);
        }),
      );
    for (const host of hosts) await host.showsOnline(hosts.map(({ name }) => name));
    await first.showsResourceOn(lab.name);
    // sbd acts on a loss of quorum only after it has seen the cluster healthy.
    await outlast(3);
    const joinsBefore = countOf(first, "Members joined");

    await lab.host(3).setCarrier("off");
    if (loss > 0) await lab.loss(3, loss);
    await waitFor(() => countOf(first, "Members left: 3") > 0);
    await lab.host(3).setCarrier("on");
    await outlast(FEEDS);
    outcome.reset = lab.numbers.filter((number) => isReset(hosts[number - 1]!));
    outcome.wasAdmitted = countOf(first, "Members joined") > joinsBefore;
  });
  return outcome;
}

it.concurrent("sbd resets no host when one returns at once with a sound cable", {
  timeout: LIMIT_MS,
}, async () => {
  expect(await returnWithLoss(0)).toEqual({ reset: [], wasAdmitted: true });
});

it.concurrent.each([0.45, 0.5])(
  "sbd resets only the host that returns with a loss of %f",
  { timeout: LIMIT_MS },
  async (loss) => {
    expect(await returnWithLoss(loss)).toEqual({ reset: [3], wasAdmitted: false });
  },
);
