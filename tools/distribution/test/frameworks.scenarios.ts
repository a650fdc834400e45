/** The files of docs/programmers/recipes.md and of the adapters' README, with real frameworks and installed packages. */

import { execFile } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { LabProcess, waitFor } from "@corosync/lab-process";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { installInto } from "../src/install-into.ts";
import { root } from "./build-distribution.ts";
import { freePeers, freeTcpPort } from "./deployment/free-ports.ts";

const RECIPES = readFileSync(join(root, "docs/programmers/recipes.md"), "utf8");
const ADAPTERS = readFileSync(join(root, "packages/adapters/README.md"), "utf8");
const PACKAGES = ["adapters", "embedded", "lock", "replica"].map((name) => `@corosync/${name}`);
const LIMIT_MS = 600_000;

const folder = mkdtempSync(join(tmpdir(), "frameworks-"));
const project = join(folder, "project");
const next = join(project, "node_modules/.bin/next");
const BASE_ENV = { PATH: process.env["PATH"], HOME: folder, NEXT_TELEMETRY_DISABLED: "1", NO_COLOR: "1" };
const children: LabProcess[] = [];

/** @returns the output @throws with the output */
async function run(command: string, env = {}): Promise<string> {
  const running = promisify(execFile)("sh", ["-c", command], { cwd: project, env: { ...BASE_ENV, ...env } });
  const { stdout, stderr } = await running.catch((error) =>
    Promise.reject(new Error(`${error.message}\n${error.stdout}`)),
  );
  return stdout + stderr;
}

/** `next dev` has a child, so each program gets a process group. */
function start(command: readonly string[], env: object): LabProcess {
  const options = { cwd: project, env: { ...BASE_ENV, ...env }, mergeErrors: true, detached: true };
  children.push(new LabProcess(command, options));
  return children.at(-1)!;
}

/** Returns the environment of each instance of a new cluster. */
async function instances(count: number) {
  const peers = await freePeers(count);
  return peers.map((self) => ({
    SELF: self,
    PEERS: peers.join(),
    CLUSTER_SECRET: "s".repeat(32),
    STATE_DIRECTORY: mkdtempSync(join(folder, "state-")),
  }));
}

beforeAll(async () => {
  cpSync(new URL("frameworks", import.meta.url), project, { recursive: true });
  for (const [, file, code] of (RECIPES + ADAPTERS).matchAll(/```js (\S+js)\n(.*?)```/gs)) {
    mkdirSync(dirname(join(project, file!)), { recursive: true });
    writeFileSync(join(project, file!), code!);
  }
  await promisify(execFile)("npm", [
    "ci",
    "--prefix",
    project,
    "--prefer-offline",
    "--ignore-scripts",
    "--no-audit",
  ]);
  await installInto(root, project, PACKAGES);
}, LIMIT_MS);
afterEach(async () => {
  for (const child of children.splice(0).filter(({ running }) => running)) {
    process.kill(-child.pid, "SIGKILL");
    await child.exited;
  }
});
afterAll(() => rmSync(folder, { recursive: true }), LIMIT_MS);

describe("Next.js", { timeout: LIMIT_MS }, () => {
  /** Starts a server. @returns a function that requests a path of it */
  async function serve(command: readonly string[], env: object) {
    const port = await freeTcpPort();
    const server = start(command, { ...env, PORT: `${port}`, HOSTNAME: "127.0.0.1" });
    await server.waitForLog(/Ready in/);
    return async (method: string, path: string, headers = {}) => {
      const response = await fetch(`http://127.0.0.1:${port}${path}`, { method, headers });
      const text = await response.text();
      expect(response.status, server.log.text).toBe(200);
      expect(server.log.text).not.toMatch(/error|warning/i);
      return text;
    };
  }

  it("builds, and shares a map and the cache between `next start` and a standalone server", async () => {
    const config = readFileSync(join(project, "next.config.mjs"), "utf8");
    writeFileSync(
      join(project, "next.config.mjs"),
      config.replace("default {", 'default { output: "standalone",'),
    );
    const envs = await instances(2);
    const output = await run(`${next} build`, envs[0]).finally(() =>
      writeFileSync(join(project, "next.config.mjs"), config),
    );
    expect(output).not.toMatch(/error|warning/i);
    // From here the project's node_modules cannot be found.
    const standalone = join(folder, "standalone");
    cpSync(join(project, ".next/standalone"), standalone, { recursive: true, verbatimSymlinks: true });
    const [one, two] = await Promise.all([
      serve([next, "start", "--hostname", "127.0.0.1"], envs[0]!),
      serve([process.execPath, join(standalone, "server.js")], envs[1]!),
    ]);
    expect([await one("POST", "/visits"), await two("POST", "/visits")]).toEqual([
      '{"visits":1}',
      '{"visits":2}',
    ]);
    expect(JSON.parse(await two("GET", "/ready"))).toMatchObject({ ready: true });

    const { SELF: _self, ...incomplete } = envs[0]!;
    const production = { ...incomplete, PORT: `${await freeTcpPort()}` };
    const refused = start([next, "start", "--hostname", "127.0.0.1"], production);
    await refused.waitForLog(/self: /);

    const idsIn = (text: string) => /rendering (\S+) of ([\w-]+)/.exec(text)!.slice(1);
    let page = idsIn(await one("GET", "/page"));
    expect(idsIn(await two("GET", "/page"))).toEqual(page);
    expect(idsIn(await two("GET", "/page?_rsc", { rsc: "1" }))).toEqual(page);
    for (const path of ["/refresh", "/refresh?path"]) {
      await one("POST", path);
      const before = page;
      // Next.js answers before it has told the handler.
      await waitFor(async () => {
        page = idsIn(await two("GET", "/page"));
        expect(page.filter((id) => before.includes(id))).toEqual([]);
      });
      expect(idsIn(await one("GET", "/page"))).toEqual(page);
    }
  });

  it("keeps its node through the reloads of `next dev`", async () => {
    const request = await serve([next, "dev", "--hostname", "127.0.0.1"], (await instances(1))[0]!);
    const visit = async () => JSON.parse(await request("POST", "/visits"));
    let { visits } = await visit();
    for (const edit of [1, 2]) {
      writeFileSync(join(project, "shared.mjs"), `shared.edit = ${edit};\n`, { flag: "a" });
      const route = join(project, "app/visits/route.js");
      writeFileSync(
        route,
        readFileSync(route, "utf8").replace("json({ visits", "json({ edit: shared.edit, visits"),
      );
      await waitFor(async () => expect(await visit()).toEqual({ edit, visits: ++visits }));
    }
  });
});

describe("the other recipes", { timeout: LIMIT_MS }, () => {
  const play = async (name: string) => JSON.parse(await run(`${process.execPath} recipes.mjs ${name}`));

  it("Jest runs CommonJS and ES modules with the documented command, and exits", async () => {
    const output = await run(/^.* npx jest$/m.exec(RECIPES)![0], (await instances(1))[0]);
    expect(output).toMatch(/Tests: +2 passed, 2 total/);
    expect(output).not.toMatch(/did not exit|failed to exit/);
  });

  it("Fastify continues a session on every instance", async () => {
    expect(await play("fastify")).toEqual(["visit 1", "visit 2", "visit 3"]);
  });

  it("NestJS computes a value once for all instances, and deletes it for all", async () => {
    expect(await play("nest")).toEqual(["computed by one", "computed by one", null]);
  });

  it("a job runs once for each tick, also after an instance was killed", async () => {
    const ticks: number[] = await play("job");
    expect(ticks.length).toBeGreaterThanOrEqual(10);
    expect(ticks).toEqual([...new Set(ticks)]);
  });

  it("a worker process emits to the clients of all instances, and exits", async () => {
    const envs = await instances(2);
    const servers = envs.map((env) => start([process.execPath, "reports-server.mjs"], env));
    await Promise.all(servers.map((server) => server.waitForLog(/^both clients/)));
    await run(`${process.execPath} worker.mjs`, {
      COROSYNC_SOCKET_DIR: join(envs[0]!.STATE_DIRECTORY, "sockets"),
    });
    for (const server of servers) expect(await server.waitForLog(/^\[/)).toBe('["report",{"ready":true}]');
  });
});
