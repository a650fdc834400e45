import { readFileSync } from "node:fs";
import { type Cluster, CsError, connect, type GroupEntry } from "@corosync/client";
import { describe, expect, it, vi } from "vitest";
import { runCpgtool } from "../src/cpgtool/corosync-cpgtool.ts";
import { checkedOutput } from "./json-lines.ts";
import { SingleNode } from "./single-node.ts";
import { withoutProse } from "./without-prose.ts";

interface Recorded {
  situation: string;
  argv: string[];
  exit: number;
  stdout: string;
  stderr: string;
}

const records: Recorded[] = JSON.parse(
  readFileSync(new URL("./vectors/corosync-cpgtool.json", import.meta.url), "utf8"),
).records;

const name = (text: string) => Uint8Array.from(Buffer.from(text));
const entries = (...list: [string, number, number][]): GroupEntry[] =>
  list.map(([group, pid, nodeId]) => ({ name: name(group), pid, nodeId }));

/** Returns the groups of a recorded situation in the service's order, or the number of the connection error. */
function groupsOf(situation: string): GroupEntry[] | number {
  if (situation.startsWith("no daemon")) return 2;
  if (situation.endsWith("as uid 65534")) return 11;
  if (situation.includes("group alpha"))
    return entries(["b\\c d", 18433, 1], ["alpha", 18393, 1], ["alpha", 18426, 2], ["alpha", 18400, 1]);
  if (situation.includes("pacemaker"))
    return entries(
      ["crmd\0", 21266, 1],
      ["crmd\0", 21552, 2],
      ["attrd\0", 21264, 1],
      ["attrd\0", 21550, 2],
      ["stonith-ng\0", 21262, 1],
      ["stonith-ng\0", 21548, 2],
      ["cib\0", 21261, 1],
      ["cib\0", 21547, 2],
    );
  return [];
}

/** As much of a cluster as the tool uses. */
function clusterOf(groups: readonly GroupEntry[]): Cluster {
  async function* list(options: { namesOnly?: boolean } = {}) {
    let last = "";
    for (const entry of groups) {
      const text = Buffer.from(entry.name).toString();
      if (options.namesOnly === true && text === last) continue;
      last = text;
      yield entry;
    }
  }
  const close = () => Promise.resolve();
  const cluster: Partial<Cluster> = { close, [Symbol.asyncDispose]: close };
  const cfg = {
    localNodeId: () => Promise.resolve(1),
    nodeAddresses: (id: number) =>
      id === 3
        ? Promise.reject(new CsError("CS_ERR_NOT_EXIST", "cfg get_node_addrs"))
        : Promise.resolve([`10.66.0.${id}`]),
  };
  return Object.assign(cluster, { cpg: { groups: list }, cfg }) as unknown as Cluster;
}

async function run(argv: readonly string[], open: () => Promise<Cluster>) {
  let stdout = "";
  let stderr = "";
  const exit = await runCpgtool(argv, {
    stdout: (bytes) => {
      stdout += Buffer.from(bytes).toString("latin1");
    },
    stderr: (text) => {
      stderr += text;
    },
    connect: open,
  });
  return { exit, stdout: checkedOutput("corosync-cpgtool", argv, stdout), stderr };
}

describe("corosync-cpgtool", () => {
  it.each(records.map((record) => [`${record.argv.join(" ")}: ${record.situation}`, record] as const))(
    "%s",
    async (_label, { argv, situation, exit, stdout, stderr }) => {
      const groups = groupsOf(situation);
      const open = () =>
        typeof groups === "number"
          ? Promise.reject(new CsError(groups, "connect"))
          : Promise.resolve(clusterOf(groups));
      const ours = await run(argv.slice(1), open);
      expect(ours).toEqual(withoutProse({ exit, stdout, stderr }));
    },
  );

  it("prints empty parentheses after a node with unknown addresses", async () => {
    const open = () => Promise.resolve(clusterOf(entries(["g", 7, 3])));
    expect((await run([], open)).stdout).toBe(
      "Group Name\t       PID\t   Node ID\ng\n\t\t         7\t         3 ()\n",
    );
  });

  it("prints one line of JSON for --json", async () => {
    const groups = entries(["b\\c d", 18433, 1], ["alpha", 18393, 1], ["alpha", 18426, 3]);
    const open = () => Promise.resolve(clusterOf(groups));
    const { exit, stdout } = await run(["--json"], open);
    expect(exit).toBe(0);
    expect(stdout.endsWith("\n")).toBe(true);
    expect(JSON.parse(stdout)).toEqual({
      groups: [
        { name: "b\\c d", members: [{ pid: 18433, nodeId: 1, addresses: ["10.66.0.1"] }] },
        {
          name: "alpha",
          members: [
            { pid: 18393, nodeId: 1, addresses: ["10.66.0.1"] },
            { pid: 18426, nodeId: 3, addresses: [] },
          ],
        },
      ],
    });
    expect(JSON.parse((await run(["--json"], () => Promise.resolve(clusterOf([])))).stdout)).toEqual({
      groups: [],
    });
  });

  it.each([[["--json", "-n"]], [["--json", "-n", "-e"]]])(
    "prints names as text for %j, and the bytes of those that are none",
    async (args) => {
      const bytes = Uint8Array.of(0x62, 0xff);
      const groups = [...entries(["ä", 1, 1], ["\ufeffcib\0", 2, 1]), { name: bytes, pid: 3, nodeId: 1 }];
      const { stdout } = await run(args, () => Promise.resolve(clusterOf(groups)));
      expect(JSON.parse(Buffer.from(stdout, "latin1").toString())).toEqual({
        groups: [{ name: "ä" }, { name: "\ufeffcib\0" }, { name: null, nameBase64: "Yv8=" }],
      });
    },
  );

  it.each([
    [["-x"], "CS_ERR_INVALID_PARAM"],
    [[], "CS_ERR_ACCESS"],
  ])("reports the failure of %j in JSON", async (args, error) => {
    const open = () => Promise.reject(new CsError("CS_ERR_ACCESS", "connect"));
    const { exit, stderr } = await run(args, open);
    expect(await run([...args, "--json"], open)).toEqual({
      exit,
      stderr,
      stdout: `{"ok":false,"error":"${error}"}\n`,
    });
    expect(exit).toBe(1);
  });

  it("uses the first character of the last non-empty delimiter", async () => {
    const open = () => Promise.resolve(clusterOf(entries(["g", 7, 1])));
    expect((await run(["-d", ";;x"], open)).stdout).toBe("GRP_NAME;PID;NODEID\ng;7;1\n");
    expect((await run(["-d", ";", "-d", ""], open)).stdout).toBe("GRP_NAME;PID;NODEID\ng;7;1\n");
  });

  it("reports a failing service with the C tool's message", async () => {
    const failing = (after: number): Promise<Cluster> => {
      const cluster = clusterOf([]);
      async function* groups() {
        for (let i = 0; i < after; i++) yield* entries([`g${i}`, i, 1]);
        throw new CsError("CS_ERR_LIBRARY", "cpg iteration_next");
      }
      return Promise.resolve(Object.assign(cluster, { cpg: { groups } }) as Cluster);
    };
    const first = await run([], () => failing(0));
    expect(first).toEqual({
      exit: 1,
      stdout: "",
      stderr: "Cannot list the process groups: CS_ERR_LIBRARY\n",
    });
    const later = await run(["-d;"], () => failing(1));
    expect(later).toEqual({
      exit: 1,
      stdout: "GRP_NAME;PID;NODEID\ng0;0;1\n",
      stderr: "Cannot list the remaining process groups: CS_ERR_LIBRARY\n",
    });
    const cfg = { localNodeId: () => Promise.reject(new CsError("CS_ERR_ACCESS", "connect to cfg")) };
    const without = () => Promise.resolve(Object.assign(clusterOf([]), { cfg }) as unknown as Cluster);
    expect(await run([], without)).toEqual({
      exit: 1,
      stdout: "",
      stderr: "The daemon's cfg service is not responding: CS_ERR_ACCESS\n",
    });
  });

  it("lists the groups of a running executive with the addresses of their nodes", async () => {
    await using node = await SingleNode.start();
    await using cluster = await connect({ socketDirectory: node.socketDirectory });
    await cluster.cpg.join("alpha", { pid: 11 });
    await cluster.cpg.join("alpha", { pid: 12 });
    await cluster.cpg.join(Uint8Array.of(0x62, 0, 0xff), { pid: 13 });
    const open = () => connect({ socketDirectory: node.socketDirectory, waitUntilReady: false });
    expect((await run([], open)).stdout).toBe(
      "Group Name\t       PID\t   Node ID\n" +
        "b\\x00\\xFF\n\t\t        13\t         1 (192.0.2.1)\n" +
        "alpha\n\t\t        11\t         1 (192.0.2.1)\n\t\t        12\t         1 (192.0.2.1)\n",
    );
    expect((await run(["-en"], open)).stdout).toBe("b\0\xff\nalpha\n");
  });

  it("finds the sockets by COROSYNC_SOCKET_DIR, unless a folder is named", async () => {
    await using node = await SingleNode.start();
    vi.stubEnv("COROSYNC_SOCKET_DIR", node.socketDirectory);
    try {
      await using cluster = await connect();
      await cluster.cpg.join("alpha", { pid: 11 });
      expect((await run(["-n"], () => connect())).stdout).toBe("alpha\n");
      const elsewhere = connect({ socketDirectory: `${node.socketDirectory}/none` });
      await expect(elsewhere).rejects.toBeInstanceOf(CsError);
    } finally {
      vi.unstubAllEnvs();
    }
  });

  it("fails as libqb does where there is no socket", async () => {
    await using node = await SingleNode.start();
    const open = () => connect({ socketDirectory: `${node.socketDirectory}/none` });
    expect(await run([], open)).toEqual({
      exit: 1,
      stdout: "",
      stderr:
        "Cannot connect to the daemon: CS_ERR_NOT_EXIST. Check that corosync is running on this host.\n",
    });
  });
});
