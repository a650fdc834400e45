/** Runs what docs/programmers/embedded-deployment.md says of bundles, Bun, Deno, pm2 and node:cluster. */

import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { get } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { LabProcess, waitFor } from "@corosync/lab-process";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { freePeers, freeTcpPort } from "./free-ports.ts";
import { INSTANCE, Instance } from "./start-instance.ts";

const run = promisify(execFile);
const ROOT = join(import.meta.dirname, "../../../..");
const DOCUMENT = readFileSync(join(ROOT, "docs/programmers/embedded-deployment.md"), "utf8");
const PROGRAMS = ["bun@1.5.0", "deno@2.9.11", "esbuild@0.28.2", "pm2@7.1.5"];
const NPM_OPTIONS = ["--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund"];
const READY = { live: true, ready: true, reasons: [], services: [] };

const folder = mkdtempSync(join(tmpdir(), "runtimes-"));
const installed = join(folder, "programs/node_modules");
const env = {
  PATH: process.env["PATH"],
  HOME: folder,
  CLUSTER_SECRET: randomBytes(32).toString("hex"),
  NO_COLOR: "1",
  // These keep the programs from reporting to their makers, and from looking for updates.
  DO_NOT_TRACK: "1",
  DENO_NO_UPDATE_CHECK: "1",
  PM2_DISABLE_VERSION_CHECK: "1",
  PM2_DISCRETE_MODE: "true",
  PM2_HOME: join(folder, "pm2"),
};
const children: LabProcess[] = [];

beforeAll(async () => {
  await run("npm", ["install", "--prefix", join(installed, ".."), ...NPM_OPTIONS, ...PROGRAMS], {
    cwd: folder,
  });
}, 300_000);
afterEach(() => Promise.all(children.splice(0).map((child) => child.kill())));
afterAll(() => rmSync(folder, { recursive: true }));

/** The binary for this machine is in an optional dependency. Where there are several, the shortest name is the usual one. */
function binary(scope: string, path: string): string {
  const [name] = readdirSync(join(installed, scope)).sort((a, b) => a.length - b.length);
  return join(installed, scope, name!, path);
}

const RUNTIMES = {
  Bun: () => [binary("@oven", "bin/bun"), "--no-install"],
  Deno: () => [binary("@deno", "deno"), "run", "--allow-all", "--no-lock", "--cached-only"],
};

function startInstance(command: readonly string[], self: string, peers: readonly string[]): Instance {
  const instance = new Instance(command, { self, peers, stateDirectory: join(folder, self), env });
  children.push(instance);
  return instance;
}

describe("a program that esbuild has bundled", () => {
  /** Runs the document's command. The bundle is in a folder from which no other node_modules can be found. */
  async function bundle(name: string, edit: (command: string) => string): Promise<string[]> {
    const command = edit(/^esbuild (.*)$/m.exec(DOCUMENT)![1]!);
    const args = command.split(" ").map((word) => {
      if (word === "app.js") return `app=${INSTANCE}`;
      return word === "--outdir=dist" ? `--outdir=${join(folder, name)}` : word;
    });
    await run(binary("@esbuild", "bin/esbuild"), args, { cwd: import.meta.dirname });
    return [process.execPath, join(folder, name, name === "esm" ? "app.mjs" : "app.js")];
  }

  it("runs its node in a thread and keeps its state on disk, as CommonJS and as an ES module", async () => {
    const peers = await freePeers(2);
    const programs = await Promise.all([
      bundle("cjs", (command) => command),
      bundle("esm", (command) => `${command} --format=esm --out-extension:.js=.mjs`),
    ]);
    const start = () => programs.map((program, i) => startInstance(program, peers[i]!, peers));
    const first = start();
    await Promise.all(first.map((instance, i) => instance.call("set", `key ${i}`, i)));
    await Promise.all(first.map((instance) => instance.kill()));
    const second = start();
    expect(await Promise.all(second.map((instance, i) => instance.call("read", `key ${1 - i}`)))).toEqual([
      1, 0,
    ]);
    await Promise.all(second.map((instance) => instance.close()));
  });

  it("says how to bundle the thread when it is missing", async () => {
    const peers = await freePeers(1);
    const program = await bundle("alone", (command) => command.replace(/corosync-thread=\S+ /, ""));
    await expect(startInstance(program, peers[0]!, peers).call("health")).rejects.toThrow(
      /Bundle that module as .* entry point, as in "esbuild app.js corosync-thread=@corosync\/embedded\/thread /,
    );
  });
});

it("forms one cluster of Node, Bun and Deno, which pass a large state to each other", async () => {
  const peers = await freePeers(3);
  const runtimes = [[process.execPath], RUNTIMES.Bun(), RUNTIMES.Deno()];
  const start = (i: number) => startInstance([...runtimes[i]!, INSTANCE], peers[i]!, peers);
  const instances = [0, 1, 2].map(start);
  await Promise.all(instances.map((instance, i) => instance.call("set", `key ${i}`, i)));
  // Each is killed in turn, and misses more than the first megabyte of a transfer.
  for (const i of [0, 1, 2]) {
    await instances[i]!.kill();
    const large = randomBytes(600_000).toString("hex");
    await instances[(i + 1) % 3]!.call("set", "large", large);
    instances[i] = start(i);
    expect((await instances[i].call("read", "large")) === large).toBe(true);
  }
  for (const [i, instance] of instances.entries()) {
    expect(await instance.call("read", `key ${(i + 1) % 3}`)).toBe((i + 1) % 3);
    expect(await instance.call("health")).toEqual(READY);
  }
  await Promise.all(instances.map((instance) => instance.close()));
}, 300_000);

describe.each([
  ["Bun", "diskFull"],
  // Deno's `truncate` reports no code, so the store cannot tell a limit on the size of files from a failing disk.
  ["Deno", "stopped"],
] as const)("the store on %s", (runtime, reasonAtLimit) => {
  const LIMIT_FILES = ["-c", 'trap "" XFSZ; ulimit -f 1000; exec "$@"', "sh"];
  const start = (peers: string[], ...wrapper: string[]) =>
    startInstance([...wrapper, ...RUNTIMES[runtime](), INSTANCE], peers[0]!, peers);

  it("gets SQLite's result code for a commit that the disk refuses", async () => {
    const program = join(folder, `${runtime}-commit.mjs`);
    writeFileSync(
      program,
      `import { codeOf, openSqlite } from ${JSON.stringify(join(ROOT, "packages/replica/dist/storage/sqlite.js"))};
      const connection = openSqlite("${runtime}.db");
      connection.exec("BEGIN; CREATE TABLE filler AS SELECT zeroblob(1500000)");
      try {
        connection.exec("COMMIT");
      } catch (error) {
        console.log(codeOf(error));
      }`,
    );
    const args = [...LIMIT_FILES, ...RUNTIMES[runtime](), program];
    const output = await run("/bin/sh", args, { cwd: folder, env });
    expect(output).toEqual({ stdout: "SQLITE_IOERR_WRITE\n", stderr: "" });
  });

  it("keeps the acknowledged writes when its files may not grow", async () => {
    const peers = await freePeers(1);
    const limited = start(peers, "/bin/sh", ...LIMIT_FILES);
    const { count, reason } = (await limited.call("fill")) as { count: number; reason: string };
    expect(reason).toBe(reasonAtLimit);
    await limited.kill();
    expect(await start(peers).call("read", `${count - 1}`)).toHaveLength(10_000);
  });

  it("recognizes a damaged file", async () => {
    const peers = await freePeers(1);
    const store = join(folder, peers[0]!, "store-default");
    mkdirSync(store, { recursive: true });
    writeFileSync(join(store, "store.db"), "x".repeat(1024));
    await expect(start(peers).call("read", "key")).rejects.toThrow("damaged: file is not a database");
  });
});

describe("the document's workers", () => {
  /** Saves the document's programs with free ports, in a project that has the packages. */
  async function project(name: string): Promise<{ cwd: string; port: number }> {
    const [peers, port] = await Promise.all([freePeers(3), freeTcpPort()]);
    const cwd = join(folder, name);
    mkdirSync(cwd);
    symlinkSync(join(ROOT, "node_modules"), join(cwd, "node_modules"));
    for (const [, file, code] of DOCUMENT.matchAll(/```js (\S+js)\n(.*?)```/gs)) {
      const edited = code!
        .replace(/127\.0\.0\.1:(540\d)/g, (_, usual) => peers[Number(usual) - 5405]!)
        .replace("listen(3000", `listen(${port}`);
      writeFileSync(join(cwd, file!), edited);
    }
    return { cwd, port };
  }

  /** Returns the counter after this visit, on a connection of its own, which any worker may get. */
  function visit(port: number): Promise<number> {
    return new Promise((resolve, reject) => {
      // A connection that the primary has passed to a worker that is exiting may get no answer.
      const signal = AbortSignal.timeout(5000);
      get({ host: "127.0.0.1", port, agent: false, signal }, (response) =>
        resolve(text(response).then(Number)),
      ).on("error", reject);
    });
  }

  /** Writes during `reload`. A lost increment would make the counter return a value a second time. */
  async function expectNothingLost(port: number, reload: () => Promise<void>): Promise<void> {
    const counts: number[] = [];
    await waitFor(async () => {
      counts.push(await visit(port));
    });
    let writes = true;
    const writers = [0, 1, 2].map(async () => {
      // biome-ignore lint/plugin: paces the load
      for (; writes; await sleep(10))
        await visit(port).then(
          (count) => counts.push(count),
          () => undefined,
        );
    });
    try {
      await reload();
    } finally {
      writes = false;
      await Promise.all(writers);
    }
    expect(counts.length).toBeGreaterThan(10);
    expect(new Set(counts).size).toBe(counts.length);
    expect(await visit(port)).toBeGreaterThan(Math.max(...counts));
  }

  it("are reloaded by pm2 under writes, two at a time, without a crash or a lost write", async () => {
    const { cwd, port } = await project("with-pm2");
    const pm2 = async (command: string) =>
      (await run(process.execPath, [join(installed, "pm2/bin/pm2"), ...command.split(" ")], { cwd, env }))
        .stdout;
    const log = () => readFileSync(join(env.PM2_HOME, "pm2.log"), "utf8");
    // Each worker says when it serves.
    const announce = 'server.on("listening", () => console.log("serving"));\n';
    writeFileSync(join(cwd, "web.mjs"), announce, { flag: "a" });
    const serving = (count: number) =>
      waitFor(() => {
        const output = readFileSync(join(cwd, "output"), "utf8");
        expect(output.match(/serving/g) ?? [], output).toHaveLength(count);
      });
    try {
      await pm2(`${/^pm2 (start .*)$/m.exec(DOCUMENT)![1]} --log output --merge-logs --no-vizion`);
      await serving(3);
      await expectNothingLost(port, async () => {
        await pm2("reload web");
        await serving(6);
      });
      const exits = () => log().match(/exited with code \[\d+\]/g);
      expect(exits(), log()).toEqual(Array(3).fill("exited with code [0]"));
    } finally {
      await pm2("kill");
    }
  }, 300_000);

  it("are reloaded by a primary of node:cluster under writes, without a lost write", async () => {
    const { cwd, port } = await project("with-primary");
    // The workers exit when the primary does.
    const primary = new LabProcess([process.execPath, "primary.mjs"], { cwd, env, mergeErrors: true });
    children.push(primary);
    await expectNothingLost(port, async () => {
      primary.signal("SIGHUP");
      await waitFor(() => expect(primary.log.text).toContain("reloaded"));
    });
    await primary.kill("SIGTERM");
  }, 300_000);
});
