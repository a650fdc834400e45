import { describe, expect, it } from "vitest";
import { compileCProgram, runFileSystemLoad } from "../src/index.ts";
import { withCluster } from "./interop-cluster.ts";

const PROGRAM_SECONDS = 1;
const BACKLOG_MEBIBYTES = 64;
/** Enough messages to exceed that backlog. */
const MESSAGES_IN_TURN = 150;

/** Commands from Debian's corosync whose output is the same on every node of a ring. */
const TOOLS: readonly string[] = [
  "/usr/sbin/corosync-cmapctl -g totem.cluster_name",
  "/usr/sbin/corosync-cmapctl nodelist.node.",
  "/usr/sbin/corosync-cmapctl -b nodelist.node.",
  "/usr/sbin/corosync-cmapctl -g no.such.key",
  "/usr/sbin/corosync-quorumtool -l -i",
  "/usr/sbin/corosync-quorumtool -e 300000",
  "/usr/sbin/corosync-cpgtool",
  "/usr/sbin/corosync-cfgtool -a 2",
];

describe("C programs on a daemon of ours", () => {
  it("get the same results as on a C daemon of the ring", () =>
    withCluster(["ts", "c"], { votequorum: true }, async (cluster) => {
      const { lab } = cluster;
      await cluster.startAll();
      const outcome = async (host: number, command: string) => {
        const script = `${command} 2>&1; echo "exit $?"`;
        // Remove the mark with which each node identifies itself in the list.
        return (await lab.host(host).run(["sh", "-c", script])).replace(/ \(local\)/, "");
      };
      for (const tool of TOOLS) {
        const [ours, theirs] = [await outcome(1, tool), await outcome(2, tool)];
        expect({ tool, shown: ours }).toEqual({ tool, shown: theirs });
      }
    }));

  it("keep their throughput when one thread alternates between sending and reading large messages", () =>
    withCluster(["ts"], { system: { ipc_backlog_limit: BACKLOG_MEBIBYTES } }, async (cluster) => {
      const { lab } = cluster;
      await cluster.startAll();
      const program = await compileCProgram("cpg-in-turn");
      for (const sizeBytes of [600_000, 1_000_000]) {
        const shown = await lab.host(1).run([program, String(sizeBytes), String(MESSAGES_IN_TURN)]);
        expect(shown).toMatch(new RegExp(`^result ${sizeBytes} ${MESSAGES_IN_TURN} `));
      }
    }));

  it("may send 128 MiB before they read, and then write in turn, as pmxcfs does", () =>
    withCluster(
      ["ts", "ts", "c"],
      { transport: "knet", crypto: { cipher: "aes256", hash: "sha256" } },
      async (cluster) => {
        const { lab } = cluster;
        await cluster.startAll();
        const load = { files: 128, fileBytes: 1024 * 1024, seconds: PROGRAM_SECONDS };
        const { written, received } = await runFileSystemLoad(lab.hosts, lab.host(2), load);
        const writes = Number(/^result files 128 \S+\nresult writes (\d+) /.exec(written)?.[1]);
        // A write that had to wait for the end of the token's hold would take a large part of the second.
        expect(writes).toBeGreaterThan(20);
        expect(received).toEqual(Array(2).fill(`received 128 ${128 * load.fileBytes} ${writes}\n`));
      },
    ));

  it("leak no files when their zero-copy buffers are refused", () =>
    withCluster(["ts"], {}, async (cluster) => {
      const { lab } = cluster;
      await cluster.startAll();
      const program = await compileCProgram("cpg-zero-copy");
      // libcpg reports the refusal only when a buffer is sent.
      expect(await lab.host(1).run([program, "40"])).toBe("1 19 1\n");
      expect(await lab.host(1).run(["ls", "/dev/shm"])).not.toMatch(/corosync_zerocopy/);
    }));

  it("are refused when /dev/shm has no room for their memory, and the log says so", () =>
    withCluster(["ts"], {}, async (cluster) => {
      const { lab } = cluster;
      await cluster.startAll();
      const host = lab.host(1);
      await host.run(["mount", "-o", "remount,size=5m", "/dev/shm"]);
      expect(await host.run(["/usr/sbin/corosync-cmapctl", "-g", "totem.version"])).toMatch(/ = 2$/m);
      await host.run(["fallocate", "-l", "3m", "/dev/shm/of-somebody"]);
      await expect(host.run(["/usr/sbin/corosync-cmapctl", "-g", "totem.version"])).rejects.toThrow();
      await cluster
        .node(1)
        .waitForLog(/no space for \/dev\/shm\/qb-\S+-data: it needs 1052672 bytes, and \S+ has \d+ left/);
    }));

  it("are woken by responses instead of finding them by polling", () =>
    withCluster(["ts"], {}, async (cluster) => {
      const { lab } = cluster;
      await cluster.startAll();
      const program = await compileCProgram("request-bench");
      const input = `get 4 ${PROGRAM_SECONDS}\nset 4 ${PROGRAM_SECONDS}\n`;
      const shown = await lab.host(1).run([program], { input });
      // If nothing wakes it, libqb checks for a response only every two seconds.
      const calls = [...shown.matchAll(/^result [gs]et (\d+) /gm)].map(([, count]) => Number(count));
      expect(calls.length).toBe(2);
      for (const count of calls) expect(count).toBeGreaterThan(500);
    }));
});
