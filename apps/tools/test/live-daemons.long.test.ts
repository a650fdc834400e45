import { execFile } from "node:child_process";
import { appendFileSync, existsSync, readFileSync, renameSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { connect } from "@corosync/client";
import { waitFor } from "@corosync/lab-process";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { daemonPair, type PairedDaemon } from "./daemon-pair.ts";
import { SupervisedProgram } from "./supervised-program.ts";

const SILENT_SUCCESS = { code: 0, stdout: "", stderr: "" };
const QUORATE = "This node is within the primary component and will provide service.";

let first: PairedDaemon;
let second: PairedDaemon;
/** The addresses of nodes 1 and 2. */
let addresses: string[];

beforeAll(async () => {
  [first, second] = daemonPair();
  const config = join(first.socketDirectory, "corosync.conf");
  addresses = [...readFileSync(config, "utf8").matchAll(/ring0_addr: (\S+)/g)].map((found) => found[1]!);
  appendFileSync(config, `logging {\nto_logfile: yes\nlogfile: ${logFile()}\n}\n`);
  await Promise.all([first.start(), second.start()]);
  await Promise.all([first.logged(QUORATE), second.logged(QUORATE)]);
});
afterAll(() => Promise.all([first.remove(), second.remove()]));

const logFile = () => join(first.socketDirectory, "corosync.log");

const programPath = (name: string) => fileURLToPath(new URL(`../bin/${name}.cjs`, import.meta.url));

interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a tool to its end. */
function run(name: string, args: readonly string[], daemon: PairedDaemon): Promise<Outcome> {
  const env = { ...process.env, COROSYNC_SOCKET_DIR: daemon.socketDirectory };
  return new Promise((resolve) => {
    const child = execFile(process.execPath, [programPath(name), ...args], { env }, (_, stdout, stderr) =>
      resolve({ code: child.exitCode, stdout, stderr }),
    );
  });
}

const quorumtool = (args: readonly string[], daemon = first) => run("corosync-quorumtool", args, daemon);
const cfgtool = (...args: string[]) => run("corosync-cfgtool", args, first);

/** Resolves when the tool prints the text: a change reaches the other node with the token. */
async function shown(args: readonly string[], daemon: PairedDaemon, text: string): Promise<void> {
  const stdout = async () => (await quorumtool(args, daemon)).stdout;
  await waitFor(async () => expect(await stdout()).toContain(text));
}

/** The list of members as the tool prints it, from rows without their padding. */
function members(...rows: (readonly string[])[]): string {
  const lines = rows.map((row) =>
    [...row.slice(0, -1).map((cell) => cell.padStart(10)), row.at(-1)].join(" "),
  );
  return `\nMembership information\n----------------------\n${lines.join("\n")}\n`;
}

const HEAD = ["Nodeid", "Votes", "Name"];

describe("corosync-quorumtool beside daemons", () => {
  it("-s: the whole status", async () => {
    const { code, stdout, stderr } = await quorumtool(["-s"]);
    expect([code, stderr]).toEqual([0, ""]);
    expect(stdout.replace(/(Date: +).*/, "$1<DATE>").replace(/(Ring ID: +1\.)[0-9a-f]+/, "$1<SEQ>")).toBe(
      `Quorum information
------------------
Date:             <DATE>
Quorum provider:  corosync_votequorum
Nodes:            2
Node ID:          1
Ring ID:          1.<SEQ>
Quorate:          Yes

Votequorum information
----------------------
Expected votes:   2
Highest expected: 2
Total votes:      2
Quorum:           2  
Flags:            Quorate 
${members(HEAD, ["1", "1", `${hostname()} (local)`], ["2", "1", "peer2.invalid"])}`,
    );
  });

  it.each<[string, () => string]>([
    ["-l", () => members(HEAD, ["1", "1", `${hostname()} (local)`], ["2", "1", "peer2.invalid"])],
    ["-la", () => members(HEAD, ["1", "1", `${hostname()} (local)`], ["2", "1", "peer2.invalid"])],
    ["-li", () => members(HEAD, ["1", "1", `${addresses[0]} (local)`], ["2", "1", addresses[1]!])],
    [
      "-lp",
      () =>
        members(
          ["Nodeid", "Votes", "Qdevice", "Name"],
          ["1", "1", "NR", `${hostname()} (local)`],
          ["2", "1", "NR", "peer2.invalid"],
        ),
    ],
  ])("%s: members only", async (args, expected) => {
    expect(await quorumtool([args])).toEqual({ code: 0, stdout: expected(), stderr: "" });
  });

  it("-o: members by address, id or name", async () => {
    const order = async (by: string, daemon: PairedDaemon) =>
      [...(await quorumtool(["-l", "-o", by], daemon)).stdout.matchAll(/^ +(\d)/gm)].map((found) => found[1]);
    for (const by of ["a", "i"]) expect(await order(by, first)).toEqual(["1", "2"]);
    // Each daemon has the machine's name for itself and peerN for the other: one of them lists 2 first.
    const hostFirst = hostname() < "peer";
    expect(await order("n", first)).toEqual(hostFirst ? ["1", "2"] : ["2", "1"]);
    expect(await order("n", second)).toEqual(hostFirst ? ["2", "1"] : ["1", "2"]);
    expect(await quorumtool(["-o", "x"])).toEqual({
      code: 1,
      stdout: "",
      stderr: '-o must be a (address), i (id) or n (name), but is "x"\n',
    });
  });

  it("-e: expected votes of the cluster, unless they are too few or would end quorum", async () => {
    expect(await quorumtool(["-e", "3"])).toEqual(SILENT_SUCCESS);
    await shown(["-s"], second, "\nExpected votes:   3\n");
    for (const votes of ["1", "9"])
      expect(await quorumtool(["-e", votes])).toEqual({
        code: 1,
        stdout: "",
        stderr: `Cannot change the expected votes to ${votes}: CS_ERR_INVALID_PARAM\n`,
      });
    expect(await quorumtool(["-e", "2"])).toEqual(SILENT_SUCCESS);
  });

  it("-f: unregisters the quorum device, if there is one", async () => {
    expect(await quorumtool(["-f"])).toEqual(SILENT_SUCCESS);
    await using cluster = await connect({ socketDirectory: first.socketDirectory });
    await cluster.votequorum.registerDevice("Qdevice");
    expect((await quorumtool(["-s"])).stdout).toMatch(/^Flags: .* Qdevice $/m);
    expect(await quorumtool(["-f"])).toEqual(SILENT_SUCCESS);
    expect((await quorumtool(["-s"])).stdout).not.toContain("Qdevice");
  });
});

describe("corosync-cfgtool beside daemons", () => {
  it("-b: the status of links in brief", async () => {
    expect(await cfgtool("-s", "-b")).toEqual({
      code: 0,
      stdout: `Local node ID 1, transport udpu\nLINK ID 0 \n\taddr\t= ${addresses[0]}\n\tstatus\t= n3\n`,
      stderr: "",
    });
    expect((await cfgtool("-b")).stdout).toMatch(/^Usage: corosync-cfgtool /);
  });

  it("-L: the daemon opens a new log file after the old one was moved", async () => {
    renameSync(logFile(), `${logFile()}.1`);
    expect(await cfgtool("-L")).toEqual(SILENT_SUCCESS);
    expect(existsSync(logFile())).toBe(true);
    expect((await cfgtool("-R")).code).toBe(0);
    await waitFor(() =>
      expect(readFileSync(logFile(), "utf8")).toContain("Config reload requested by node 1"),
    );
  });
});

describe("corosync-cpgtool beside daemons", () => {
  it("lists groups with the addresses of their members", async () => {
    await using cluster = await connect({ socketDirectory: first.socketDirectory });
    await cluster.cpg.join("alpha", { pid: 11 });
    expect(await run("corosync-cpgtool", [], first)).toEqual({
      code: 0,
      stdout: `Group Name\t       PID\t   Node ID\nalpha\n\t\t        11\t         1 (${addresses[0]})\n`,
      stderr: "",
    });
  });
});

describe("tools when a daemon goes down", () => {
  it("corosync-quorumtool -n -v changes votes of another node", async () => {
    expect(await quorumtool(["-n", "2", "-v", "3"])).toEqual(SILENT_SUCCESS);
    await shown(["-l"], second, `         2          3 ${hostname()} (local)\n`);
    expect(await quorumtool(["-n", "9", "-v", "1"])).toEqual({
      code: 1,
      stdout: "",
      stderr: "Cannot give 1 votes to node 9: CS_ERR_NAME_NOT_FOUND\n",
    });
  });

  it("corosync-cfgtool -H respects a veto and --force overrides it; corosync-quorumtool -m shows the loss of quorum", async () => {
    const monitor = new SupervisedProgram([programPath("corosync-quorumtool"), "-m"], first.socketDirectory);
    try {
      await monitor.waitForLog(/^ +2 +3 peer2\.invalid$/);
      await using cluster = await connect({ socketDirectory: second.socketDirectory });
      const tracking = await cluster.cfg.trackShutdown();
      tracking.on("shutdownTest", (test) => void test.reply(false));
      tracking.on("error", () => undefined); // its daemon is about to stop
      const stdout = "Shutting down corosync\n";
      const refused = {
        code: 0,
        stdout,
        stderr:
          "The daemon did not stop: CS_ERR_BUSY. A client, such as Pacemaker, refused the shutdown. Stop that client first.\n",
      };
      expect(await run("corosync-cfgtool", ["-H"], second)).toEqual(refused);
      expect(await run("corosync-cfgtool", ["-H", "--force"], second)).toEqual({ ...refused, stderr: "" });
      await second.logged("Corosync Cluster Engine exiting normally");
      await monitor.waitForLog(/^Nodes: {12}1$/);
      await monitor.waitForLog(/^Quorate: {10}No$/);
      await monitor.waitForLog(/^Quorum: {11}3 Activity blocked$/);
      expect((await quorumtool(["-s"])).code).toBe(2);
      const { code, stdout: json } = await quorumtool(["--json"]);
      expect([code, JSON.parse(json).quorate]).toEqual([2, false]);
    } finally {
      await monitor.kill();
    }
  });

  it("corosync-cfgtool shows the node that has gone as disconnected, -n without it, -a still with its address", async () => {
    expect((await cfgtool("-s")).stdout).toMatch(/nodeid: +2:\s+disconnected\n/);
    expect((await cfgtool("-n")).stdout).toBe("Local node ID 1, transport udpu\n");
    expect(await cfgtool("-a", "2")).toEqual({ code: 0, stdout: `${addresses[1]}\n`, stderr: "" });
  });

  it("corosync-cfgtool -k ends the daemon of its own node with 255", async () => {
    expect(await cfgtool("-k", "1")).toEqual({ code: 0, stdout: "Killing node 1\n", stderr: "" });
    expect(await first.ended()).toBe(255);
  });
});
