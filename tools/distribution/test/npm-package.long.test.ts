import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { packLibraries } from "../src/index.ts";
import { buildDistribution, root } from "./build-distribution.ts";

let folder: string;
let prefix: string;

/** Runs an installed program; a nonzero exit throws. */
function run(program: string, ...words: string[]): string {
  return execFileSync(join(prefix, "bin", program), words, {
    cwd: "/",
    encoding: "utf8",
    env: environment(),
  });
}

/** An environment without npm's or the workspace's variables: just a PATH to Node and the system's programs. */
function environment(): NodeJS.ProcessEnv {
  return {
    PATH: `${process.execPath.slice(0, process.execPath.lastIndexOf("/"))}:/usr/bin:/bin:/usr/sbin:/sbin`,
  };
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
  execFileSync("npm", ["install", "--global", ...offline(), "--prefix", prefix, built.tarball], {
    cwd: folder,
  });
}, 120_000);

afterAll(() => rmSync(folder, { recursive: true, force: true }));

describe("the npm tarball, installed offline into a bare prefix", () => {
  it("brings every program and its manual page", () => {
    const programs = readdirSync(join(prefix, "bin")).sort();
    expect(programs).toEqual(
      expect.arrayContaining([
        "corosync",
        "corosync-blackbox",
        "corosync-cfgtool",
        "corosync-cmapctl",
        "corosync-cpgtool",
        "corosync-keygen",
        "corosync-quorumtool",
        "corosync-sam",
      ]),
    );
    for (const program of programs)
      expect(existsSync(join(prefix, "share/man/man8", `${program}.8`))).toBe(true);
  });

  it("leaves koffi to npm, which has it for this processor", () => {
    const manifest = readFileSync(join(prefix, "lib/node_modules/corosync/package.json"), "utf8");
    expect(JSON.parse(manifest).optionalDependencies).toHaveProperty("koffi");
  });

  it("tells its version and makes a key", () => {
    expect(run("corosync", "-v")).toMatch(
      /^Corosync Cluster Engine, version '3\.1\.7' \(TypeScript \d+\.\d+\.\d+\)\n/,
    );
    const key = join(folder, "authkey");
    run("corosync-keygen", "-k", key);
    expect(statSync(key).size).toBe(256);
    expect(statSync(key).mode & 0o777).toBe(0o400);
  });

  it("serves the page of a cluster", async () => {
    const words = ["--ui", "--listen", "127.0.0.1:0"];
    const exporter = spawn(join(prefix, "bin", "corosync-exporter"), words, { env: environment() });
    try {
      let address: string | undefined;
      for await (const line of createInterface({ input: exporter.stderr })) {
        address = /^The page is at (.*)/.exec(line)?.[1];
        if (address !== undefined) break;
      }
      expect(await (await fetch(new URL("page.js", address))).text()).toContain("quorate");
    } finally {
      exporter.kill();
    }
  });

  it("accepts the example configuration that it brings", () => {
    const example = join(prefix, "lib/node_modules/corosync/deployment/corosync.conf");
    const own = join(folder, "example.conf");
    const text = readFileSync(example, "utf8").replaceAll("/var/log/corosync", folder);
    writeFileSync(own, `${text}system {\n\tstate_dir: ${folder}\n}\n`);
    expect(() => run("corosync", "-t", "-c", own)).not.toThrow();
  });
});

describe("a daemon of the npm tarball", () => {
  let daemon: ChildProcess;

  beforeAll(async () => {
    daemon = await startDaemon();
  }, 60_000);

  afterAll(() => daemon?.kill("SIGKILL"));

  it("gives locks to a program in an empty project, where the libraries install offline", {
    timeout: 120_000,
  }, () => {
    const project = join(folder, "project");
    mkdirSync(project);
    writeFileSync(join(project, "package.json"), '{ "type": "module" }');
    const libraries = packLibraries(root, ["@corosync/client", "@corosync/lock", "@corosync/totem"], folder);
    execFileSync("npm", ["install", ...offline(), ...libraries], { cwd: project });
    cpSync(new URL("installed-program.ts", import.meta.url), join(project, "program.ts"));
    const compiler = ["--module", "nodenext", "--target", "es2022", "--strict", "--types", "node"];
    const types = ["--typeRoots", join(root, "node_modules/@types")];
    const tsc = join(root, "node_modules/typescript/bin/tsc");
    execFileSync(process.execPath, [tsc, ...compiler, ...types, "program.ts"], { cwd: project });
    const output = execFileSync(process.execPath, ["program.js"], {
      cwd: project,
      encoding: "utf8",
      env: { ...environment(), COROSYNC_SOCKET_DIR: folder },
    });
    expect(JSON.parse(output)).toEqual({
      lock: "billing",
      hasToken: true,
      code: "CS_ERR_TIMEOUT",
      ring: [7],
    });
  });

  it("ends at a signal", async () => {
    const ended = once(daemon, "exit");
    daemon.kill("SIGTERM");
    expect(await ended).toEqual([0, null]);
  });
});

/** Starts a daemon that loads a service named only in its configuration, and waits for its ring to form. */
async function startDaemon(): Promise<ChildProcess> {
  const configuration = join(folder, "corosync.conf");
  writeFileSync(
    configuration,
    `totem {\n version: 2\n cluster_name: installed\n transport: udpu\n interface {\n  mcastport: 45405\n }\n}
nodelist {\n node {\n  nodeid: 1\n  ring0_addr: 127.0.0.1\n }\n}
logging {\n to_stderr: yes\n to_syslog: no\n}
service {\n name: @corosync/lock\n}
system {\n state_dir: ${folder}\n ipc_socket_dir: ${folder}\n}\n`,
  );
  const daemon = spawn(
    join(prefix, "bin/corosync"),
    ["-f", "-c", configuration, "-l", join(folder, "corosync.pid")],
    { cwd: "/", env: environment(), stdio: ["ignore", "ignore", "pipe"] },
  );
  let log = "";
  await new Promise<void>((resolve, reject) => {
    daemon.once("exit", (code) => reject(new Error(`exited with ${code}:\n${log}`)));
    daemon.stderr.setEncoding("utf8").on("data", (text: string) => {
      log += text;
      if (log.includes("Completed service synchronization, ready to provide service.")) resolve();
    });
  });
  return daemon;
}
