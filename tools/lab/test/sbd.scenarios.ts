import { setValue } from "@corosync/config";
import { waitFor } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { etc } from "./cluster-command.ts";
import { withCluster } from "./interop-cluster.ts";
import { toolCommand } from "./node-tools.ts";
import { PacemakerHost } from "./pacemaker-host.ts";

const LIMIT_MS = 180_000;
const CONFIG = { transport: "knet", votequorum: true, crypto: { cipher: "aes256", hash: "sha256" } } as const;
/** sbd feeds the watchdog once a second, and stops doing so within a few seconds of a fault. */
const FEEDS = 20;

const countOf = ({ log }: PacemakerHost, text: string) =>
  log.lines.filter((line) => line.includes(text)).length;
const isReset = (host: PacemakerHost) => countOf(host, "watchdog expired") > 0;
const outlast = (hosts: readonly PacemakerHost[], feeds: number) =>
  Promise.all(
    hosts.map((host) => {
      const wanted = countOf(host, "watchdog fed") + feeds;
      return waitFor(() => isReset(host) || countOf(host, "watchdog fed") >= wanted);
    }),
  );

/** Unplugs host 3 until it is excluded, and plugs it in with this loss. Returns the hosts that sbd resets. */
async function returnWithLoss(loss: number): Promise<{ reset: number[]; wasAdmitted: boolean }> {
  const outcome = { reset: [] as number[], wasAdmitted: false };
  await withCluster(["ts", "ts", "ts"], CONFIG, async ({ lab }) => {
    const hosts = await Promise.all(
      lab.hosts.map((host) => PacemakerHost.bootWithSbd(host, `${lab.name}${host.number}`)),
    );
    const first = hosts[0]!;
    for (const host of hosts) await host.showsOnline(hosts.map(({ name }) => name));
    await first.showsResourceOn(lab.name);
    // sbd acts on a loss of quorum only after it has seen the cluster healthy.
    await outlast(hosts, 3);
    const joinsBefore = countOf(first, "Members joined");

    await lab.host(3).setCarrier("off");
    if (loss > 0) await lab.loss(3, loss);
    await waitFor(() => countOf(first, "Members left: 3") > 0);
    await lab.host(3).setCarrier("on");
    await outlast(hosts, FEEDS);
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

it("sbd resets no host of a pair that adds a quorum device as advised", { timeout: LIMIT_MS }, () =>
  withCluster(
    ["ts", "ts", "ts"],
    { ...CONFIG, system: { accept_remote_config: "yes" }, hosts: [1, 2] },
    async ({ lab }) => {
      const hosts = await Promise.all(
        [1, 2].map((number) => PacemakerHost.bootWithSbd(lab.host(number), `${lab.name}${number}`)),
      );
      const first = hosts[0]!;
      const arbiter = lab.host(3);
      const apply = (settings: Record<string, string | number>) => {
        let text = etc(lab.host(1), "corosync.conf");
        const device = { model: "net", votes: 1, "net.host": arbiter.address, "net.tls": "off", ...settings };
        for (const [key, value] of Object.entries(device))
          text = setValue(text, `quorum.device.${key}`, value);
        lab.host(1).writeEtc("next.conf", text);
        return first.run([
          ...toolCommand("ts", "corosync-cluster"),
          "apply",
          "--yes",
          "/etc/corosync/next.conf",
        ]);
      };
      arbiter.spawn(
        "corosync-qnetd -f -s off -S lock_file=/run/qnetd.pid,local_socket_file=/run/qnetd".split(" "),
      );
      await first.showsResourceOn(lab.name);
      await outlast(hosts, 3);

      // The command reads the file of sbd's package, whose watchdog timeout is that of these hosts.
      await expect(apply({})).rejects.toThrow(/set sync_timeout to 4000 and timeout to 3000.*--force/s);
      await apply({ sync_timeout: 4000, timeout: 3000 });
      for (const host of hosts)
        await host.run(["sh", "-c", "mkdir /run/corosync-qdevice && corosync-qdevice"]);
      await outlast(hosts, FEEDS);
      expect(hosts.map(isReset)).toEqual([false, false]);

      await lab.host(2).setCarrier("off");
      await outlast(hosts, 2 * FEEDS);
      expect(hosts.map(isReset)).toEqual([false, true]);
    },
  ),
);
