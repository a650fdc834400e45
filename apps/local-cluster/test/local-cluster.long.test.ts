import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { LabProcess, waitFor } from "@corosync/lab-process";
import { afterEach, describe, expect, it } from "vitest";

const ENTRY = fileURLToPath(new URL("../dist/main.js", import.meta.url));
const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const LINE =
  /^\d\d:\d\d:\d\d\.\d{3} {2}(?:node \d {3}|cluster {2})(?:start|stop|ring|group|message|network|check|log|error) +\S/;

/** The cluster's program without a terminal. */
class Run extends LabProcess {
  readonly code = this.exited.then(({ code }) => code);

  constructor(...args: string[]) {
    super([process.execPath, ENTRY, ...args], { mergeErrors: true });
  }

  get output(): string {
    return this.log.text;
  }

  get lines(): string[] {
    return this.output.trimEnd().split("\n");
  }

  /** The process ids of the daemons that the program has started. */
  get daemons(): number[] {
    return [...this.output.matchAll(/ start {4}daemon (\d+) on /g)].map((match) => Number(match[1]));
  }

  /** Process id of the daemon of a node. */
  daemon(node: number): number {
    return Number(new RegExp(`node ${node} {3}start {4}daemon (\\d+) on `).exec(this.output)![1]);
  }

  get folder(): string {
    return /files in (\S+)/.exec(this.output)![1]!;
  }
}

function alive(pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/comm`, "latin1") === "corosync\n";
  } catch {
    return false;
  }
}

const runs: Run[] = [];
function start(...args: string[]): Run {
  const run = new Run(...args);
  runs.push(run);
  return run;
}
afterEach(() => {
  for (const run of runs.splice(0)) run.child.kill("SIGKILL");
});

describe("the cluster on this machine", () => {
  it("runs three nodes, serves their page, checks the message order and cleans up", async () => {
    const run = start("--seconds", "3");
    const printed = /watch the cluster in a browser: (http:\/\/127\.0\.0\.1:\d+\/)\n/;
    await waitFor(() => expect(run.output).toMatch(printed));
    const address = printed.exec(run.output)![1]!;
    expect(await (await fetch(address)).text()).toContain("page.js");
    expect(await (await fetch(`${address}metrics`)).text()).toMatch(/^corosync_up 1$/m);
    const code = await run.code;
    expect(run.lines.filter((line) => !LINE.test(line))).toEqual([]);
    expect(run.output).toMatch(
      /cluster {2}check {4}PASSED: all 3 nodes delivered the same 318 messages in the same order\n/,
    );
    expect(code).toBe(0);
    expect(run.output).not.toContain("  error    ");
    for (const node of [1, 2, 3]) {
      expect(run.output).toMatch(new RegExp(`node ${node} {3}ring {5}ring 1\\.[0-9a-f]+, members: 1 2 3\n`));
      expect(run.output).toMatch(new RegExp(`node ${node} {3}message {2}node 2 says: hello 6 from node 2\n`));
    }
    expect(run.daemons).toHaveLength(3);
    expect(run.daemons.filter(alive)).toEqual([]);
    expect(existsSync(run.folder)).toBe(false);
  });

  it.each(["SIGINT", "SIGTERM", "SIGHUP"] as const)("stops its daemons on %s", async (signal) => {
    const run = start("--seconds", "600", "--nodes", "2");
    await waitFor(() => expect(run.output).toContain("says: hello"));
    run.child.kill(signal);
    expect(await run.code).toBe(1);
    expect(run.daemons).toHaveLength(2);
    expect(run.daemons.filter(alive)).toEqual([]);
    expect(existsSync(run.folder)).toBe(false);
  });

  it("prints each node's socket directory, starts a killed node again, and ends on exit", async () => {
    const run = start("--nodes", "2", "--run", "/dev/null");
    await waitFor(() => expect(run.output).toContain("Type a line"));
    expect(new Set(run.output.match(/COROSYNC_SOCKET_DIR=\S+/g)).size).toBe(2);
    await waitFor(() => expect(run.output).toMatch(/program +\/dev\/null ended with exit code 0/));
    run.write("start 2");
    await waitFor(() => expect(run.output).toContain("node 2 is already running"));
    run.write("kill 2");
    await waitFor(() => expect(run.output).toMatch(/node 2 +stop /));
    run.write("start 2");
    await waitFor(() => expect(run.daemons).toHaveLength(3));
    run.write("exit");
    expect(await run.code, run.output).toBe(0);
  });

  it("shows the answer to a command that ends after exit, and runs no later command", async () => {
    const run = start("--nodes", "1", "--run", "/dev/null");
    await waitFor(() => expect(run.output).toContain("Type a line"));
    // One write, so that the prompt is closed before the first command can answer.
    run.write("pasted\u2028heal\nstart 1\nexit\nheal");
    expect(await run.code, run.output).toBe(0);
    expect(run.output).toContain("node 1 is already running");
    expect(run.output).not.toContain("healed");
  });

  it("runs two copies of the tutorial's program in one group", async () => {
    const run = start("--seconds", "600", "--nodes", "2");
    const printed = /COROSYNC_SOCKET_DIR=(\S+)/;
    await waitFor(() => expect(run.output).toMatch(printed));
    const program = /```js no-run\n(import \{ connect .*?)```/s.exec(
      readFileSync(`${ROOT}/docs/programmers/local-cluster.md`, "utf8"),
    )![1]!;
    const options = {
      cwd: ROOT,
      env: { ...process.env, COROSYNC_SOCKET_DIR: printed.exec(run.output)![1]! },
    };
    const command = [process.execPath, "--input-type=module", "-e", program];
    await using one = new LabProcess(command, options);
    await using two = new LabProcess(command, options);
    for (const { log } of [one, two])
      await log.waitForText(`members: [ ${[one.pid, two.pid].sort((a, b) => a - b).join(", ")} ]`);
    const order = `an order from process ${Math.min(one.pid, two.pid)}`;
    await waitFor(() => expect(one.log.text + two.log.text).toContain(order));
  });

  it("names a service, tells how to call it, and shows its output and its bugs", async () => {
    const run = start(
      "--seconds",
      "600",
      "--nodes",
      "1",
      "--service",
      `${ROOT}apps/tools/test/notes-service.mjs`,
    );
    const printed = /to call the service: npx (corosync-service .* call notes) OPERATION/;
    await waitFor(() => expect(run.output).toMatch(printed));
    expect(run.output).toMatch(
      /every node has loaded .*notes-service\.mjs\n.* service notes, version 1; commands: add, /,
    );
    const command = `node_modules/.bin/${printed.exec(run.output)![1]} speak '"a\\u001b[2J"'`;
    await using tool = new LabProcess(["sh", "-c", command], { cwd: ROOT });
    expect((await tool.exited).code).toBe(1);
    await waitFor(() => {
      expect(run.output).toContain("node 1   service  out a\\x1b[2J\n");
      expect(run.output).toContain("node 1   service  err a\\x1b[2J\n");
      expect(run.output).toMatch(/node 1 {3}log {6}Service notes: The command speak .*not a function/);
    });
    expect(run.output.match(/ {3}service {2}/g)).toHaveLength(2);
  });

  it("kills a hung daemon and exits", async () => {
    const run = start("--seconds", "600", "--nodes", "2");
    await waitFor(() => expect(run.output).toContain("says: hello"));
    process.kill(run.daemon(2), "SIGSTOP");
    run.child.kill("SIGINT");
    expect(await run.code).toBe(1);
    expect(run.output).toMatch(/node 2 {3}error {4}the daemon is not responding\n/);
    expect(run.output).toMatch(/node 2 {3}error {4}the daemon did not stop in time and was killed\n/);
    expect(run.daemons.filter(alive)).toEqual([]);
    expect(existsSync(run.folder)).toBe(false);
  });

  it("leaves no daemon running when it is killed", async () => {
    const run = start("--seconds", "600", "--nodes", "2");
    await waitFor(() => expect(run.output).toContain("says: hello"));
    run.child.kill("SIGKILL");
    await run.code;
    expect(run.daemons).toHaveLength(2);
    await waitFor(() => expect(run.daemons.filter(alive)).toEqual([]));
    // The folder is removed too, with the key in it.
    await waitFor(() => expect(existsSync(run.folder)).toBe(false));
  });

  it("exits with 1 when a daemon dies", async () => {
    const run = start("--seconds", "600", "--nodes", "2");
    await waitFor(() => expect(run.output).toContain("says: hello"));
    process.kill(run.daemon(1), "SIGKILL");
    expect(await run.code).toBe(1);
    expect(run.lines.filter((line) => !LINE.test(line))).toEqual([]);
    expect(run.output).toContain("error    the daemon was killed by SIGKILL");
    expect(run.output).toMatch(/node 1 {3}log {6}.* notice +\[TOTEM \] A new membership/);
    expect(run.output.match(/ {2}error {4}/g)).toHaveLength(1);
    expect(run.output).toContain("check    FAILED: the daemon of node 1 was killed by SIGKILL\n");
  });
});
