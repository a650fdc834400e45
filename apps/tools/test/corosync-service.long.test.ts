import { once } from "node:events";
import { join } from "node:path";
import { Readable } from "node:stream";
import { connect } from "@corosync/client";
import { LabProcess, waitFor } from "@corosync/lab-process";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ARGUMENT_BYTES_MAX } from "../src/service/call-argument.ts";
import { runService } from "../src/service/corosync-service.ts";
import { daemonPair } from "./daemon-pair.ts";
import { checkedOutput } from "./json-lines.ts";
import { service as notes } from "./notes-service.mjs";

const TOOL = join(import.meta.dirname, "../bin/corosync-service.cjs");
const [first, second] = daemonPair(`service {\nname: ${import.meta.dirname}/notes-service.mjs\n}\n`);

/** Starts the tool in this process, on the first node. */
function start(args: string[], stdin: string | Buffer = "") {
  const output = { stdout: "", stderr: "" };
  const ended = runService(["--socket-dir", first.socketDirectory, ...args], {
    stdout: (text) => (output.stdout += text),
    stderr: (text) => (output.stderr += text),
    waitFor: () => undefined,
    stdin: () => Readable.from([Buffer.from(stdin)]),
    drained: async () => undefined,
    beginChange: () => undefined,
    isTerminal: () => false,
  }).then((code) => ({ code, ...output, stdout: checkedOutput("corosync-service", args, output.stdout) }));
  return { output, ended };
}

const run = (...args: string[]) => start(args).ended;
const call = (...args: string[]) => run("call", "notes", ...args);
const jsonOf = async (...args: string[]) => JSON.parse((await run(...args, "--json")).stdout);
const spawn = (...args: string[]) =>
  new LabProcess([process.execPath, TOOL, ...args], {
    env: { ...process.env, COROSYNC_SOCKET_DIR: first.socketDirectory },
  });

beforeAll(() => first.start());
afterAll(() => Promise.all([first.remove(), second.remove()]));

// The tests share two daemons, and follow each other: without quorum, with quorum, and across a restart.
describe("while the service is waiting", () => {
  it("list and status say for what", async () => {
    await waitFor(async () =>
      expect((await run("list")).stdout).toMatch(/^notes +waiting .*\n\nService notes is waiting\. .*quor/m),
    );
    expect((await run("status", "notes")).stdout).toMatch(/^Status: +waiting on node 1\nReason: .*quor/m);
  });

  it("a call times out with the reason, and has not run", async () => {
    const { code, stdout } = await call("add", '"never"', "--timeout", "1.5", "--json");
    expect(JSON.parse(stdout)).toEqual({
      ok: false,
      error: "CS_ERR_TIMEOUT",
      reason: expect.stringMatching(/^Timed out after 1.5 s\. Service notes is waiting\..* has not run\.$/),
      mayBeApplied: false,
    });
    expect(code).toBe(1);
  });

  it("a call says why it is waiting, outlasts a restart, and runs when the service is serving", async () => {
    const { output, ended } = start(["call", "notes", "add", '"first"', "-t", "0"]);
    await waitFor(() =>
      expect(output.stderr).toMatch(/^corosync-service: Service notes is waiting\. .*quor/),
    );
    await first.stop("SIGKILL");
    await Promise.all([first.start(), second.start()]);
    expect(await ended).toMatchObject({ code: 0, stdout: "1\n" });
  });
});

it("consumers lists the consumers, and removes one that has no subscriber", async () => {
  expect((await run("consumers", "notes")).stdout).toBe("Service notes has no consumers.\n");
  await using cluster = await connect({ socketDirectory: second.socketDirectory });
  const subscription = await cluster.service(notes).subscribe({ consumer: "mail" });
  await call("announce");
  const row = /^mail +on node 2 +1 +\d+ B of 64 MiB +20\S+Z +0$/m;
  expect((await run("consumers", "notes")).stdout).toMatch(row);
  await waitFor(async () => expect((await run("status", "notes")).stdout).toMatch(row));
  expect(await jsonOf("consumers", "notes", "--remove", "mail")).toMatchObject({ error: "CS_ERR_BUSY" });
  expect((await run("consumers", "notes", "--remove", "mial")).stderr).toContain('"mial". Consumers: mail.');
  await subscription.close();
  await waitFor(async () => expect((await jsonOf("consumers", "notes")).consumers[0].nodeId).toBeNull());
  expect(await jsonOf("consumers", "notes", "--remove", "mail")).toEqual({ ok: true, removed: "mail" });
  expect(await jsonOf("consumers", "notes")).toEqual({ consumers: [] });
});

describe("call", () => {
  it("passes the values that JSON lacks in both directions", async () => {
    const map = '{"$type":"Map","value":[[{"$type":"BigInt","value":"1"},"\\u001b"]]}';
    expect((await call("echo", map)).stdout).toBe('Map { 1n => "\\u001b" }\n');
    expect((await call("echo", map, "--json")).stdout).toBe(`{"ok":true,"result":${map}}\n`);
    expect((await call("echo", "-5", "--local")).stdout).toBe("-5\n");
    expect((await call("echo")).stdout).toBe("undefined\n");
    expect((await call("remind")).stdout).toBe("OK\n");
  });

  it.each([
    ['\ufeff[\r\n"é"]\r\n', 0, '[ "é" ]'],
    ["", 2, "Standard input is empty"],
    [Buffer.from('"é"', "latin1"), 2, "not in UTF-8"],
    [Buffer.alloc(ARGUMENT_BYTES_MAX + 1), 1, "the limit is 8388608 bytes"],
    [`"${"x".repeat(2 ** 20)}"`, 1, "CS_ERR_TOO_BIG"],
  ])("reads the argument from standard input (%#)", async (input, code, text) => {
    const result = await start(["call", "notes", "echo", "-"], input).ended;
    expect([result.code, result.stdout + result.stderr]).toEqual([code, expect.stringContaining(text)]);
  });

  it("runs a command only once for a key, and refuses that key with another argument", async () => {
    const { stdout } = await call("add", '"once"', "--key", "k");
    expect((await call("add", '"once"', "--key", "k")).stdout).toBe(stdout);
    expect(await jsonOf("call", "notes", "add", '"other"', "--key", "k")).toMatchObject({
      error: "CS_ERR_INVALID_PARAM",
      reason: expect.stringContaining("another argument"),
    });
    expect((await call("count")).stdout).toBe(stdout);
  });

  it("reports a thrown error with its code and data, in one line", async () => {
    const { code, stdout, stderr } = await call("refuse", '"no\\nroom"', "--json");
    expect(stderr).toBe(
      "corosync-service: The command refuse has thrown an error: no\\nroom (code FULL) (data Set { 1n })\n",
    );
    expect(JSON.parse(stdout).thrown).toMatchObject({
      message: "no\nroom",
      code: "FULL",
      data: { $type: "Set" },
    });
    expect(code).toBe(1);
  });

  it("reports the issues of a schema", async () => {
    expect(await jsonOf("call", "notes", "rename", '{"title":1}')).toMatchObject({
      error: "CS_ERR_INVALID_PARAM",
      issues: [{ path: ["title"] }],
    });
  });

  it.each([
    [["call", "jobs", "add"], 1, 'no service "jobs". Its services are: notes.'],
    [["call", "notes", "toString"], 1, "Queries: count, echo, lines."],
    [["call", "notes", "add", "alice"], 2, "need double quotes"],
    [["call", "notes", "add", "--local"], 2, "only to queries"],
    [["call", "notes", "add", "--key", ""], 2, "1 to 256 characters"],
    [["call", "notes", "large"], 3, "The call has run"],
    [["list", "--socket-dir", import.meta.dirname], 1, "Check that the node is running"],
  ])("%j exits with %i", async (args, exitCode, text) => {
    const { code, stderr, stdout } = await run(...args, "--json");
    expect([code, stderr, JSON.parse(stdout).ok]).toEqual([exitCode, expect.stringContaining(text), false]);
  });

  it("ends silently when its output is closed", async () => {
    await using tool = spawn("call", "notes", "lines", "100000");
    tool.child.stdout!.destroy();
    const [code] = await once(tool.child, "exit");
    expect([code, tool.errors.text]).toEqual([141, ""]);
  });
});

it("list and status show the members, the timers and the operations", async () => {
  expect((await run("list")).stdout).toMatch(
    /^NAME +STATUS +VERSION +MEMBERS +SIZE +TIMERS\nnotes +serving +1 +1,2 +[\d.]+ \w*B +1\n/,
  );
  const { stdout } = await run("status", "notes");
  expect(stdout).toMatch(/^1 \(local\) +\S+ +\d+\n2 +peer2\.invalid +\d+$/m);
  expect(stdout).toMatch(/^refuse +command +1 +1 +[\d.]+ m?s$/m);
  expect(await jsonOf("status", "notes")).toMatchObject({ state: "serving", pendingTimers: 1 });
  expect(await jsonOf("list")).toMatchObject({ services: [{ name: "notes" }] });
});

it("log finds a command, restore returns to the state before it, and a follower is told", async () => {
  await using follower = spawn("log", "notes", "--follow");
  await follower.log.waitForText('add("first") -> ok 1');
  const before = await jsonOf("show", "notes");
  await call("add", '"bad"');
  await follower.log.waitForText('add("bad")');
  const { stdout } = await run("log", "notes", "--command", "add", "--json");
  const { position, argument } = JSON.parse(stdout.trimEnd().split("\n").at(-1)!);
  expect(argument).toBe("bad");
  expect((await run("restore", "notes", "--until", position)).stderr).toContain("add --force");
  expect(await run("restore", "notes", "--until", position, "--force")).toMatchObject({ code: 0 });
  expect(await jsonOf("show", "notes")).toEqual(before);
  expect((await run("restore", "notes", "--until", position)).stderr).toContain(`no entry ${position}`);
  await call("add", '"good"');
  await follower.log.waitForText('add("good")');
  await follower.errors.waitForText("may have been taken back");
  expect(follower.log.text.match(/add\("first"\)/g)).toHaveLength(1);
});

it("watch prints events across a restart of the daemon, which leaves a command's outcome unknown", async () => {
  await using watch = spawn("watch", "notes", "--json");
  await watch.errors.waitForText("Watching service notes.");
  await call("add", '"before"');
  await watch.log.waitForText('{"type":"added","note":"before"}');

  first.signal("SIGSTOP");
  const frozen = await run("list", "--timeout", "0.2");
  expect([frozen.code, frozen.stderr]).toEqual([1, expect.stringContaining("has not answered within 0.2 s")]);
  first.signal("SIGCONT");

  const hanging = call("hang", "--json");
  await first.logged("hanging");
  await first.stop("SIGKILL");
  expect(await hanging).toMatchObject({ code: 3, stdout: expect.stringContaining('"mayBeApplied":true') });
  await watch.log.waitForText('{"type":"disconnected"}');
  await first.start();
  await watch.log.waitForText('{"type":"reconnected"}');
  checkedOutput("corosync-service", ["--json"], watch.log.text);
});
