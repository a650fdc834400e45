/**
 * Checks every example of every document and docstring, and two of `examples/`, in a project outside the repository that
 * has the packages as they are published.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { LabProcess } from "@corosync/lab-process";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { withPublished } from "../src/library-package.ts";
import { packFolders } from "../src/npm-package.ts";
import { readManifest } from "../src/package-closure.ts";
import { root } from "./build-distribution.ts";
import { docstringExamplesOf, examplesOf, promisedOutput } from "./code-blocks.ts";
import { freePeers } from "./deployment/free-ports.ts";
import { startDaemon } from "./start-daemon.ts";

function filesOfRepository(pattern: string): string[] {
  const args = ["ls-files", "--cached", "--others", "--exclude-standard", pattern];
  return execFileSync("git", args, { cwd: root, encoding: "utf8" }).trim().split("\n");
}

const documents = [...filesOfRepository("*.md"), ...filesOfRepository("packages/*/src/*.ts")]
  .map((path) => {
    try {
      const text = readFileSync(join(root, path), "utf8");
      return { path, examples: path.endsWith(".md") ? examplesOf(text) : docstringExamplesOf(text) };
    } catch (cause) {
      throw new Error(`cannot read the examples of ${path}`, { cause });
    }
  })
  .filter(({ examples }) => examples.length > 0);

const RING = "examples/ring/ring.mjs";
const SHARED_STATE = filesOfRepository("examples/shared-state/src/*");

let folder: string;
let project: string;
let daemon: LabProcess;
let diagnostics: string[];

/** Unpacks the tarballs of all libraries. Third-party packages are the repository's, one folder further up. */
async function installLibraries(): Promise<void> {
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
  const libraries = filesOfRepository(":(glob)packages/*/package.json").map((path) =>
    join(root, dirname(path)),
  );
  const tarballs = await withPublished(root, libraries, (copies) => packFolders(copies, folder));
  for (const [index, library] of libraries.entries()) {
    const target = join(project, "node_modules", readManifest(library).name);
    mkdirSync(target, { recursive: true });
    execFileSync("tar", ["-xzf", tarballs[index]!, "--strip-components=1", "-C", target]);
  }
}

function write(path: string, text: string): void {
  mkdirSync(dirname(join(project, path)), { recursive: true });
  writeFileSync(join(project, path), text);
}

/** Compiles the examples in `src` to `out`. @returns the compiler's messages; after a syntax error it checks no types */
function compile(): string[] {
  const options = {
    module: "nodenext",
    target: "es2025",
    lib: ["esnext"],
    types: ["node"],
    skipLibCheck: true,
    // The guide's service, which its client project installs as a package.
    paths: { jobs: ["./src/docs/programmers/writing-a-service.md/jobs.ts"] },
  };
  const layout = { rootDir: "src", outDir: "out", allowJs: true, rewriteRelativeImportExtensions: true };
  // JavaScript has no annotations with which to satisfy the strict checks.
  for (const [language, checks] of Object.entries({
    ts: { strict: true },
    js: { strict: false, checkJs: true },
  })) {
    const include = ["", "m", "c"].map((kind) => `src/**/*.${kind}${language}`);
    const compilerOptions = { ...options, ...layout, ...checks };
    write(
      `${language}.json`,
      JSON.stringify({ compilerOptions, include: [...include, "src/**/*.d.ts", "frameworks.d.ts"] }),
    );
  }
  write(
    "frameworks.d.ts",
    // Only frameworks.scenarios.ts installs these.
    `declare module "fastify"; declare module "@fastify/*"; declare module "@nestjs/*";
     declare function test(name: string, body: () => unknown, timeoutMs?: number): void;
     declare function expect(value: unknown): { toEqual(expected: unknown): void };`,
  );
  const args = ["-b", "ts.json", "js.json", "--pretty", "false"];
  const { stdout, stderr } = spawnSync(join(root, "node_modules/.bin/tsc"), args, {
    cwd: project,
    encoding: "utf8",
  });
  return `${stdout}${stderr}`.split(/\n(?! )/).filter((message) => message !== "");
}

const freePorts = async (count: number) => (await freePeers(count)).map((peer) => peer.split(":")[1]!);

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "examples-"));
  project = join(folder, "project");
  write("package.json", '{ "type": "module" }');
  await installLibraries();
  const command = join(root, "apps/corosync", readManifest(join(root, "apps/corosync")).bin!["corosync"]!);
  daemon = await startDaemon(command, folder, process.env);
  // Another program on this machine may be using Corosync's ports.
  const ports = await freePorts(5);
  const onFreePorts = (code: string) => code.replace(/\b540[5-9]\b/g, (port) => ports[Number(port) - 5405]!);
  for (const { path, examples } of documents) {
    for (const { file, source, program } of examples) {
      write(join("src", path, file), onFreePorts(source));
      if (program !== null) write(join("src", path, `run-${file}`), onFreePorts(program));
    }
  }
  for (const path of [RING, ...SHARED_STATE])
    write(join("src", path), readFileSync(join(root, path), "utf8"));
  diagnostics = compile();
}, 120_000);

afterAll(async () => {
  await daemon?.kill();
  rmSync(folder, { recursive: true, force: true });
});

/** Starts a compiled example beside the daemon. */
function start(path: string, args: string[] = [], variables = {}): LabProcess {
  const file = join(project, "out", path);
  const env = { PATH: process.env["PATH"], COROSYNC_SOCKET_DIR: folder, ...variables };
  return new LabProcess([process.execPath, file, ...args], { cwd: dirname(file), env, title: path });
}

it("has no compiler errors outside the documents", () => {
  expect(diagnostics.filter((message) => !/^src\/\S+\.(md|ts)\//.test(message))).toEqual([]);
});

describe.for(documents.map(({ path, examples }) => [path, examples] as const))("%s", ([path, examples]) => {
  it("has examples that compile", () => {
    expect(diagnostics.filter((message) => message.startsWith(`src/${path}/`))).toEqual([]);
  });

  it.for(examples.filter(({ program }) => program !== null))(
    "has a program at line $line that prints what it says, and ends",
    async ({ file, program }) => {
      await using run = start(join(path, `run-${file.replace(/ts$/, "js")}`));
      expect(await run.waitForExit("its start"), run.errors.text + run.log.text).toEqual({
        code: 0,
        signal: null,
      });
      let rest = run.log.text;
      for (const text of promisedOutput(program!)) {
        expect(rest).toContain(text);
        rest = rest.slice(rest.indexOf(text) + text.length);
      }
    },
  );
});

it(`${RING} delivers lines in one order, and reports a crash`, async () => {
  const [PORT] = await freePorts(1);
  await using one = start(RING, ["1"], { PORT });
  await using two = start(RING, ["2"], { PORT });
  const onBoth = (text: string) => Promise.all([one, two].map(({ log }) => log.waitForText(text)));
  await onBoth("members: 1, 2");
  one.write("a\u2028z");
  two.write("b");
  await onBoth("node 1: a\u2028z");
  await onBoth("node 2: b");
  expect(one.log.lines.slice(-2)).toEqual(two.log.lines.slice(-2));

  const from = one.log.lines.length;
  await two.kill();
  await one.waitForLog(/^members: 1$/, { from });
  one.endInput();
  expect(await one.waitForExit("the end of its input")).toEqual({ code: 0, signal: null });
});
