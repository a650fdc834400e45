import { appendFileSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@corosync/client";
import { waitFor } from "@corosync/lab-process";
import { leader, service as lockService } from "@corosync/lock";
import { afterEach, describe, expect, it } from "vitest";
import { DaemonProcess, READY, type Sandbox, twoNodes } from "./daemon-process.ts";

const daemons: DaemonProcess[] = [];
let sandboxes: readonly Sandbox[] = [];
afterEach(async () => {
  for (const daemon of daemons.splice(0)) {
    await daemon.kill("SIGKILL");
  }
  for (const sandbox of sandboxes) sandbox.remove();
});

async function start(sandbox: Sandbox): Promise<DaemonProcess> {
  // A package of the workspace, by the name that an administrator would write.
  if (!readFileSync(sandbox.configPath, "utf8").includes("@corosync/lock"))
    appendFileSync(sandbox.configPath, "service {\nname: @corosync/lock\nlease_timeout: 1500\n}\n");
  const daemon = new DaemonProcess(["-f", ...sandbox.args]);
  daemons.push(daemon);
  await daemon.logged(READY);
  return daemon;
}

describe("the lock service, loaded by its name", () => {
  it.each(["SIGKILL", "SIGSTOP"] as const)(
    "has one leader, who gives up before the next begins when its daemon gets %s",
    async (signal) => {
      sandboxes = twoNodes(() => "transport: udpu\ntoken: 1000", "to_stderr: yes");
      const [first, second] = await Promise.all(sandboxes.map((sandbox) => start(sandbox)));
      await second!.logged("Service started: corosync distributed lock service [16]");
      const clusters = await Promise.all(sandboxes.map(({ path }) => connect({ socketDirectory: path })));
      const locks = clusters[0]!.service(lockService);
      await Promise.all([first, second].map((daemon) => daemon!.logged("Sync members[2]: 1 2")));
      // Node 1 breaks the tie, so it continues without node 2.
      const held = await leader(clusters[1]!, "a");
      expect((await locks.status("leader:a")).holder).toEqual({ nodeId: 2, token: held.token });
      expect(await locks.tryAcquire("leader:a")).toBeNull();
      const next = leader(clusters[0]!, "a");
      second!.signal(signal);
      expect((await next).token).toBeGreaterThan(held.token);
      expect([held.signal.aborted, held.held]).toEqual([true, false]);
      second!.signal("SIGKILL");
      for (const cluster of clusters) await cluster.close();
    },
  );

  it("lets the lease of a holder run out when its daemon is shut down, and grants the lock without a majority only when forced", async () => {
    sandboxes = twoNodes(() => "transport: udpu\ntoken: 1000", "to_stderr: yes");
    const daemons = await Promise.all(sandboxes.map((sandbox) => start(sandbox)));
    await Promise.all(daemons.map((daemon) => daemon.logged("Sync members[2]: 1 2")));
    const clusters = await Promise.all(sandboxes.map(({ path }) => connect({ socketDirectory: path })));
    // The lease begins when it is requested.
    const requestedMs = performance.now();
    const held = await leader(clusters[0]!, "a");
    const next = leader(clusters[1]!, "a");
    daemons[0]!.signal("SIGTERM");
    const locks = clusters[1]!.service(lockService);
    await waitFor(async () =>
      expect((await locks.status("a")).reason).toContain("runtime.force_service.lock"),
    );
    const health = () => clusters[1]!.health({ timeoutMs: 60_000 });
    expect(await health()).toMatchObject({ ready: true, warnings: [(await locks.status("a")).reason] });
    await clusters[1]!.cmap.set("runtime.force_service.lock", "str", "yes");
    expect((await next).token).toBeGreaterThan(held.token);
    expect(await health()).not.toHaveProperty("warnings");
    expect(performance.now() - requestedMs).toBeGreaterThan(1500);
    for (const cluster of clusters) await cluster.close();
  });

  it("grants a higher token after a power cut in which the node lost its ring id file", async () => {
    sandboxes = twoNodes(() => "transport: udpu\ntoken: 1000", "to_stderr: yes");
    const { path, stateDirectory } = sandboxes[0]!;
    const tokens: bigint[] = [];
    for (let run = 0; run < 2; run++) {
      const daemon = await start(sandboxes[0]!);
      await using cluster = await connect({ socketDirectory: path });
      tokens.push((await leader(cluster, "a")).token);
      await daemon.kill("SIGKILL");
      rmSync(join(stateDirectory, "ringid_1"));
    }
    expect(tokens[1]).toBeGreaterThan(tokens[0]!);
  });
});
