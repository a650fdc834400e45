// Installs the last commit of this checkout from a git URL. npm-package.long.test.ts has the same checks for the tarball.
import { mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { readManifest } from "../src/package-closure.ts";
import { buildDistribution, root } from "./build-distribution.ts";
import {
  BARE_ENVIRONMENT,
  checkInstallation,
  expectStatusPage,
  installInProject,
  output,
} from "./installation-checks.ts";
import { startDaemon } from "./start-daemon.ts";

const TIMEOUT_MS = 900_000;
const FROM_GIT = ["--allow-git=root", `git+${pathToFileURL(root)}`];

let folder: string;
/** The files of the tarball. */
let unpacked: string;

beforeAll(async () => {
  const built = await buildDistribution(false);
  folder = built.folder;
  await output(folder, process.env, "tar", "-xzf", built.tarball!);
  unpacked = join(folder, "package");
}, TIMEOUT_MS);

afterAll(() => rmSync(folder, { recursive: true, force: true }), TIMEOUT_MS);

const filesOf = (top: string) => readdirSync(top, { recursive: true, encoding: "utf8" }).sort();

/** Checks that the daemon's bundle finds koffi, and that a replicated map works. */
async function expectNativePackages(installed: string): Promise<void> {
  const program = `import "koffi";
    import { openCluster } from "corosync/embedded";
    import { replicatedMap } from "corosync/replica";
    await using cluster = await openCluster();
    const map = await replicatedMap(cluster, "orders");
    await map.set("42", "paid");
    console.log(await map.read("42"));`;
  const args = ["--input-type=module", "--eval", program];
  expect(await output(join(installed, "programs"), BARE_ENVIRONMENT, process.execPath, ...args)).toBe(
    "paid\n",
  );
}

describe("a project that installs a git URL", { timeout: 60_000 }, () => {
  const project = () => join(folder, "project");
  beforeAll(() => installInProject(project(), ...FROM_GIT), TIMEOUT_MS);

  checkInstallation(project);

  it("gets the files, the exports and the commands of the tarball", () => {
    const installed = join(project(), "node_modules/corosync");
    expect(filesOf(installed), "are all changes committed?").toEqual(filesOf(unpacked));
    expect(readManifest(installed)).toEqual(readManifest(unpacked));
    expect(readdirSync(join(project(), "node_modules/.bin"))).toEqual(
      expect.arrayContaining(Object.keys(readManifest(unpacked).bin!)),
    );
  });

  it("gets the status page", () => expectStatusPage(join(project(), "node_modules/.bin/corosync-exporter")));

  it("gets koffi, and opens a map", () => expectNativePackages(join(project(), "node_modules/corosync")));
});

it("a global installation from a git URL is complete, and runs the daemon", {
  timeout: TIMEOUT_MS,
}, async () => {
  const prefix = join(folder, "prefix");
  mkdirSync(prefix);
  // npm suggests --allow-scripts, which its commands in the clone must not inherit.
  const options = ["--global", "--prefix", prefix, "--no-audit", "--allow-scripts=corosync"];
  await output(folder, process.env, "npm", "install", ...options, ...FROM_GIT);
  const installed = join(prefix, "lib/node_modules/corosync");
  expect(readManifest(installed)).toEqual(readManifest(unpacked));
  await expectNativePackages(installed);
  expect(readdirSync(join(prefix, "bin")).sort()).toEqual(Object.keys(readManifest(unpacked).bin!).sort());
  await using daemon = await startDaemon(join(prefix, "bin/corosync"), prefix, BARE_ENVIRONMENT);
  expect(await daemon.kill("SIGTERM")).toEqual({ code: 0, signal: null });
});
