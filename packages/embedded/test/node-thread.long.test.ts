import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { LabProcess, StalledResolver } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished } from "vitest";

const PROGRAM = join(import.meta.dirname, "thread-program.mjs");

async function freeUdpPort(): Promise<number> {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  await once(socket, "listening");
  const { port } = socket.address();
  socket.close();
  return port;
}

/** Runs the scenario in a program that must exit by itself, and returns its output. */
async function play(scenario: string): Promise<unknown> {
  const directory = mkdtempSync(join(tmpdir(), "embedded-"));
  try {
    const args = [PROGRAM, scenario, directory, `${await freeUdpPort()}`, `${await freeUdpPort()}`];
    const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 50_000 });
    return JSON.parse(stdout);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

describe("a node in a thread of its own", () => {
  it("is the default with self and peers, logs, and survives a program that computes for 10 s", async () => {
    expect(await play("peers")).toEqual({
      ready: true,
      rings: 0,
      values: ["value", "value"],
      held: true,
      logs: true,
    });
  });

  it("starts, writes and stops while the program keeps Node's thread pool busy", async () => {
    expect(await play("busyPool")).toBe(1);
  });

  it("closes, and lets the program end, while a name lookup hangs", async () => {
    const directory = mkdtempSync(join(tmpdir(), "embedded-"));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    using resolver = new StalledResolver(directory);
    const args = [PROGRAM, "hangingLookup", directory, `${await freeUdpPort()}`, `${await freeUdpPort()}`];
    const running = promisify(execFile)(process.execPath, args, { env: resolver.env, timeout: 50_000 });
    await resolver.entered();
    running.child.stdin!.end();
    expect((await running).stdout).toBe('"closed"\n');
  });

  it("closes with a warning, and lets the program end, while the state directory hangs", async () => {
    expect(await play("stalledDisk")).toMatch(/^stateDirectory: \S+ is not responding\. /);
  });

  it("does not get the flags of the program, from its command line or from NODE_OPTIONS", async () => {
    const directory = mkdtempSync(join(tmpdir(), "embedded-"));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const agent = join(directory, "agent.cjs");
    writeFileSync(
      agent,
      'if (!require("node:worker_threads").isMainThread) throw new Error("in the thread");',
    );
    const args = ["program", "opens", directory, `${await freeUdpPort()}`];
    const flags = ["--inspect=127.0.0.1:0", "--import", agent, "--input-type=module"];
    const env = { NODE_OPTIONS: `--require ${agent}` };
    const program = [...flags, "-e", `import ${JSON.stringify(PROGRAM)};`, ...args];
    const { stdout } = await promisify(execFile)(process.execPath, program, { env });
    expect(stdout).toBe('"closed"\n');
  });

  it("runs under --watch", async () => {
    const directory = mkdtempSync(join(tmpdir(), "embedded-"));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const args = ["--watch", PROGRAM, "opens", directory, `${await freeUdpPort()}`];
    const watcher = new LabProcess([process.execPath, ...args]);
    onTestFinished(() => watcher.signal("SIGTERM"));
    await watcher.log.waitForText(" running ");
    expect(watcher.log.text).toMatch(/^"closed"\n.*Completed running/);
  });

  it("reports why it cannot start, and ends when the signal aborts", async () => {
    expect(await play("aborted")).toMatchObject([
      { code: "ENOENT", message: expect.stringMatching(/^stateDirectory: .* does not exist/) },
      { name: "TimeoutError" },
    ]);
  });

  it.each([
    ["exitsInFirstListener", 3],
    ["throwsInHandler", 7],
  ])("has native sockets, and keeps the program's status while datagrams arrive: %s", async (name, code) => {
    const stdout = `${JSON.stringify({ sockets: "native", crypto: "native", reason: null })}\n`;
    await expect(play(name)).rejects.toMatchObject({ code, stdout });
  });

  it("keeps the program's status if the program exits while the native code is loading", async () => {
    await expect(play("exitsWhileLoading")).rejects.toMatchObject({ code: 3, stderr: "" });
  });

  it("sends the program's awaited messages before process.exit() ends it", async () => {
    expect(await play("receivesLast")).toEqual({ count: 3000, errors: "" });
  });

  it("has Node's sockets if a worker thread opens it, which may then be terminated", async () => {
    expect(await play("terminated")).toMatchObject({ sockets: "node", crypto: "native" });
  });

  it("is lost like a daemon when its thread fails", async () => {
    expect(await play("fails")).toMatchObject([
      { code: "CS_ERR_LIBRARY" },
      { name: "ClusterWarning", message: expect.stringMatching(/^The thread of this node has failed: ./) },
      { code: "CS_ERR_LIBRARY" },
    ]);
  });
});
