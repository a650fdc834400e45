import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { describe, expect, it } from "vitest";
import { createLab, type LabProcess } from "../src/index.ts";
import { cfgtool, reloadFrom, untilLinks } from "./cfgtool.ts";
import { Names } from "./host-names.ts";
import { withCluster } from "./interop-cluster.ts";

const INSTANCE = resolve(import.meta.dirname, "../dist/named-instance.js");
const ALL = [1, 2, 3];

const nameOf = (host: number) => `web-${host}.web`;

describe.concurrent("nodes that are listed by host name", () => {
  it.each(["udpu", "knet"] as const)(
    "start with late names, follow new addresses and reload, over %s",
    (transport) =>
      withCluster(["ts", "ts", "ts"], { transport, tokenTimeoutMs: 1000 }, async (cluster) => {
        const { lab } = cluster;
        const names = await Names.mount(lab, nameOf);
        for (const host of lab.hosts) {
          const text = readFileSync(join(host.directory, "etc", "corosync.conf"), "utf8");
          host.writeEtc(
            "corosync.conf",
            text.replace(/(?<=ring0_addr: )\S+\.(\d+)/g, (_, n) => nameOf(n)),
          );
          names.publish([host.number], [host.number]);
          cluster.start(host.number);
        }
        for (const host of ALL) await cluster.waitForRing([host]);
        await cluster.node(1).waitForLog(/The name web-2.web of node 2 does not resolve/);
        if (transport === "knet") await untilLinks(cluster, 1, "n11");
        names.publish(ALL);
        await cluster.waitForRing(ALL);

        // Node 2 learns the new address only after node 1 has tried to form a ring with node 3.
        await cluster.node(3).kill("SIGKILL");
        const moved = await names.move(3, 13);
        await cluster.waitForRing([1, 2]);
        const { formedCount } = cluster.node(1).ring;
        names.publish(ALL, [1, 3]);
        cluster.start(3);
        const { log } = cluster.node(1);
        await log.until(() => cluster.node(1).ring.formedCount > formedCount || undefined, "new ring");
        names.publish(ALL);
        await cluster.waitForRing(ALL);
        expect(await lab.host(1).run(["corosync-cmapctl", "-g", "runtime.members.3.ip"])).toContain(
          `ip(${moved})`,
        );
        expect((await cfgtool(cluster, 1, "-a", "3")).trim()).toBe(moved);
        expect(await cfgtool(cluster, 1, "-n")).toContain(moved);

        // Node 1 gets the address that node 2 had, so node 3 has it listed for the wrong node.
        await Promise.all([1, 2].map((host) => cluster.node(host).stop()));
        await names.move(2, 12);
        await names.move(1, 2);
        names.publish(ALL);
        for (const host of [1, 2]) cluster.start(host);
        await cluster.waitForRing(ALL);

        await reloadFrom(cluster, 3);
        names.publish([]);
        await reloadFrom(cluster, 3);
        for (const [host, address] of names.addresses)
          expect((await cfgtool(cluster, 3, "-a", `${host}`)).trim()).toBe(address);
        await cluster.waitForRing(ALL);
      }),
  );
});

// These run alone, because the daemons raise their priority and would leave them little processor time.
describe("embedded nodes that are listed by host name", () => {
  it("keep a replicated map while they are restarted as the pods of a StatefulSet are", async () => {
    await using lab = await createLab();
    const names = await Names.mount(lab, nameOf);
    const all: LabProcess[] = [];
    const running = new Map<number, LabProcess>();
    const keys: string[] = [];
    const start = (host: number) => {
      const command = [process.execPath, INSTANCE, "/var/lib/corosync", nameOf(host), ...ALL.map(nameOf)];
      const instance = lab.host(host).spawn(command, `instance ${host}`);
      all.push(instance);
      running.set(host, instance);
      return instance;
    };
    const store = async (host: number, key: string) => {
      running.get(host)!.write(`set ${key}`);
      await running.get(host)!.waitForLog(new RegExp(`^stored ${key}$`));
      keys.push(key);
    };
    const expectAllKeys = async (host: number) => {
      const instance = running.get(host)!;
      const from = instance.log.lines.length;
      instance.write("show");
      expect(await instance.waitForLog(/^keys /, { from })).toBe(`keys ${keys.toSorted().join(" ")}`);
    };

    // A pod's own name appears only after the pod has started.
    for (const host of ALL) start(host);
    await running.get(1)!.errors.waitFor(/self: waiting for the name web-1.web to resolve/);
    names.publish(ALL);
    for (const key of ["a", "b", "c", "d"]) await store(1, key);
    await expectAllKeys(3);

    // A rolling restart: the name of a pod is gone while the pod is.
    for (const host of ALL.toReversed()) {
      const others = ALL.filter((other) => other !== host);
      running.get(host)!.endInput();
      expect(await running.get(host)!.waitForExit("the end of its input")).toEqual({ code: 0, signal: null });
      names.publish(others);
      await names.move(host, 10 + host);
      start(host);
      await store(others[0]!, `without-${host}`);
      names.publish(ALL);
      await store(host, `from-${host}`);
    }

    // All pods die and move at once, and a cache still has their old addresses.
    await Promise.all(ALL.map((host) => running.get(host)!.kill("SIGKILL")));
    for (const host of ALL) await names.move(host, 20 + host);
    for (const host of ALL) start(host);
    await running.get(1)!.errors.waitFor(/to resolve to an address of this machine/);
    names.publish(ALL);
    for (const host of ALL) await expectAllKeys(host);
    expect(all.flatMap(({ errors }) => errors.lines).filter((line) => /slower|The name/.test(line))).toEqual(
      [],
    );
  });
});
