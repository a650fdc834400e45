import { execFile } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { LabProcess } from "@corosync/lab-process";
import { afterAll, describe, expect, it } from "vitest";
import { addLibraries } from "../src/npm-libraries.ts";
import { writeManifest } from "../src/package-closure.ts";
import { output } from "./installation-checks.ts";

const ROOT = join(import.meta.dirname, "../../..");
const parent = mkdtempSync(join(tmpdir(), "create-service-"));
afterAll(() => rmSync(parent, { recursive: true }));

const run = promisify(execFile);
const create = (folder: string, env = {}) =>
  run(process.execPath, [join(ROOT, "tools/distribution/dist/create-service-main.js"), folder], {
    env: { ...process.env, INIT_CWD: parent, ...env },
  });

const WORKER = `import { CsError } from "corosync/client";
import { openCluster } from "corosync/embedded";
import { service } from "my-pool";
const cluster = await openCluster({ services: [service] });
const pool = cluster.service(service);
console.log(await pool.assign("a"), await pool.assign("").catch((error) => error instanceof CsError));
// @ts-expect-error The argument is a string.
void (() => pool.assign(7));
await cluster.close();`;

/** Adds a packed service to a project that has the libraries only in the package `corosync`, and calls it from there. */
async function callBesideCorosync(tarball: string): Promise<string> {
  const app = join(parent, "app");
  const inApp = (program: string, ...args: string[]) => output(app, process.env, program, ...args);
  mkdirSync(app);
  writeManifest(app, { type: "module" });
  await inApp("npm", "add", "--no-audit", "--prefer-offline", "--prefix", app, tarball);
  const folder = join(app, "node_modules/corosync");
  mkdirSync(join(folder, "bin"), { recursive: true });
  writeManifest(folder, { name: "corosync", type: "module" });
  await addLibraries(ROOT, { folder, version: "", programs: new Map(), packages: [] });
  writeFileSync(join(app, "worker.ts"), WORKER);
  const options = "--module nodenext --target es2025 --strict --skipLibCheck --types node --typeRoots".split(
    " ",
  );
  await inApp(
    join(ROOT, "node_modules/.bin/tsc"),
    ...options,
    join(ROOT, "node_modules/@types"),
    "worker.ts",
  );
  return await inApp(process.execPath, "worker.js");
}

describe("npm run create-service", () => {
  it("makes a project outside the checkout, which passes its test and runs as one file on three daemons", {
    timeout: 300_000,
  }, async () => {
    expect((await create("my-pool")).stdout).toContain(
      "npm start -- --service my-pool --run my-pool/dist/main.js",
    );
    const project = join(parent, "my-pool");
    expect(readFileSync(join(project, "src/service.ts"), "utf8")).toContain('name: "my-pool"');
    expect((await run("npm", ["test", "--prefix", project])).stdout).toMatch(/ pass 1\n/);

    await run("npm", ["pack", "--ignore-scripts"], { cwd: project });
    expect(await callBesideCorosync(join(project, "my-pool-1.0.0.tgz"))).toBe("192.0.2.1 true\n");

    // Outside the project, the file cannot import any package.
    const bundle = join(parent, "my-pool.mjs");
    copyFileSync(join(project, "dist/my-pool.mjs"), bundle);
    expect(statSync(bundle).size).toBeLessThan(1_000_000);

    // The bundle has its own copy of the error classes.
    const exhaustPool = `import { CsError, ServiceError } from "@corosync/client";
      import { openCluster } from "@corosync/embedded";
      import { service } from "${bundle}";
      const cluster = await openCluster({ services: ["${bundle}"] });
      const { assign } = cluster.service(service);
      const error = await Promise.all(Array.from({ length: 101 }, (_, n) => assign("host" + n))).catch((e) => e);
      console.log(await assign("").catch((e) => e instanceof CsError), error instanceof ServiceError, error.cause);
      await cluster.close();`;
    const { stdout } = await run(process.execPath, ["--input-type=module", "-e", exhaustPool], {
      cwd: project,
    });
    const source = readFileSync(join(project, "src/service.ts"), "utf8").split("\n");
    expect(stdout).toMatch(/^true true Error: All addresses are in use/);
    expect(stdout).toContain(`src/service.ts:${source.findIndex((line) => line.includes("throw")) + 1}:`);

    const start = [process.execPath, join(ROOT, "apps/local-cluster/dist/main.js")];
    await using cluster = new LabProcess([
      ...start,
      "--service",
      bundle,
      "--run",
      join(project, "dist/main.js"),
    ]);
    const addresses = () => {
      const found = [...cluster.log.text.matchAll(/my address is (\S+)/g)].map(([, address]) => address);
      return found.length === 3 ? found.sort() : undefined;
    };
    const assigned = await cluster.log.until(addresses, "three addresses");
    expect(assigned).toEqual(["192.0.2.1", "192.0.2.2", "192.0.2.3"]);
    await cluster.kill("SIGTERM");
  });

  it("refuses an invalid name and a folder that exists", async () => {
    await expect(create("My Pool")).rejects.toThrow('"My Pool" is not a valid name for a service');
    await expect(create(join(ROOT, "docs"))).rejects.toThrow("exists already");
  });

  it("leaves nothing behind when npm fails", async () => {
    await expect(create("broken", { PATH: parent })).rejects.toThrow("npm");
    expect(existsSync(join(parent, "broken"))).toBe(false);
  });
});
