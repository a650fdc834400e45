import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { etc } from "./cluster-command.ts";
import { withCluster } from "./interop-cluster.ts";
import { toolCommand } from "./node-tools.ts";

const CONFIG = {
  transport: "knet",
  crypto: { cipher: "aes256", hash: "sha256" },
  votequorum: true,
  tokenTimeoutMs: 1500,
  totem: { knet_compression_model: "lz4" },
} as const;
const LOG = "/var/log/corosync/corosync.log";

/** The resident kB of each private file mapping. A page that is added to one may have been read from a disk. */
function programPages(pid: number) {
  const mappings = readFileSync(`/proc/${pid}/smaps`, "latin1").matchAll(
    /^\S+ r..p \S+ \S+ \d+ +(\/\S+)$.*?^Rss: +(\d+).*?^VmFlags:(.*?)$/gms,
  );
  return [...mappings].map(([, file, kilobytes, flags]) => ({
    file,
    kilobytes,
    isLocked: flags!.includes(" lo"),
  }));
}

it(
  "the ring's thread needs no new page of its program, and touches files on disk only to reload them",
  { timeout: 120_000 },
  () =>
    withCluster(["ts", "c", "ts"], CONFIG, async (cluster) => {
      const host = cluster.lab.host(1);
      host.writeEtc(
        "corosync.conf",
        etc(host, "corosync.conf").replace("to_logfile: no", `to_logfile: yes\nlogfile: ${LOG}`),
      );
      await cluster.start(1).waitForMembers([1]);
      const { pid } = host.node;
      const atStart = programPages(pid);
      expect(atStart.filter(({ isLocked }) => !isLocked)).toEqual([]);
      const tool = (name: string, ...args: string[]) =>
        host.run([...toolCommand("ts", `corosync-${name}`), ...args]);
      /** The paths that the main thread uses meanwhile, by name or by descriptor, except those that are in memory. */
      const filesDuring = async (work: () => Promise<unknown>) => {
        const trace = host.spawn([
          "strace",
          "--attach",
          `${pid}`,
          "-y",
          "--string-limit=0",
          "--trace=%file,%desc",
        ]);
        await trace.errors.waitFor(/attached/);
        await work();
        await trace.kill("SIGTERM");
        const paths = trace.errors.text.match(/(?<="|\d<)\/[^">]+/g) ?? [];
        return [...new Set(paths)].filter((path) => !/^\/(proc|sys|dev)\//.test(path)).sort();
      };

      const everyday = await filesDuring(async () => {
        for (const number of [2, 3]) cluster.start(number);
        await cluster.waitForRing([1, 2, 3]);
        await cluster.joinAll();
        await host.run([...toolCommand("c", "corosync-cmapctl"), "-m", "stats"]);
        await tool("cfgtool", "-L");
        await tool("blackbox");
        await cluster.node(3).kill();
        await cluster.waitForRing([1, 2]);
        await expect(tool("doctor")).rejects.toThrow();
      });
      expect(everyday).toEqual([]);
      const reloaded = ["authkey", "corosync.conf", "corosync.conf.committed", "uidgid.d"].map(
        (name) => `/etc/corosync/${name}`,
      );
      expect(await filesDuring(() => tool("cfgtool", "-R"))).toEqual([...reloaded, LOG]);
      expect(programPages(pid)).toEqual(atStart);
    }),
);
