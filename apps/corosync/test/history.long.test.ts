import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@corosync/client";
import { waitFor } from "@corosync/lab-process";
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
