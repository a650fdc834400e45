import { execFile } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { LabProcess } from "@corosync/lab-process";
import { afterAll, beforeAll, expect, it } from "vitest";
import { root } from "./build-distribution.ts";
import { examplesOf } from "./code-blocks.ts";

const TIMEOUT_MS = 600_000;
const guide = readFileSync(join(root, "docs/programmers/writing-a-service.md"), "utf8");
const sourceOf = (name: string) => examplesOf(guide).find(({ file }) => file === name)!.source;
const folder = mkdtempSync(join(tmpdir(), "package-managers-"));
const jobs = join(folder, "jobs");
const env = { ...process.env, PATH: `${folder}/tool/node_modules/.bin:${process.env["PATH"]}` };
const run = (cwd: string, program: string, ...args: string[]) =>
  promisify(execFile)(program, args, { cwd, env });

beforeAll(async () => {
  await run(folder, "npm", "install", "--prefix", join(folder, "tool"), "pnpm@12.31.0");
  await run(root, "node", "tools/distribution/dist/create-service-main.js", jobs);
  writeFileSync(join(jobs, "src/service.ts"), sourceOf("jobs.ts"));
  for (const file of ["main.ts", "service.test.ts"]) rmSync(join(jobs, "src", file));
  await run(jobs, "npm", "pack");
}, TIMEOUT_MS);
afterAll(() => rmSync(folder, { recursive: true }), TIMEOUT_MS);

it.each([
  ["npm", "../jobs/jobs-1.0.0.tgz"],
  ["pnpm", "../jobs/jobs-1.0.0.tgz"],
  ["pnpm", "file:../jobs"],
])(
  "the guide's client is typed, and calls the service, after %s add %s",
  { timeout: TIMEOUT_MS },
  async (manager, source) => {
    const worker = mkdtempSync(join(folder, "worker-"));
    writeFileSync(join(worker, "package.json"), '{ "name": "worker", "type": "module" }');
    if (manager === "pnpm") writeFileSync(join(worker, "pnpm-workspace.yaml"), `storeDir: ${folder}/store\n`);
    await run(root, "node", "tools/distribution/dist/install-into-main.js", worker, "@corosync/client");
    await run(worker, manager, "add", source);
    await run(worker, manager, "add", "--save-dev", "typescript", "@types/node");
    const wrongCall = "// @ts-expect-error\nvoid (() => jobs.add(7));\n";
    writeFileSync(join(worker, "worker.ts"), sourceOf("worker.ts") + wrongCall);
    await run(worker, "sh", "-c", /^npx tsc .*/m.exec(guide)![0]);

    const start = [process.execPath, join(root, "apps/local-cluster/dist/main.js")];
    await using cluster = new LabProcess([...start, "--service", jobs, "--run", join(worker, "worker.js")]);
    expect(await cluster.waitForLog(/report \d+/)).toContain("is queued");
    await cluster.kill("SIGTERM");
  },
);

it("install-into leaves a pnpm workspace that installs again and runs", { timeout: 300_000 }, async () => {
  const workspace = join(folder, "workspace");
  const app = join(workspace, "app");
  mkdirSync(app, { recursive: true });
  writeFileSync(join(app, "package.json"), '{ "name": "app" }');
  writeFileSync(join(workspace, "pnpm-workspace.yaml"), `packages: [app]\nstoreDir: ${folder}/store\n`);
  await run(
    app,
    "node",
    join(root, "tools/distribution/dist/install-into-main.js"),
    app,
    "@corosync/embedded",
  );
  expect(existsSync(join(app, "package-lock.json"))).toBe(false);
  for (const each of [workspace, app]) rmSync(join(each, "node_modules"), { recursive: true });
  await run(app, "pnpm", "install", "--frozen-lockfile");
  const program = `import { openCluster } from "@corosync/embedded";
    await (await openCluster({})).close();
    console.log("closed");`;
  expect((await run(app, "node", "--input-type=module", "-e", program)).stdout).toBe("closed\n");
});
