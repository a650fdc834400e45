import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { connect } from "@corosync/client";
import { StalledResolver, waitFor } from "@corosync/lab-process";
import { beforeEach, expect, it, onTestFinished } from "vitest";
import { DaemonProcess, READY, Sandbox } from "./daemon-process.ts";

const CRASH = "process.once('SIGWINCH', () => { throw new Error('boom'); });";

let sandbox: Sandbox;
beforeEach(() => {
  sandbox = new Sandbox();
  return () => sandbox.remove();
});

function start(environment: Record<string, string> = {}, code = CRASH): DaemonProcess {
  const NODE_OPTIONS = `--import data:text/javascript,${encodeURIComponent(code)}`;
  const daemon = new DaemonProcess(["-f", ...sandbox.args], { NODE_OPTIONS, ...environment });
  onTestFinished(async () => void (await daemon.kill("SIGKILL")));
  return daemon;
}

async function connected(daemon: DaemonProcess) {
  await daemon.logged(READY);
  const cluster = await connect({ socketDirectory: sandbox.path });
  onTestFinished(() => cluster.close());
  return cluster;
}

function addNamedNode(): void {
  const own = `node {\nnodeid: 1\nname: ${hostname()}\nring0_addr: ${sandbox.address}\n}`;
  sandbox.configure({ nodes: `${own}\nnode {\nnodeid: 2\nname: other\nring0_addr: localhost\n}` });
}

function namedPipe(): string {
  const path = join(sandbox.path, "pipe");
  execFileSync("mkfifo", [path]);
  return path;
}

it("stops during its start while a name lookup hangs", async () => {
  using resolver = new StalledResolver(sandbox.path);
  addNamedNode();
  const daemon = start(resolver.env);
  await resolver.entered();
  daemon.signal("SIGTERM");
  expect((await daemon.outcome).code).toBe(0);
});

it.each([
  ["SIGTERM", 0],
  ["SIGWINCH", 134],
] as const)(
  "ends after %s with the status %i while the name lookup of a reload hangs",
  async (signal, code) => {
    using resolver = new StalledResolver(sandbox.path);
    const daemon = start(resolver.env);
    const cluster = await connected(daemon);
    addNamedNode();
    void cluster.cfg.reload().catch(() => undefined);
    await resolver.entered();
    daemon.signal(signal);
    expect((await daemon.outcome).code).toBe(code);
  },
);

it("stops while a write to stderr hangs", async () => {
  const pipe = namedPipe();
  const filler = openSync(pipe, constants.O_RDWR | constants.O_NONBLOCK);
  onTestFinished(() => closeSync(filler));
  expect(() => writeFileSync(filler, Buffer.alloc(4 * 1024 * 1024))).toThrow(/EAGAIN/);
  await using daemon = new DaemonProcess(["-f", ...sandbox.args], {}, [
    "sh",
    "-c",
    `exec "$@" 2>${pipe}`,
    "sh",
  ]);
  await waitFor(async () => (await connect({ socketDirectory: sandbox.path })).close());
  daemon.signal("SIGTERM");
  expect((await daemon.outcome).code).toBe(0);
});

it("forms rings while a hand-written engine keeps the whole thread pool busy", async () => {
  const module = join(sandbox.path, "busy.mjs");
  writeFileSync(
    module,
    `import { open } from "node:fs";
    export const service = { createEngine: () => ({
      id: 9, name: "busy", description: "busy", subsystem: "BUSY", ipcName: null, unloadPriority: 0,
      requests: [], messages: [], sync: null,
      start: () => process.once("SIGURG", () => {
        for (let i = 0; i < 100; i++) open(${JSON.stringify(namedPipe())}, "r", () => {});
        console.log("busy");
      }),
    }) };`,
  );
  sandbox.configure({ more: `service {\nname: ${module}\n}` });
  const daemon = start();
  const cluster = await connected(daemon);
  daemon.signal("SIGURG");
  await daemon.log.waitForText("busy");
  await cluster.cmap.set("runtime.force_gather", "str", "yes");
  await waitFor(async () => expect(await cluster.membershipHistory()).toHaveLength(2));
});
