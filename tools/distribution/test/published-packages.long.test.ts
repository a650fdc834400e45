import { execFile } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { LabProcess } from "@corosync/lab-process";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { packageClosure, publishedFolders, readManifest } from "../src/package-closure.ts";
import { root } from "./build-distribution.ts";
import { type LocalRegistry, mirror, startRegistry, TOOLS_FOLDER } from "./local-registry.ts";
import { startDaemon } from "./start-daemon.ts";

const PUBLISHED = publishedFolders(root).map((folder) => readManifest(folder).name.replace("@corosync/", ""));

let folder: string;
let registry: LocalRegistry;
let daemon: LabProcess;
let checker: LabProcess;

/** Runs a program with only the local registry in reach. @returns its output @throws with its output */
async function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  const env = { ...registry.env, COROSYNC_SOCKET_DIR: folder };
  const running = promisify(execFile)(program, args, { cwd, env, maxBuffer: 64 << 20 });
  const { stdout } = await running.catch((error) =>
    Promise.reject(new Error(`${error.message}\n${error.stdout}`)),
  );
  return stdout;
}

function emptyProject(name: string): string {
  const project = join(folder, name);
  mkdirSync(project);
  writeFileSync(join(project, "package.json"), '{ "type": "module" }');
  return project;
}

/** Installs one package into a project that is removed with the test, so that the files of all do not add up. */
async function installAlone(name: string): Promise<string> {
  const project = emptyProject(`alone-${name}`);
  onTestFinished(() => rmSync(project, { recursive: true }));
  await run(project, "npm", "install", `@corosync/${name}`);
  return project;
}

/** The names of the project's @corosync packages, once for each copy. */
function installedIn(project: string): string[] {
  const { packages } = JSON.parse(readFileSync(join(project, "package-lock.json"), "utf8"));
  return Object.keys(packages).flatMap((path) => /@corosync\/([^/]+)$/.exec(path)?.[1] ?? []);
}

/** Compiles a user's program to `program.js`, against the installed types. */
async function compile(project: string, source: string): Promise<void> {
  writeFileSync(join(project, "program.ts"), source);
  const options = ["--module", "nodenext", "--target", "es2025", "--strict", "--types", "node"];
  const types = ["--typeRoots", join(root, "node_modules/@types")];
  await run(project, join(root, "node_modules/.bin/tsc"), ...options, ...types, "program.ts");
}

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "published-"));
  registry = await startRegistry(join(folder, "registry"));
  const names = PUBLISHED.map((name) => `@corosync/${name}`);
  const thirdParty = packageClosure(root, names, true).filter(({ own }) => !own);
  const release = run(
    root,
    process.execPath,
    "tools/distribution/dist/publish-main.js",
    "--registry",
    registry.url,
  );
  for (const dependency of thirdParty) await mirror(registry, dependency);
  await release;
  const host = emptyProject("host");
  await run(host, "npm", "install", "@corosync/daemon", "@corosync/lock");
  daemon = await startDaemon(join(host, "node_modules/.bin/corosync"), folder, registry.env);
  checker = new LabProcess([process.execPath, join(TOOLS_FOLDER, "check-tarballs.mjs")]);
}, 240_000);

afterAll(() => {
  daemon?.signal("SIGKILL");
  checker?.signal("SIGKILL");
  registry?.close();
  rmSync(folder, { recursive: true, force: true });
});

describe("a published package, installed alone into an empty project", { timeout: 120_000 }, () => {
  // These only compute, so running them concurrently would take the processors from the daemons of other files.
  it.for(PUBLISHED)("@corosync/%s is complete, loads, and passes publint and attw", async (name) => {
    const project = await installAlone(name);
    const installed = installedIn(project);
    expect(installed).toEqual([...new Set(installed)]);

    const own = join(project, "node_modules/@corosync", name);
    expect(readFileSync(join(own, "LICENSE"), "utf8")).toBe(readFileSync(join(root, "LICENSE"), "utf8"));
    const files = readdirSync(own, { recursive: true, encoding: "utf8" });
    expect(
      files.filter((file) =>
        /\.test\.|tsbuildinfo|tsconfig|turbo|^test\/|node_modules\/@corosync/.test(file),
      ),
    ).toEqual([]);
    await run(project, process.execPath, "--input-type=module", "-e", `import "@corosync/${name}";`);

    const tarball = `${name}-${readManifest(own).version}.tgz`;
    const published = join(folder, "registry/storage/@corosync", name, tarball);
    expect(await checker.ask(published, /^\[/)).toBe("[]");
  });

  it("@corosync/embedded is bundled, with corosync-service and the licences of what it has copied", async () => {
    const project = await installAlone("embedded");
    expect(await run(project, "node_modules/.bin/corosync-service", "list")).toContain("runs no service");
    const dist = join(project, "node_modules/@corosync/embedded/dist");
    expect(readFileSync(join(dist, "thread-main.js"), "utf8")).not.toMatch(
      /^import .*"(\.|@corosync|valibot)/m,
    );
    expect(readFileSync(join(dist, "COPYRIGHT"), "utf8")).toContain("The package valibot:");
  });

  it("@corosync/client brings neither totem, knet nor crypto", async () => {
    const installed = installedIn(await installAlone("client"));
    expect(installed).toContain("cpg");
    expect(installed.filter((name) => ["totem", "knet", "crypto"].includes(name))).toEqual([]);
  });

  it("@corosync/adapters brings no framework, and an entry needs only its own", async () => {
    const project = await installAlone("adapters");
    const peers = ["express-session", "keyv", "rate-limiter-flexible", "socket.io-adapter"];
    expect(peers.filter((name) => existsSync(join(project, "node_modules", name)))).toEqual([]);
    const load = (entry: string) =>
      run(project, process.execPath, "-e", `require("@corosync/adapters/${entry}")`);
    await load("keyv");
    await expect(load("socket.io")).rejects.toThrow("Cannot find package 'socket.io-adapter'");
  });
});

it("npm run install-into installs from the checkout, with one copy of each package", {
  timeout: 120_000,
}, async () => {
  const project = emptyProject("from-checkout");
  onTestFinished(() => rmSync(project, { recursive: true }));
  const main = join(root, "tools/distribution/dist/install-into-main.js");
  await run(root, process.execPath, main, project, "@corosync/client", "@corosync/lock", "@corosync/totem");
  const installed = installedIn(project);
  expect(installed).toEqual([...new Set(installed)]);
  expect(readFileSync(join(project, "package-lock.json"), "utf8")).not.toContain(`${registry.url}@corosync`);
  await compile(project, readFileSync(new URL("installed-program.ts", import.meta.url), "utf8"));
  expect(JSON.parse(await run(project, process.execPath, "program.js"))).toEqual({
    lock: "billing",
    hasToken: true,
    code: "CS_ERR_TIMEOUT",
    ring: [7],
  });
});
