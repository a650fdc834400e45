import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@corosync/client";
import type { LabProcess } from "@corosync/lab-process";
import { service as lockService } from "@corosync/lock";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { buildDistribution, root } from "./build-distribution.ts";
import {
  BARE_ENVIRONMENT,
  checkInstallation,
  expectStatusPage,
  installInProject,
  output,
} from "./installation-checks.ts";
import { startDaemon } from "./start-daemon.ts";

let folder: string;
let prefix: string;

/** Runs an installed program; a nonzero exit throws. */
function run(program: string, ...args: string[]): string {
  return execFileSync(join(prefix, "bin", program), args, {
    cwd: "/",
    encoding: "utf8",
    env: BARE_ENVIRONMENT,
  });
}

/** Options that keep npm from using the registry or the cache of an earlier installation. */
function offline(): string[] {
  return ["--offline", "--cache", join(folder, "empty-cache")];
}

beforeAll(async () => {
  const built = await buildDistribution(false);
  folder = built.folder;
  prefix = join(folder, "prefix");
  mkdirSync(prefix);
  const args = [...offline(), built.tarball!];
  await Promise.all([
    output(folder, process.env, "npm", "install", "--global", "--prefix", prefix, ...args),
    installInProject(join(folder, "project"), ...args),
  ]);
}, 120_000);

afterAll(() => rmSync(folder, { recursive: true, force: true }));

describe("the npm tarball, installed offline into a bare prefix", () => {
  it("includes every program and its manual page", () => {
    const programs = readdirSync(join(prefix, "bin")).sort();
    expect(programs).toEqual(
      expect.arrayContaining([
        "corosync",
        "corosync-blackbox",
        "corosync-cfgtool",
        "corosync-cluster",
        "corosync-cmapctl",
        "corosync-cpgtool",
        "corosync-keygen",
        "corosync-quorumtool",
        "corosync-sam",
        "corosync-service",
      ]),
    );
    // The commands of the libraries have only --help.
    for (const program of programs.filter((name) => !["corosync-map", "corosync-peers"].includes(name)))
      expect(existsSync(join(prefix, "share/man/man8", `${program}.8`))).toBe(true);
  });

  it("leaves koffi to npm, which has it for this processor", () => {
    const manifest = readFileSync(join(prefix, "lib/node_modules/corosync/package.json"), "utf8");
    expect(JSON.parse(manifest).optionalDependencies).toHaveProperty("koffi");
  });

  it("prints its version and generates a key", () => {
    expect(run("corosync", "-v")).toMatch(
      /^Corosync Cluster Engine, version '3\.1\.7' \(TypeScript \d+\.\d+\.\d+\)\n/,
    );
    const key = join(folder, "authkey");
    run("corosync-keygen", "-k", key);
    expect(statSync(key).size).toBe(256);
    expect(statSync(key).mode & 0o777).toBe(0o400);
  });

  it("starts the daemon with V8's option where env has no options, as in BusyBox", () => {
    const daemon = join(prefix, "bin/corosync");
    const [, program] = /^#!\/usr\/bin\/env (.*)/.exec(readFileSync(daemon, "utf8"))!;
    const printOptions = "--import=data:text/javascript,console.log(process.execArgv.join())";
    const env = { ...BARE_ENVIRONMENT, NODE_OPTIONS: printOptions };
    expect(execFileSync("env", ["--", program!, daemon, "-v"], { env, encoding: "utf8" })).toMatch(
      /^--single-threaded\nCorosync Cluster Engine/,
    );
  });

  it("agrees with the repository's package.json, which npm reads for a git URL", () => {
    const fieldsOf = (folder: string) => {
      const { name, version, engines, bin, man, optionalDependencies } = JSON.parse(
        readFileSync(join(folder, "package.json"), "utf8"),
      );
      return { name, version, engines, bin, man: man.toSorted(), optionalDependencies };
    };
    expect(fieldsOf(root)).toEqual(fieldsOf(join(prefix, "lib/node_modules/corosync")));
  });

  it("serves the page of a cluster", () => expectStatusPage(join(prefix, "bin/corosync-exporter")));

  it("accepts the bundled example configuration", () => {
    const example = join(prefix, "lib/node_modules/corosync/deployment/corosync.conf.example");
    const own = join(folder, "example.conf");
    const text = readFileSync(example, "utf8").replaceAll("/var/log/corosync", folder);
    writeFileSync(own, `${text}system {\n\tstate_dir: ${folder}\n}\n`);
    expect(() => run("corosync", "-t", "-c", own)).not.toThrow();
  });
});

describe("a project that installs the npm tarball offline", () => {
  // The declarations refer to koffi, which npm cannot fetch here.
  checkInstallation(() => join(folder, "project"), ["--skipLibCheck"]);
});

describe("a daemon of the npm tarball", () => {
  let daemon: LabProcess;

  beforeAll(async () => {
    daemon = await startDaemon(join(prefix, "bin/corosync"), folder, BARE_ENVIRONMENT);
  });

  afterAll(() => daemon?.kill("SIGKILL"));

  it("gives locks to a program, from the bundled service", async () => {
    await using cluster = await connect({ socketDirectory: folder });
    const locks = cluster.service(lockService);
    await using lock = await locks.acquire("billing", { waitMs: 30_000 });
    expect(lock.token).toBeGreaterThan(0n);
    await expect(locks.acquire("billing", { waitMs: 10 })).rejects.toMatchObject({ code: "CS_ERR_TIMEOUT" });
  });

  it("exits on a signal", async () => {
    expect(await daemon.kill("SIGTERM")).toEqual({ code: 0, signal: null });
  });
});
