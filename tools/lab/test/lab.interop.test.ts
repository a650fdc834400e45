import { resolve } from "node:path";
import { LabProcess } from "@corosync/lab-process";
import { describe, expect, it } from "vitest";
import { execute } from "../src/execute.ts";
import { createLab } from "../src/index.ts";
import { processOwner } from "../src/lab-identity.ts";

const BUILT_LAB = resolve(import.meta.dirname, "../dist/index.js");

/** A script that creates a lab with a running daemon, prints its name and waits to be killed. */
const CRASHING_RUN = `
  const { createLab } = await import(process.argv[1]);
  const lab = await createLab();
  lab.writeConfig();
  lab.host(1).start("c");
  await lab.node(1).waitForMembers([1]);
  console.log(lab.name);
  setInterval(() => {}, 1000);
`;

/** Connects to an unused port: a reachable host refuses, and an unreachable one stays silent. */
const TRY_TO_CONNECT = `
  const socket = require("net").connect(9, process.argv[1]);
  const end = (word) => { process.stdout.write(word); process.exit(); };
  socket.on("error", (error) => end(error.code));
  setTimeout(end, 500, "silent");
`;

describe("a lab", () => {
  it("gives hosts a network and directories of their own", async () => {
    await using lab = await createLab(2);
    lab.host(1).writeEtc("mark", "one");
    expect(await lab.host(1).run(["cat", "/etc/corosync/mark"])).toBe("one");
    await expect(lab.host(2).run(["cat", "/etc/corosync/mark"])).rejects.toThrow(/No such file/);
    expect(await lab.host(2).run(["ip", "route", "show", "default"])).toBe("");
    expect(await lab.host(2).run(["ip", "-4", "-o", "addr", "show", "eth0"])).toContain(lab.host(2).address);
    expect(await lab.host(1).run(["stat", "-f", "-c", "%T", "/dev/shm"])).toBe("tmpfs\n");
  });

  it("passes arguments as they are", async () => {
    await using lab = await createLab(1);
    const odd = "$(reboot); `id` \"'";
    expect(await lab.host(1).run(["echo", odd])).toBe(`${odd}\n`);
  });

  it("partitions the network, drops packets and heals", async () => {
    await using lab = await createLab();
    const connects = async (from: number, to: number) => {
      const command = [process.execPath, "-e", TRY_TO_CONNECT, lab.host(to).address];
      return (await lab.host(from).run(command)) === "ECONNREFUSED";
    };
    /** Whether host 1 reaches 2, 2 reaches 3, and 3 reaches 1. */
    const reach = () => Promise.all([connects(1, 2), connects(2, 3), connects(3, 1)]);
    await lab.cut([1], [2, 3]);
    await lab.loss(2, 0.25);
    expect(await lab.host(2).run(["iptables", "-S", "INPUT"])).toContain("--probability 0.25");
    await lab.heal();
    expect(await reach()).toEqual([true, true, true]);
    await lab.cut([1], [2, 3]);
    expect(await reach()).toEqual([false, true, false]);
    await lab.cut([2], [3]);
    expect(await reach()).toEqual([false, false, false]);
    await lab.partition([1, 2], [3]);
    expect(await reach()).toEqual([true, false, false]);
    await expect(lab.cut([1], [4])).rejects.toThrow("has no host 4");
  });

  it("of a crashed run is removed when the next one is created", async () => {
    const args = ["--input-type=module", "-e", CRASHING_RUN, BUILT_LAB];
    const run = new LabProcess([process.execPath, ...args]);
    const name = await run.waitForLog(/^/);
    const leftNamespace = `cslab-${name}-1`;
    const daemons = (await execute("ip", ["netns", "pids", leftNamespace])).trim().split("\n");
    await run.kill();
    expect(daemons.length).toBeGreaterThanOrEqual(2);
    expect(await execute("ip", ["netns", "list"])).toContain(leftNamespace);

    await using _next = await createLab(1);
    expect(await execute("ip", ["netns", "list"])).not.toContain(leftNamespace);
    for (const pid of daemons) expect(processOwner(Number(pid))).toBeUndefined();
  });
});
