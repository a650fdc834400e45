// What must work in a project that has installed the package `corosync`, from the tarball or from a git URL.
import { execFile } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { LabProcess } from "@corosync/lab-process";
import { afterAll, beforeAll, expect, it } from "vitest";
import { readManifest } from "../src/package-closure.ts";
import { root } from "./build-distribution.ts";
import { examplesOf, promisedOutput } from "./code-blocks.ts";
import { freePeers } from "./deployment/free-ports.ts";
import { startDaemon } from "./start-daemon.ts";

/** An environment without npm's or the workspace's variables: just a PATH to Node and the system's programs. */
export const BARE_ENVIRONMENT = { PATH: `${dirname(process.execPath)}:/usr/bin:/bin:/usr/sbin:/sbin` };

const SERVICE = `import { defineService } from "corosync/service";
export const service = defineService({
  name: "sum",
  id: 20,
  initial: () => ({ sum: 0 }),
  commands: { add: (state, term: number) => (state.sum += term) },
  merge: (parts) => parts[0]!.state,
});`;
const CALLER = `import { connect } from "corosync/client";
import { service } from "./sum.js";
await using cluster = await connect();
const sum = cluster.service(service);
await sum.add(2);
console.log(await sum.add(3));
// @ts-expect-error The installed types must refuse an argument of the wrong type.
void (() => sum.add("text"));`;

/** Runs a program to its end. @returns its output @throws with its output */
export async function output(cwd: string, env: NodeJS.ProcessEnv, program: string, ...args: string[]) {
  const { stdout } = await promisify(execFile)(program, args, { cwd, env }).catch((error) =>
    Promise.reject(new Error(`${error.message}\n${error.stdout}`)),
  );
  return stdout;
}

/** Makes an empty project, and runs `npm install` there with these arguments. */
export async function installInProject(project: string, ...args: string[]): Promise<void> {
  mkdirSync(project);
  writeFileSync(join(project, "package.json"), '{ "type": "module" }');
  await output(project, process.env, "npm", "install", "--no-audit", "--prefix", project, ...args);
}

/** Checks that the exporter serves the status page. */
export async function expectStatusPage(exporterProgram: string): Promise<void> {
  const command = [exporterProgram, "--ui", "--listen", "127.0.0.1:0"];
  await using exporter = new LabProcess(command, { env: BARE_ENVIRONMENT });
  const address = (await exporter.errors.waitFor(/^The page is at /)).slice("The page is at ".length);
  expect(await (await fetch(new URL("page.js", address))).text()).toContain("quorate");
}

function readmeExample(call: string): string {
  const examples = examplesOf(readFileSync(join(root, "README.md"), "utf8"));
  return examples.find(({ program }) => program?.includes(`${call}(`))!.program!;
}

/**
 * Adds the tests to the current suite.
 * @param project returns the project's folder, once the suite has started
 * @param compilerOptions further options for the project's TypeScript files
 */
export function checkInstallation(project: () => string, compilerOptions: readonly string[] = []): void {
  const run = (program: string, ...args: string[]) =>
    output(project(), { ...BARE_ENVIRONMENT, COROSYNC_SOCKET_DIR: project() }, program, ...args);
  const npx = (...args: string[]) => run("npx", "--offline", "--no", "--", ...args);
  const examples = { ring: readmeExample("createRing"), votes: readmeExample("defineService") };
  let daemon: LabProcess;

  beforeAll(async () => {
    const [peer] = await freePeers(1);
    const sources = {
      "ring.js": examples.ring.replace("5405", peer!.split(":")[1]!),
      "votes.ts": examples.votes,
      "locks.ts": readFileSync(new URL("installed-program.ts", import.meta.url), "utf8"),
      "sum.ts": SERVICE,
      "caller.ts": CALLER,
    };
    for (const [file, source] of Object.entries(sources))
      writeFileSync(join(project(), file), source.replaceAll('from "@corosync/', 'from "corosync/'));
    const options = "--module nodenext --target es2025 --strict --declaration --types node".split(" ");
    const types = ["--typeRoots", join(root, "node_modules/@types")];
    const typed = Object.keys(sources).filter((file) => file.endsWith(".ts"));
    await run(join(root, "node_modules/.bin/tsc"), ...options, ...compilerOptions, ...types, ...typed);
    const program = join(project(), "node_modules/.bin/corosync");
    daemon = await startDaemon(program, project(), BARE_ENVIRONMENT, [join(project(), "sum.js")]);
  }, 120_000);

  afterAll(() => daemon?.kill("SIGKILL"));

  it("gives npx the daemon", async () => {
    expect(await npx("corosync", "-v")).toMatch(/^Corosync Cluster Engine/);
  });

  it.for(["corosync-map", "corosync-peers"])("has the libraries' command %s", async (command) => {
    expect(await run(`node_modules/.bin/${command}`, "--help")).toContain(`Usage: ${command}`);
  });

  it.for(["ring", "votes"] as const)("runs the README's example %s", async (name) => {
    const lines = (await run(process.execPath, `${name}.js`)).split("\n");
    expect(lines).toContain(promisedOutput(examples[name]).at(-1));
  });

  it("loads the project's service into the daemon", async () => {
    expect(await run(process.execPath, "caller.js")).toBe("5\n");
  });

  it("has the lock service, and one copy of each class of errors", async () => {
    expect(JSON.parse(await run(process.execPath, "locks.js"))).toEqual({
      lock: "billing",
      hasToken: true,
      code: "CS_ERR_TIMEOUT",
      ring: [7],
    });
  });

  it("loads every library", async () => {
    const { exports = {} } = readManifest(join(project(), "node_modules/corosync"));
    const libraries = Object.keys(exports).filter((entry) => /^\.\/[a-z-]+$/.test(entry));
    expect(libraries).toEqual(expect.arrayContaining(["./cpg", "./replica", "./sam", "./simulator"]));
    const imports = libraries.map((entry) => `import "${join("corosync", entry)}";`).join("");
    await run(process.execPath, "--input-type=module", "--eval", imports);
  });
}
