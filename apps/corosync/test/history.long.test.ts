import { connect } from "@corosync/client";
import { parseNodeStatus } from "@corosync/cmap/internal";
import { waitFor } from "@corosync/lab-process";
import { expect, it, onTestFinished } from "vitest";
import { DaemonProcess, READY, Sandbox } from "./daemon-process.ts";

it("keeps the history across a restart, but leaves the earlier rings out of its status", async () => {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.remove());
  const start = async () => {
    const daemon = new DaemonProcess(["-f", ...sandbox.args]);
    onTestFinished(async () => void (await daemon.kill("SIGKILL")));
    await daemon.logged(READY);
    return daemon;
  };
  await (await start()).kill("SIGTERM");
  await start();
  const cluster = await connect({ socketDirectory: sandbox.path });
  onTestFinished(() => cluster.close());

  await waitFor(async () =>
    expect(await cluster.membershipHistory()).toMatchObject([
      { members: [1] },
      { observations: [{ kind: "previousExit", code: 0 }] },
    ]),
  );
  await cluster.cmap.set("runtime.survey", "u8", 1);
  const report = () => cluster.cmap.statistics.find("stats.survey.node1.last");
  await waitFor(async () => (await report()) !== undefined);
  expect(parseNodeStatus(`${(await report())?.value}`)?.rings).toHaveLength(1);
});
