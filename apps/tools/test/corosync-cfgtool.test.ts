import { readFileSync } from "node:fs";
import { CsError, type CsErrorName } from "@corosync/client";
import { describe, expect, it } from "vitest";
import { runCfgtool } from "../src/cfgtool/corosync-cfgtool.ts";
import { clusterOf, KNET, type Scenario } from "./cfgtool-cluster.ts";
import { checkedOutput } from "./json-lines.ts";
import { withoutProse } from "./without-prose.ts";

interface Recorded {
  readonly situation: string;
  readonly argv?: readonly string[];
  readonly exit: number;
  readonly stdout?: string;
  readonly stderr?: string;
}

const records: Recorded[] = JSON.parse(
  readFileSync(new URL("./vectors/corosync-cfgtool.json", import.meta.url), "utf8"),
).records;

/** Returns the cluster of a recorded situation, or the number of the connection error. */
function scenarioOf(situation: string): Scenario | number {
  if (situation.includes("as uid 65534")) return 11;
  if (situation.startsWith("no daemon")) return 2;
  if (situation.startsWith("three nodes, knet, two links")) return { ...KNET, links: 2 };
  if (situation === "three nodes configured, node 3 stopped") return { ...KNET, links: 2, running: [1, 2] };
  if (situation.startsWith("three nodes configured, only node 1")) return { ...KNET, links: 2, running: [1] };
  if (situation === "nodes 1 and 2 up") return { ...KNET, running: [1, 2] };
  if (situation.startsWith("udpu, three")) return { ...KNET, transport: "udpu", running: [1, 2] };
  if (situation.startsWith("two_node cluster, pacemaker"))
    return { ...KNET, nodes: [1, 2], running: [1, 2], refusals: ["CS_ERR_BUSY"] };
  if (situation.startsWith("two_node")) return { ...KNET, nodes: [1, 2], running: [1] };
  return { ...KNET, nodes: [1], running: [1] };
}

async function run(argv: readonly string[], scenario: Scenario | number) {
  const out = { stdout: "", stderr: "", done: [] as string[], pauses: 0 };
  const exit = await runCfgtool(argv, {
    stdout: (text) => {
      out.stdout += text;
    },
    stderr: (text) => {
      out.stderr += text;
    },
    connect: async () => {
      if (typeof scenario === "number") throw new CsError(scenario, "connect");
      return clusterOf(scenario, out.done);
    },
    waitFor: () => {},
    pause: async () => {
      out.pauses++;
    },
  });
  checkedOutput("corosync-cfgtool", argv, out.stdout);
  return { exit, ...out };
}

describe("corosync-cfgtool matches the recorded output of the C tool", () => {
  const commands = records.flatMap((record) => {
    const { argv } = record;
    return argv === undefined ? [] : [[record.situation, argv.join(" "), argv, record] as const];
  });

  it.each(commands)("%s: %s", async (situation, _command, argv, record) => {
    const { exit, stdout, stderr } = await run(argv.slice(1), scenarioOf(situation));
    // With udpu C shows the address of another node.
    const addresses = situation.startsWith("udpu")
      ? record.stdout?.replace("= 10.66.0.3", "= 10.66.0.1")
      : record.stdout;
    expect({ exit, stdout, stderr }).toEqual(withoutProse({ ...record, stdout: addresses }));
  });
});

describe("corosync-cfgtool", () => {
  it.each([
    ["-n", { remote: true }, "\nnodeid: 2 reachable remote\n"],
    ["-n", { external: true }, "\nnodeid: 2 reachable external\n"],
    ["-n", { dynamicallyConnected: true }, " enabled connected dynconnected mtu: 1446\n"],
    ["-n", { statistics: { "stats.knet.node2.link0.queue_delay": 600_000 } }, " slow: delayed by 600 ms\n"],
    ["-n", { linkTransports: ["sctp"] }, "\n   LINK: 0 sctp (10.66.0.1->10.66.0.2) "],
    ["-s", { links: 2, linkTransports: ["udp", "sctp"] }, "\nLINK ID 1 sctp\n"],
  ])("formats the output of %s for %j", async (arg, scenario, text) => {
    expect((await run([arg], { ...KNET, ...scenario })).stdout).toContain(text);
  });

  it.each([
    ["--status", "-s"],
    ["--status --brief", "-s -b"],
    ["--status --if -n", "-s"],
    ["--nodes", "-n"],
    ["--reload", "-R"],
    ["--reopen", "-L"],
    ["--kill 2", "-k 2"],
    ["--address=2", "-a 2"],
    ["--shutdown", "-H"],
  ])("treats %s as %s", async (long, short) => {
    expect(await run(long.split(" "), KNET)).toEqual(await run(short.split(" "), KNET));
  });

  it("warns of changes that wait for a restart, and succeeds as in C", async () => {
    expect(await run(["-R"], { ...KNET, restartKeys: "a.b c.d" })).toMatchObject({
      exit: 0,
      stdout: "Reloading corosync.conf...\nDone\n",
      stderr: "Warning: changes to these keys take effect only when the daemon is restarted: a.b, c.d\n",
    });
  });

  it("names what a reload could not apply", async () => {
    const { exit, stdout, stderr } = await run(["-R"], { ...KNET, unapplied: "cannot be changed: a.b" });
    expect(stdout).toBe("Reloading corosync.conf...\nDone\nNot applied: cannot be changed: a.b\n");
    expect(stderr).toBe("The daemon applied only part of corosync.conf. See the daemon's log for details.\n");
    expect(exit).toBe(1);
  });

  it("exits with the number of a reload's error", async () => {
    const { exit, stdout, stderr } = await run(["--reload"], {
      ...KNET,
      reloadError: "CS_ERR_INVALID_PARAM",
    });
    expect([exit, stdout]).toEqual([7, "Reloading corosync.conf...\n"]);
    expect(stderr).toBe("The reload of corosync.conf failed: CS_ERR_INVALID_PARAM\n");
  });

  it("shows why a reload was refused", async () => {
    const scenario = {
      ...KNET,
      reloadError: "CS_ERR_INVALID_PARAM",
      unapplied: "token is too short",
    } as const;
    expect((await run(["-R"], scenario)).stderr).toBe(
      "The reload of corosync.conf failed: CS_ERR_INVALID_PARAM\ntoken is too short\n",
    );
    const { stdout } = await run(["-R", "--json"], scenario);
    expect(JSON.parse(stdout)).toEqual({
      ok: false,
      error: "CS_ERR_INVALID_PARAM",
      reason: "token is too short",
    });
  });

  it("exits with the number of the error when log files cannot be reopened", async () => {
    const { exit, stdout, stderr } = await run(["-L"], { ...KNET, reopenError: "CS_ERR_ACCESS" });
    expect([exit, stdout]).toEqual([11, ""]);
    expect(stderr).toBe("Cannot reopen the log files: CS_ERR_ACCESS\n");
  });

  it("tries a postponed shutdown up to 30 times", async () => {
    const refusals = (count: number) => new Array<CsErrorName>(count).fill("CS_ERR_TRY_AGAIN");
    const late = await run(["-H"], { ...KNET, refusals: refusals(29) });
    expect([late.exit, late.stderr, late.pauses, late.done.length]).toEqual([0, "", 29, 31]);
    const never = await run(["-H"], { ...KNET, refusals: refusals(99) });
    expect([never.exit, never.stderr, never.pauses]).toEqual([
      0,
      "The daemon did not stop: CS_ERR_TRY_AGAIN\n",
      29,
    ]);
  });

  it("kills with its name as the reason, and closes its connections", async () => {
    expect((await run(["-k", "2"], KNET)).done).toEqual(["kill 2: Killed by corosync-cfgtool", "closed"]);
    expect((await run(["-H", "--force"], KNET)).done).toEqual(["regardless", "closed"]);
  });

  it.each(["", "x", "-1", "4294967296", "1.5", "0x1"])("rejects %j as a node id", async (text) => {
    const { exit, stderr } = await run(["-a", text], KNET);
    expect([exit, stderr]).toEqual([1, `-a must be a node id between 1 and 4294967295, but is "${text}"\n`]);
  });

  it("says when there is no nodelist", async () => {
    const { exit, stderr } = await run(["-s"], { ...KNET, nodes: [] });
    expect([exit, stderr]).toEqual([1, "The daemon has no nodelist, so there are no links to show\n"]);
  });
});

describe("corosync-cfgtool --json", () => {
  const json = async (argv: string[], scenario: Scenario | number) => {
    const { exit, stdout, stderr } = await run([...argv, "--json"], scenario);
    expect(stdout).toMatch(/^.+\n$/);
    return { exit, stderr, value: JSON.parse(stdout) };
  };
  const failure = (error: CsErrorName) => ({ ok: false, error });

  it.each(["-s", "-n"])("prints all nodes and their configured links for %s", async (option) => {
    const { exit, stderr, value } = await json([option], { ...KNET, transport: "udpu", running: [1, 2] });
    expect([exit, stderr]).toEqual([0, ""]);
    expect(value).toMatchObject({ localNodeId: 1, transport: "udpu" });
    expect(value.nodes.map((node: { nodeId: number }) => node.nodeId)).toEqual([1, 2, 3]);
    expect(value.nodes[1]).toMatchObject({ local: false, reachable: true, remote: false, external: false });
    expect(value.nodes[1].links).toEqual([
      {
        link: 0,
        transport: "udp",
        enabled: true,
        connected: true,
        dynamicallyConnected: false,
        mtuBytes: 1410,
        source: "10.66.0.1",
        destination: "10.66.0.2",
      },
    ]);
    expect(value.nodes[2].reachable).toBe(false);
  });

  it("prints both ends of each knet link, and no link from a node to itself", async () => {
    const { nodes } = (await json(["-s"], { ...KNET, links: 2 })).value;
    expect(nodes[0].links).toEqual([]);
    expect(nodes[2].links).toMatchObject([
      { link: 0, transport: "udp", source: "10.66.0.1", destination: "10.66.0.3" },
      { link: 1, transport: "udp", source: "10.66.1.1", destination: "10.66.1.3" },
    ]);
  });

  it("prints addresses and the results of actions", async () => {
    const addresses = { nodeId: 2, addresses: ["10.66.0.2"] };
    expect(await json(["-a", "2"], KNET)).toEqual({ exit: 0, stderr: "", value: addresses });
    for (const argv of [["-L"], ["-H"], ["-k", "2"]])
      expect(await json(argv, KNET)).toEqual({ exit: 0, stderr: "", value: { ok: true } });
    expect((await json(["-R"], KNET)).value).toEqual({ ok: true, unapplied: null, restartKeys: [] });
    expect(await json(["-R"], { ...KNET, unapplied: "x" })).toMatchObject({
      exit: 1,
      value: { ok: false, unapplied: "x" },
    });
  });

  it.each([
    [["-a", "9"], {}, 1, "CS_ERR_NOT_EXIST"],
    [["-k", "9"], {}, 1, "CS_ERR_NOT_EXIST"],
    [["-R"], { reloadError: "CS_ERR_INVALID_PARAM" }, 7, "CS_ERR_INVALID_PARAM"],
    [["-L"], { reopenError: "CS_ERR_ACCESS" }, 11, "CS_ERR_ACCESS"],
    [["-H"], { refusals: ["CS_ERR_BUSY" as const] }, 1, "CS_ERR_BUSY"],
    [["-s"], { nodes: [] }, 1, "CS_ERR_NOT_EXIST"],
    [["-k", "abc"], {}, 1, "CS_ERR_INVALID_PARAM"],
    [["-x"], {}, 1, "CS_ERR_INVALID_PARAM"],
  ] as const)("names the error of %j with %j", async (argv, scenario, exit, error) => {
    const failed = await json([...argv], { ...KNET, ...scenario } as Scenario);
    expect(failed).toEqual({ exit, stderr: expect.stringMatching(/.\n$/), value: failure(error) });
  });

  it.each(["-s", "-n", "-R", "-L", "-k1", "-a1", "-H"])(
    "names the error of %s without a daemon",
    async (arg) => {
      const plain = await run([arg], 2);
      const { exit, stderr, value } = await json([arg], 2);
      expect([exit, stderr, value]).toEqual([plain.exit, plain.stderr, failure("CS_ERR_LIBRARY")]);
    },
  );
});
