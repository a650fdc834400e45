import { readdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { createLab, type Lab } from "../src/index.ts";
import { clusterCommand, expectCluster, NAMES, runCluster } from "./cluster-command.ts";
import { toolCommand } from "./node-tools.ts";

let lab: Lab;

beforeEach(async () => {
  lab = await createLab(4);
  await runCluster(lab.host(1), ["init", "shop", ...own(1)]);
}, 60_000);
afterEach(() => lab.teardown());

const own = (number: number) => ["--link", lab.host(number).address, "--no-invite"];
const joinWith = (token: string, number: number) =>
  runCluster(lab.host(number), ["join", ...own(number)], token);

async function invite(number: number): Promise<string> {
  return JSON.parse(await runCluster(lab.host(number), ["invite", "--json"])).invitation.token;
}

describe("corosync-cluster join", { timeout: 600_000 }, () => {
  it.each([2, 3])("is undone if node %i receives no UDP, and succeeds once it does", async (number) => {
    if (number === 3) await joinWith(await invite(1), 2);
    const host = lab.host(number);
    const token = await invite(1);
    await host.lose(1, ["-p", "udp"]);
    await expect(joinWith(token, number)).rejects.toThrow(/UDP ports.*removed from the cluster again/s);
    expect(readdirSync(join(host.directory, "etc"))).toEqual([]);
    await expectCluster(lab, [1, 2].slice(0, number - 1));
    await host.loseNothing();
    await joinWith(token, number);
    await expectCluster(lab, [1, 2, 3].slice(0, number));
  });

  it("names the TCP port that it cannot reach", async () => {
    await lab.host(1).lose(1, ["-p", "tcp"]);
    await expect(joinWith(await invite(1), 2)).rejects.toThrow("Cannot reach TCP port 5405");
  });

  it("admits three hosts at once", async () => {
    const tokens = [await invite(1), await invite(1), await invite(1)];
    await Promise.all(tokens.map((token, index) => joinWith(token, index + 2)));
    await expectCluster(lab, [1, 2, 3, 4]);
  });

  it("is completed by a second run after SIGKILL at any time, and the node can return after its removal", async () => {
    await joinWith(await invite(1), 2);
    const host = lab.host(3);
    for (let delayMs = 100, wasKilled = true; wasKilled; delayMs *= 1.5) {
      const token = await invite(2);
      const command = host.spawn(clusterCommand(host, ["join", token, ...own(3), "--force"]));
      // biome-ignore lint/plugin: chooses the moment of the kill
      await Promise.race([sleep(delayMs), command.exited]);
      wasKilled = (await command.kill("SIGKILL")).signal !== null;
      // The tool fails unless the cluster is quorate.
      await lab.host(1).run([...toolCommand("c", "corosync-quorumtool"), "-s"]);
      await runCluster(host, ["join", token, ...own(3), "--force"]);
      await expectCluster(lab, [1, 2, 3]);
      await runCluster(lab.host(1), ["remove", NAMES[2]!, "--yes"]);
      await expectCluster(lab, [1, 2]);
    }
  });
});
