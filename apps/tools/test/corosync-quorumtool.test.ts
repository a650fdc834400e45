import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { CsError, type MembershipRecord } from "@corosync/client";
import { createCmapEngine } from "@corosync/cmap";
import { Icmap } from "@corosync/icmap";
import { createQuorumEngine } from "@corosync/quorum";
import { createVotequorumEngine } from "@corosync/votequorum";
import { describe, expect, it, vi } from "vitest";
import { type LookUp, quorumtoolCluster } from "../src/quorumtool/cluster-names.ts";
import { type QuorumtoolCluster, runQuorumtool } from "../src/quorumtool/corosync-quorumtool.ts";
import { checkedOutput } from "./json-lines.ts";
import { SITUATIONS, three, withDevice } from "./quorumtool-situations.ts";
import { RecordedCluster, type Situation } from "./recorded-cluster.ts";
import { cfgEngine, SingleNode } from "./single-node.ts";
import { withoutProse } from "./without-prose.ts";

interface Recorded {
  readonly situation: string;
  readonly argv: readonly string[];
  readonly exit: number | string;
  readonly stdout: string;
  readonly stderr: string;
}

const records: readonly Recorded[] = JSON.parse(
  readFileSync(new URL("vectors/corosync-quorumtool.json", import.meta.url), "utf8"),
).records;

/** Commands that run until they get a signal have a separate test. */
const replayable = records.filter(({ exit }) => typeof exit === "number" && exit < 128);

interface Output {
  readonly exit: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** @param hasEnough is given the output so far, and ends the program by returning true */
async function run(
  args: readonly string[],
  connect: () => Promise<QuorumtoolCluster>,
  hasEnough?: (stdout: string) => boolean,
): Promise<Output> {
  const abort = new AbortController();
  let stdout = "";
  let stderr = "";
  const exit = await runQuorumtool(args, {
    stdout: (text) => {
      stdout += text;
      if (hasEnough?.(stdout) === true) abort.abort();
    },
    stderr: (text) => {
      stderr += text;
    },
    now: () => new Date(2026, 10, 2, 9, 5, 7),
    version: "3.1.7",
    connect,
    ...(hasEnough === undefined ? {} : { signal: abort.signal }),
  });
  return { exit, stdout: checkedOutput("corosync-quorumtool", args, stdout), stderr };
}

const withoutDate = (text: string) => text.replace(/^(Date: +).*$/m, "$1<DATE>");

describe("corosync-quorumtool matches the recorded output of the C tool (spec config 12.3)", () => {
  const clusters = new Map<string, RecordedCluster>();

  it("covers every recorded situation", () => {
    const situations = new Set(records.map(({ situation }) => situation));
    const unknown = [...situations].filter((situation) => !(situation in SITUATIONS));
    expect(unknown).toEqual(["two nodes up, then node 2 stops"]);
  });

  it.each(replayable.map((record, i) => ({ ...record, title: `${i}: ${record.argv.slice(1).join(" ")}` })))(
    "$title ($situation)",
    async ({ situation, argv, exit, stdout, stderr }) => {
      const known = SITUATIONS[situation]!;
      let cluster = clusters.get(situation);
      if (cluster === undefined && known !== null) {
        cluster = new RecordedCluster(known);
        clusters.set(situation, cluster);
      }
      const connect = () =>
        cluster === undefined
          ? Promise.reject(new CsError("CS_ERR_LIBRARY", "connect"))
          : Promise.resolve(cluster);
      const ours = await run(argv.slice(1), connect);
      expect({ ...ours, stdout: withoutDate(ours.stdout) }).toEqual(withoutProse({ exit, stdout, stderr }));
    },
  );
});

describe("corosync-quorumtool", () => {
  it("writes the date as ctime does", async () => {
    const { stdout } = await run([], () => Promise.resolve(new RecordedCluster(three)));
    expect(stdout).toContain("\nDate:             Mon Nov  2 09:05:07 2026\n");
  });

  describe("during a quarantine", () => {
    const quarantines = [{ kind: "quarantined", harm: "stalls", nodeIds: [4], ms: 5000 }];
    const connect = async () =>
      Object.assign(new RecordedCluster(three), { quarantines: async () => quarantines });

    it("adds one field to the first section, and changes nothing else", async () => {
      const field = /(?<=^Quorate:.*\n)Quarantine: +node 4 is quarantined .*corosync-cmapctl.*\n/m;
      const output = await run(["-s"], connect);
      expect(output.stdout).toMatch(field);
      const usual = await run(["-s"], async () => new RecordedCluster(three));
      expect({ ...output, stdout: output.stdout.replace(field, "") }).toEqual(usual);
    });

    it("lists it in JSON", async () => {
      expect(JSON.parse((await run(["--json"], connect)).stdout)).toMatchObject({ quarantines });
    });
  });

  it("appends the votes of a device that does not vote for this node", async () => {
    const situation = SITUATIONS["the same, qnetd gone too"]!;
    const { stdout } = await run(["-l", "-H"], () => Promise.resolve(new RecordedCluster(situation)));
    expect(stdout.split("\n").at(-2)).toBe("0x00000000          0            Qdevice (votes 1)");
  });

  const absent = { ...withDevice.device, alive: false, masterWins: true };
  const unordered = { ...three, names: [], nodeIds: [10, 0x8000_0001, 3] };
  it.each([
    ["-s", { ...three, nodeIds: [10, 11], ring: 0x1f }, "\nRing ID:          a.1f\n"],
    ["-l", { ...withDevice, device: absent }, "\n         1          1    NA,V,MW g1 (local)\n"],
    // Ids are compared as signed numbers.
    ["-loi", unordered, "2147483649          1 \n         3          1 \n        10          1  (local)\n"],
  ])("formats the output of %s for %j", async (arg, situation, text) => {
    const { stdout } = await run([arg], () => Promise.resolve(new RecordedCluster(situation)));
    expect(stdout).toContain(text);
  });

  it.each(["-s", "-l"])("orders members in JSON, too, with %s", async (arg) => {
    const connect = () => Promise.resolve(new RecordedCluster(unordered));
    const { members } = JSON.parse((await run([arg, "-o", "i", "--json"], connect)).stdout);
    expect(members.map(({ nodeId }: { nodeId: number }) => nodeId)).toEqual([0x8000_0001, 3, 10]);
  });

  it.each([[["-e", "3"]], [["-v", "1"]], [["-f"]]])("reports the success of %j in JSON", async (args) => {
    const connect = () => Promise.resolve(new RecordedCluster(withDevice));
    const done = { exit: 0, stdout: '{"ok":true}\n', stderr: "" };
    expect(await run([...args, "--json"], connect)).toEqual(done);
  });

  it("prints the same status in JSON, one line each", async () => {
    const connect = () => Promise.resolve(new RecordedCluster(withDevice));
    const status = JSON.parse((await run(["--json"], connect)).stdout);
    expect(status).toMatchObject({
      provider: "corosync_votequorum",
      quorate: true,
      nodeId: 1,
      ringId: "1.9",
      votequorum: { expectedVotes: 3, quorum: 2, flags: ["Quorate", "Qdevice"], device: { votes: 1 } },
    });
    const list = JSON.parse((await run(["-l", "--json"], connect)).stdout);
    expect(list.members).toEqual(status.members);
    expect(list.members[0]).toEqual({
      nodeId: 1,
      name: "g1",
      local: true,
      votes: 1,
      device: { alive: true, castsVote: true, masterWins: false },
    });
  });

  it("includes the local node id in JSON with any provider, and omits an unregistered device", async () => {
    const statusOf = async (situation: Situation) => {
      const connect = () => Promise.resolve(new RecordedCluster(situation));
      return JSON.parse((await run(["--json"], connect)).stdout);
    };
    const others = await statusOf({ ...three, votequorum: false, members: 1 });
    expect(others).toMatchObject({ nodeId: 1, members: [{ nodeId: 1, local: true }] });
    const gone = await statusOf({ ...withDevice, device: { ...withDevice.device, registered: false } });
    expect(gone.votequorum.device).toBeNull();
  });

  it.each([
    [["-x"], "CS_ERR_INVALID_PARAM"],
    [["-e", "x"], "CS_ERR_INVALID_PARAM"],
    [["-e", "1"], "CS_ERR_INVALID_PARAM"],
    [["-v", "1", "-n", "9"], "CS_ERR_NAME_NOT_FOUND"],
  ])("reports the failure of %j in JSON", async (args, error) => {
    const connect = () => Promise.resolve(new RecordedCluster(three));
    const { exit, stderr } = await run(args, connect);
    const stdout = `{"ok":false,"error":"${error}"}\n`;
    expect(exit).toBe(1);
    expect(await run([...args, "--json"], connect)).toEqual({ exit, stderr, stdout });
  });

  it.each(["-s", "-l", "-m", "-f"])("reports a missing daemon in JSON for %s", async (arg) => {
    const connect = () => Promise.reject(new CsError("CS_ERR_LIBRARY", "connect"));
    const { exit, stdout } = await run([arg, "--json"], connect);
    expect([exit, stdout]).toEqual([1, '{"ok":false,"error":"CS_ERR_LIBRARY"}\n']);
  });

  it.each(["-s", "-m"])(
    "says in JSON that nothing is configured, and exits with 1 as without, for %s",
    async (arg) => {
      const situation = SITUATIONS["one node, knet, no quorum provider"]!;
      const { exit, stdout } = await run([arg, "--json"], () =>
        Promise.resolve(new RecordedCluster(situation)),
      );
      expect([exit, JSON.parse(stdout)]).toMatchObject([
        1,
        { provider: null, quorate: true, votequorum: null, members: [] },
      ]);
    },
  );

  it.each([
    ["-e", "x"],
    ["-e", "2147483648"],
    ["-v", "1.5"],
    ["-n", "4294967296"],
    ["-o", "toString"],
    ["-W", "z"],
  ])("refuses %s %s", async (...args) => {
    const { exit, stderr } = await run(args, () => Promise.reject(new Error("not to be reached")));
    expect([exit, stderr]).toEqual([1, expect.stringMatching(/^-. must be .*, but is ".+"/)]);
  });

  it("refuses extra information that is too long, and names the limit", async () => {
    const { exit, stderr } = await run(["-X", "é".repeat(2048)], () => expect.unreachable());
    expect([exit, stderr]).toEqual([1, "-X must have at most 4095 bytes, but has 4096\n"]);
  });

  it("reads the list of nodes once for all members", async () => {
    const cluster = new RecordedCluster(three);
    const nodelist = vi.spyOn(cluster.names, "nodelist");
    await run(["-s"], () => Promise.resolve(cluster));
    expect(nodelist).toHaveBeenCalledOnce();
  });

  it("reports a departed node and one with unknown addresses, and lists the others", async () => {
    const cluster = new RecordedCluster(three);
    cluster.gone.add(2);
    const { exit, stdout, stderr } = await run(["-l"], () => Promise.resolve(cluster));
    expect([exit, stdout.split("\n").length]).toEqual([0, 8]);
    expect(stderr).toBe(
      "Cannot read the votes of node 2\nCannot read the addresses of node 2: CS_ERR_NOT_EXIST\n",
    );
  });
});

describe("corosync-quorumtool --history", () => {
  const silent = { kind: "silent", by: [], ms: 2200, text: "not heard for 2.2 s" } as const;
  const lost = {
    kind: "tokenLost",
    by: [3],
    ms: 1000,
    text: "no token was received from node 3 for 1.0 s",
  } as const;
  const record: MembershipRecord = {
    time: new Date(2026, 10, 2, 9, 5, 7, 89),
    ringId: { representative: 1, sequence: 0x1c },
    members: [1, 9],
    reason: { cause: lost, left: [{ ...silent, nodeIds: [3] }], joined: [] },
  };
  const withHistory = () => Object.assign(new RecordedCluster(three), { history: [record] });

  it("shows when and why, in local time and with the names of the nodes", async () => {
    expect(await run(["--history"], async () => withHistory())).toEqual({
      exit: 0,
      stdout: `2026-11-02 09:05:07.089  g1, node 9  (ring 1.1c)
    left: g3 (not heard for 2.2 s)
    because no token was received from g3 for 1.0 s
`,
      stderr: "",
    });
  });

  it("shows the same in JSON, with node ids", async () => {
    const { stdout } = await run(["--history", "--json"], async () => withHistory());
    const { cause, left, joined } = record.reason;
    expect(JSON.parse(stdout)).toEqual({
      history: [{ time: record.time.toISOString(), ringId: "1.1c", members: [1, 9], cause, left, joined }],
    });
  });

  it("shows a quarantine that began after the ring was formed", async () => {
    const time = new Date(2026, 10, 2, 9, 5, 7, 95);
    const began = { time, event: "began", kind: "quarantined", harm: "stalls", nodeIds: [3], ms: 25_000 };
    const connect = async () =>
      Object.assign(new RecordedCluster(three), { history: [{ ...record, quarantines: [began] }] });
    expect((await run(["--history"], connect)).stdout).toMatch(
      / 1\.0 s\n2026-11-02 09:05:07\.095 {2}g3 is quarantined .* stalled .* 25\.0 s .*\n$/,
    );
    const { history } = JSON.parse((await run(["--history", "--json"], connect)).stdout);
    expect(history[0].quarantines).toEqual([{ ...began, time: time.toISOString() }]);
  });

  it("reports that the C daemon keeps no history", async () => {
    const { exit, stderr } = await run(["--history"], async () => new RecordedCluster(three));
    expect([exit, stderr]).toEqual([1, "This daemon does not keep a membership history\n"]);
  });
});

describe("corosync-quorumtool on an executive", () => {
  /** One node that is its own cluster. */
  async function node(name?: string): Promise<SingleNode> {
    const map = new Icmap();
    map.setString("quorum.provider", "corosync_votequorum");
    map.setNumber("quorum.expected_votes", "u32", 1);
    map.setNumber("nodelist.node.0.nodeid", "u32", 1);
    if (name !== undefined) map.setString("nodelist.node.0.name", name);
    const providers = { corosync_votequorum: () => createVotequorumEngine() };
    const services = [cfgEngine(), createCmapEngine(), createQuorumEngine({ providers })];
    const single = await SingleNode.start({ services, map });
    await single.executive.ready;
    return single;
  }
  const connectTo = ({ socketDirectory }: SingleNode, lookUp: LookUp = () => expect.unreachable()) =>
    quorumtoolCluster(lookUp, { socketDirectory });

  it.each([
    ["cmap", "Cannot initialize CMAP service"],
    ["quorum", "The daemon's quorum service is not responding"],
    ["cfg", "The daemon's cfg service is not responding"],
    ["votequorum", "The daemon's votequorum service is not responding"],
  ])("fails without %s, and names the first service that is missing", async (service, message) => {
    await using single = await node();
    const order = ["cmap", "quorum", "cfg", "votequorum"];
    for (const missing of order.slice(order.indexOf(service))) rmSync(join(single.socketDirectory, missing));
    const failed = { exit: 1, stdout: "", stderr: `${message}\n` };
    expect(await run(["-l"], () => connectTo(single))).toEqual(failed);
  });

  it.each([
    ["the name that the resolver knows", null, "node.example"],
    ["the address when there is no name", "ENOTFOUND", "192.0.2.1"],
    ["nothing when the resolver cannot be reached", "EAI_AGAIN", ""],
  ])("shows %s", async (_what, code, shown) => {
    await using single = await node();
    const lookUp: LookUp = async (address) => {
      if (code !== null) throw Object.assign(new Error(`getnameinfo ${code} ${address}`), { code });
      return { hostname: "node.example" };
    };
    const { stdout } = await run(["-l"], () => connectTo(single, lookUp));
    expect(stdout).toContain(`\n         1          1 ${shown} (local)\n`);
  });

  it("shows and changes votes, and monitors the changes", async () => {
    await using single = await node("solo");
    const connect = () => connectTo(single);
    expect((await run(["-l"], connect)).stdout).toContain("         1          1 solo (local)\n");
    expect(await run(["-v", "3"], connect)).toEqual({ exit: 0, stdout: "", stderr: "" });
    expect((await run(["-s"], connect)).stdout).toContain("Total votes:      3\n");
    // Monitoring runs until it is stopped, which here happens after the first status.
    const shown = await run(["-m"], connect, () => true);
    expect(shown).toMatchObject({
      exit: 0,
      stderr: "",
      stdout: expect.stringMatching(/^Total votes: {6}3\n(.*\n)+.* solo \(local\)\n\n$/m),
    });
  });

  /** Registers a quorum device. It stays registered after its connection has closed. */
  async function registerDevice(single: SingleNode): Promise<void> {
    const cluster = await connectTo(single);
    await cluster.votequorum.registerDevice("QD");
    await cluster.close();
  }

  it("sets, shows and clears the extra information of the device, as Corosync 3.2 does", async () => {
    await using single = await node("solo");
    const connect = () => connectTo(single);
    expect(await run(["-X", "a"], connect)).toMatchObject({
      exit: 1,
      stderr: expect.stringContaining(
        "because no quorum device is registered on this node: CS_ERR_NOT_EXIST",
      ),
    });
    await registerDevice(single);
    const after = async (...args: string[]) => {
      expect(await run(args, connect)).toEqual({ exit: 0, stdout: "", stderr: "" });
      return /solo.*/.exec((await run(["-l"], connect)).stdout)?.[0];
    };
    expect(await after("-X", "disk ok")).toBe("solo [disk ok] (local)");
    expect(await after("-X", "\x1b[m")).toBe("solo [4 bytes: 1B 5B 6D 00 ] (local)");
    const { members } = JSON.parse((await run(["-l", "--json"], connect)).stdout);
    expect(members[0].device.extraInformation).toBe("1b5b6d00");
    expect(await after("-C")).toBe("solo (local)");
  });

  it.each([
    [["-W", "q"], "Watching for updates:\nQuorate\n"],
    [["-W", "x"], "Watching for updates:\n         1 a\n         1 <unset>\n"],
    [["-Wq", "-Wx"], "Watching for updates:\nQuorate\n         1 a\n         1 <unset>\n"],
    [
      ["-W", "qx", "--json"],
      '{"quorate":true}\n{"nodeId":1,"extraInformation":"6100"}\n{"nodeId":1,"extraInformation":""}\n',
    ],
  ])("watches with %j", async (args, expected) => {
    await using single = await node();
    const connect = () => connectTo(single);
    await registerDevice(single);
    await run(["-X", "a"], connect);
    let cleared: Promise<Output> | undefined;
    const watched = await run(args, connect, (text) => {
      if (/ a\n|6100/.test(text)) cleared ??= run(["-C"], connect);
      return text.length >= expected.length;
    });
    await cleared;
    // The two services have a connection each, so their first events can come in either order.
    const lines = (text: string) =>
      text.split("\n").toSorted((a, b) => +/uorate/.test(a) - +/uorate/.test(b));
    expect({ ...watched, stdout: lines(watched.stdout) }).toEqual({
      exit: 0,
      stdout: lines(expected),
      stderr: "",
    });
  });

  it("monitors in JSON: one line for each status", async () => {
    await using single = await node();
    const { exit, stdout, stderr } = await run(
      ["-m", "--json"],
      () => connectTo(single),
      (text) => {
        const lines = text.split("\n").length - 1;
        // One vote of three is not a majority.
        if (lines === 1) single.executive.map.setNumber("quorum.expected_votes", "u32", 3);
        return lines === 2;
      },
    );
    expect([exit, stderr]).toEqual([0, ""]);
    const statuses = stdout.trimEnd().split("\n");
    expect(statuses.map((line) => JSON.parse(line))).toMatchObject([
      { provider: "corosync_votequorum", quorate: true, votequorum: { expectedVotes: 1, quorum: 1 } },
      { provider: "corosync_votequorum", quorate: false, votequorum: { expectedVotes: 3, quorum: 2 } },
    ]);
  });
});
