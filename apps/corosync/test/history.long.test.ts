import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@corosync/client";
import { waitFor } from "@corosync/lab-process";
import { bootId } from "@corosync/support/system";
import { expect, it, onTestFinished } from "vitest";
import { DaemonProcess, READY, Sandbox } from "./daemon-process.ts";

it("keeps the history across a restart, and adds how the previous run ended", async () => {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.remove());
  const start = async () => {
    const daemon = new DaemonProcess(["-f", ...sandbox.args]);
    onTestFinished(async () => void (await daemon.kill("SIGKILL")));
    await daemon.logged(READY);
    return daemon;
  };
  await (await start()).kill("SIGTERM");
  // The clock has been set back since the first ring was formed.
  const path = join(sandbox.stateDirectory, "membership_history_1");
  writeFileSync(path, readFileSync(path, "utf8").replace(/"time":"\d+/, '"time":"2999'));
  await start();
  const cluster = await connect({ socketDirectory: sandbox.path });
  onTestFinished(() => cluster.close());

  await waitFor(async () =>
    expect(await cluster.membershipHistory()).toMatchObject([
      { members: [1] },
      { observations: [{ kind: "previousExit", code: 0 }] },
    ]),
  );
});

it("does not take the files of the host that it was cloned from for its own, and names and keeps them", async () => {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.remove());
  const file = (name: string) => join(sandbox.stateDirectory, name);
  const original = `# {"nodeId":2,"name":"original","address":"192.0.2.2"}\n2027-01-02T03:12:07.000Z running as process 9\n`;
  for (const name of ["last_exits", "membership_history_2", "ringid_2", "ringid_1"])
    writeFileSync(file(name), name === "last_exits" ? original : "");
  const daemon = new DaemonProcess(["-f", ...sandbox.args]);
  onTestFinished(async () => void (await daemon.kill("SIGKILL")));
  await daemon.logged(READY);
  await daemon.kill("SIGTERM");

  const log = readFileSync(sandbox.logPath, "utf8");
  expect(log).toMatch(/does not use these files of other node ids in \S+: membership_history_2, ringid_2\./);
  expect(log).toMatch(
    /last_exits is ignored, .*node 2, original, 192\.0\.2\.2.* renamed to last_exits\.other/,
  );
  expect(readFileSync(file("last_exits.other"), "utf8")).toBe(original);
  expect(existsSync(file("membership_history_2"))).toBe(true);
  expect(readFileSync(file("last_exits"), "utf8")).toMatch(/^# {"nodeId":1,.*\n\S+ 0 .*\n$/);
  expect(readFileSync(file("membership_history_1"), "utf8")).toContain(`"address":"${sandbox.address}"`);
});

it.each([
  { host: "kept running", earlierBoot: bootId()!, hasEnded: false },
  { host: "was reset", earlierBoot: "a".repeat(32), hasEnded: true },
])(
  "tells from the boot id that the host $host when its daemon died, also after a failed start",
  async ({ earlierBoot, hasEnded }) => {
    const sandbox = new Sandbox();
    onTestFinished(() => sandbox.remove());
    const file = (name: string) => join(sandbox.stateDirectory, name);
    const first = new DaemonProcess(["-f", ...sandbox.args]);
    onTestFinished(async () => void (await first.kill("SIGKILL")));
    await waitFor(() => existsSync(file("membership_history_1")));
    await first.kill("SIGKILL");
    writeFileSync(
      file("last_exits"),
      readFileSync(file("last_exits"), "utf8").replace(bootId()!, earlierBoot),
    );
    appendFileSync(file("last_exits"), "2027-01-02T03:12:07.000Z 15 At the start: the address is missing\n");
    const second = new DaemonProcess(["-f", ...sandbox.args]);
    onTestFinished(async () => void (await second.kill("SIGKILL")));
    await second.logged(READY);
    const cluster = await connect({ socketDirectory: sandbox.path });
    onTestFinished(() => cluster.close());

    const boot = { id: earlierBoot, hasEnded };
    await waitFor(async () =>
      expect(
        (await cluster.membershipHistory())?.[1]?.observations?.find((one) => "code" in one),
      ).toMatchObject({ code: null, boot }),
    );
    expect(await cluster.cmap.statistics.find("stats.unclean_restart_age")).toBeTruthy();
    expect(readFileSync(file("last_exits"), "utf8")).toMatch(
      new RegExp(` lost .*journalctl -b ${earlierBoot}`),
    );
  },
);
