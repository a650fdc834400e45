import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished } from "vitest";
import type { CommandError, ConfigOptions } from "../src/index.ts";
import { etc } from "./cluster-command.ts";
import { expectOneOrder } from "./delivery-check.ts";
import { sharedCluster } from "./interop-cluster.ts";
import { toolCommand } from "./node-tools.ts";

const ALL = [1, 2, 3];
const BATCH = 100;
/** Long messages fill the ring without filling the clients' logs, which have a line for each. */
const LARGEST_BYTES = 100_000;

describe.each(["knet", "udpu"] as const)(
  "corosync-cluster rotate-key over %s",
  { timeout: 300_000 },
  (transport) => {
    const config: ConfigOptions = {
      transport,
      crypto: { cipher: "aes256", hash: "sha256" },
      votequorum: true,
      system: { accept_remote_config: "yes" },
      totem: { config_version: 1, trust_port_unreachable: "yes" },
    };
    const cluster = sharedCluster(["ts", "ts", "ts"], config);
    const host = (number: number) => cluster().lab.host(number);
    const name = (number: number) => `${cluster().lab.name}${number}`;
    const keys = () => [...new Set(ALL.map((number) => etc(host(number), "authkey")))];
    const staged = () =>
      ALL.filter((number) => existsSync(join(host(number).directory, "etc/authkey.staged")));
    const run = (...args: string[]) =>
      host(1).run([...toolCommand("ts", "corosync-cluster"), ...args], { timeoutMs: 90_000 });
    const rotate = (...options: string[]) => run("rotate-key", "--yes", ...options);
    const restartThird = async () => {
      await cluster().node(3).kill();
      await cluster().waitForRing([1, 2]);
      cluster().start(3);
      await cluster().waitForRing(ALL);
    };

    it("changes the key three times under load, in one ring and with every message delivered", async () => {
      await cluster().startAll();
      const { ringId } = cluster().node(1).ring;
      const clients = await cluster().joinAll(LARGEST_BYTES);
      const seen = new Set(keys());
      let isRotating = true;
      const load = Promise.all(
        clients.map(async (by) => {
          let count = 0;
          while (isRotating) {
            by.send(BATCH);
            count += BATCH;
            await by.waitForSent(count);
          }
          return { by, count };
        }),
      );
      for (let round = 0; round < 3; round++) {
        expect(await rotate()).toContain("All nodes are now using the new key");
        expect(keys()).toHaveLength(1);
        seen.add(keys()[0]!);
      }
      isRotating = false;
      const sent = await load;
      console.log(
        `${sent.reduce((sum, { count }) => sum + count, 0)} messages were sent during three changes.`,
      );
      await expectOneOrder(clients, sent);
      expect([seen.size, staged()]).toEqual([4, []]);
      for (const number of ALL) expect(cluster().node(number).ring.ringId).toEqual(ringId);
      await restartThird();
    });

    it("keeps out a node that has the old key", async () => {
      const [old] = keys();
      await rotate();
      const [current] = keys();
      await cluster().node(3).kill();
      host(3).writeEtc("authkey", Buffer.from(old!, "latin1"), 0o400);
      await cluster()
        .start(3)
        .waitForLog(/Unable to decrypt|invalid digest/);
      await cluster().waitForRing([1, 2]);
      await expect(rotate("--force")).rejects.toThrow(
        `${name(3)} is unreachable, and would not be able to rejoin`,
      );
      host(3).writeEtc("authkey", Buffer.from(current!, "latin1"), 0o400);
      await restartThird();
    });

    it("changes nothing if one node cannot replace its key file", async () => {
      const old = keys();
      const path = "/etc/corosync/authkey";
      await host(3).run(["mount", "--bind", path, path]);
      onTestFinished(async () => void (await host(3).run(["umount", path])));
      for (const options of [["--dry-run"], []])
        await expect(rotate(...options)).rejects.toThrow(
          new RegExp(`${name(3)}: ${path}: .*is a mount point`),
        );
      expect(keys()).toEqual(old);
      await waitFor(() => expect(staged()).toEqual([]));
    });

    it.each([
      ["while the nodes load the new key", /Configuring link 0/, 0],
      ["after all have begun to use it", /crypto reconfigured/, 500],
    ])("returns to the old key if a daemon is killed %s", async (_, moment, ms) => {
      const old = keys();
      const from = cluster().node(3).log.lines.length;
      const outcome = rotate().catch(String);
      await cluster().node(3).waitForLog(moment, { from });
      // biome-ignore lint/plugin: chooses the moment of the kill
      await sleep(ms);
      await cluster().node(3).kill();
      expect(await outcome).toContain("rolled back and the nodes keep the old key");
      await restartThird();
      expect(keys()).toEqual(old);
    });

    it("is offered by remove, and leaves the removed node the old key and a doctor that knows why it stopped", async () => {
      const [old] = keys();
      // The program script gives the command a terminal.
      const command = [...toolCommand("ts", "corosync-cluster"), "remove", name(3)].join(" ");
      const terminal = host(1).spawn(["script", "--quiet", "--return", "--command", command, "/dev/null"]);
      await terminal.waitForLog(/after: +quorate/);
      terminal.write("y");
      await terminal.waitForLog(/rotate-key/);
      terminal.write("y");
      await terminal.waitForLog(/All nodes are now using the new key/);
      expect(keys()).toEqual([expect.not.stringContaining(old!), old]);

      const doctor = () =>
        host(3)
          .run([...toolCommand("ts", "corosync-doctor")])
          .catch((error: CommandError) => error.stdout);
      const diagnosis = await doctor();
      expect(diagnosis).toContain("This node was removed from the cluster");
      expect(diagnosis).not.toContain("invalid");
      host(3).writeEtc("corosync.conf", `# Edited\n${etc(host(3), "corosync.conf")}`);
      expect(await doctor()).toContain("its configuration is invalid");
    });
  },
);
