import { spawnSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { DaemonProcess, runDaemon, Sandbox, twoNodes } from "./daemon-process.ts";

let sandbox: Sandbox;
const sandboxes: Sandbox[] = [];
const daemons: DaemonProcess[] = [];
beforeEach(() => {
  sandbox = new Sandbox();
  sandboxes.push(sandbox);
});
afterEach(async () => {
  for (const daemon of daemons.splice(0)) {
    await daemon.kill("SIGKILL");
  }
  for (const one of sandboxes.splice(0)) one.remove();
});

/** Runs a daemon that fails to start, and returns its exit code and stderr. */
async function startFails(args = sandbox.args): Promise<readonly [number | null, string]> {
  const { code, stderr } = await runDaemon(["-f", ...args]);
  return [code, stderr];
}

/** Sets up a fake `logger` that writes to a file. @returns the environment that makes the daemon use it */
function syslogInto(folder: string) {
  const path = join(folder, "syslog");
  const programs = join(folder, "bin");
  mkdirSync(programs);
  writeFileSync(join(programs, "logger"), `#!/bin/sh\necho "$@" >> ${path}\ncat >> ${path}\n`, {
    mode: 0o755,
  });
  // Not every machine has a syslog daemon.
  const present = `import fs from "node:fs"; import { syncBuiltinESMExports } from "node:module";
    const { existsSync } = fs;
    fs.existsSync = (path) => path === "/dev/log" || existsSync(path);
    syncBuiltinESMExports();`;
  const environment = {
    PATH: `${programs}:${process.env["PATH"]}`,
    NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(present)}`,
  };
  return { path, environment };
}

const error = (text: string) => expect.stringContaining(`error   [MAIN  ] ${text}\n`);

describe("a failing start", () => {
  it("names a configuration that is a folder: 8", async () => {
    const text = `Cannot read ${sandbox.path}: Is a directory\n`;
    expect(await startFails(["-c", sandbox.path, "-l", sandbox.pidPath])).toEqual([8, text]);
  });

  it("names a log file that is a folder: 7", async () => {
    sandbox.configure({ logging: `to_logfile: yes\nlogfile: ${sandbox.path}` });
    const text = `parse error in config: Cannot open the log file ${sandbox.path}: Is a directory (21).\n`;
    expect(await startFails()).toEqual([7, text]);
  });

  it("logs its error to syslog before logging is set up, except with -t", async () => {
    writeFileSync(sandbox.configPath, "totem {\nnonsense\n");
    const log = syslogInto(sandbox.path);
    const text = `parser error: ${sandbox.configPath}:2: The line needs a colon or a brace\n`;
    const tested = await runDaemon(["-t", ...sandbox.args], log.environment);
    expect([tested.code, tested.stderr]).toEqual([8, text]);
    expect(existsSync(log.path)).toBe(false);
    for (const args of [["-f", ...sandbox.args], sandbox.args]) {
      const { code, stderr } = await runDaemon(args, log.environment);
      expect([code, stderr]).toEqual([8, text]);
      expect(readFileSync(log.path, "utf8")).toMatch(
        /^--prio-prefix --socket-errors=on --tag corosync\[\d+\]\n<27>parser /,
      );
      expect(readFileSync(log.path, "utf8").endsWith(`<27>${text}`)).toBe(true);
      rmSync(log.path);
    }
  });

  it("logs to syslog that a log file cannot be opened", async () => {
    sandbox.configure({ logging: `to_logfile: yes\nlogfile: ${sandbox.path}` });
    const log = syslogInto(sandbox.path);
    const { code, stderr } = await runDaemon(["-f", ...sandbox.args], log.environment);
    expect(code).toBe(7);
    expect(readFileSync(log.path, "utf8")).toContain(`\n<27>${stderr}`);
  });

  it("names a key that is missing or a folder: 8", async () => {
    for (const [path, verb, reason] of [
      [join(sandbox.path, "none"), "open", "No such file or directory"],
      [sandbox.path, "read", "Is a directory"],
    ]) {
      sandbox.configure({ totem: `transport: udpu\nsecauth: on\nkeyfile: ${path}` });
      const [code, stderr] = await startFails();
      expect([code, stderr]).toEqual([
        8,
        expect.stringContaining(`Cannot ${verb} the key file ${path}: ${reason}`),
      ]);
    }
  });

  it("names a pid file that is a folder or in a missing folder: 17", async () => {
    for (const [path, reason] of [
      [sandbox.path, "Is a directory"],
      [join(sandbox.path, "none", "pid"), "No such file or directory"],
    ] as const) {
      expect(await startFails(["-c", sandbox.configPath, "-l", path])).toEqual([
        17,
        error(`Cannot create the pid file ${path}: ${reason}`),
      ]);
    }
  });

  it("names the missing socket folder: 20", async () => {
    const none = join(sandbox.path, "none");
    sandbox.configure({
      system: `state_dir: ${sandbox.stateDirectory}\nipc_socket_dir: ${none}\nsched_rr: no`,
    });
    expect(await startFails()).toEqual([
      20,
      error(`Can't listen for clients at ${none}/cmap: No such file or directory`),
    ]);
  });

  it("names the ring id that is a folder: 21", async () => {
    mkdirSync(join(sandbox.stateDirectory, "ringid_1"));
    const [code, stderr] = await startFails();
    expect([code, stderr]).toEqual([21, expect.stringContaining(`${sandbox.stateDirectory}/ringid_1`)]);
    expect(stderr).toMatch(/exiting with status 21 at \S+:\d+\.\n$/);
  });

  it("names the address that is in use: 1", async () => {
    const holder = createSocket("udp4");
    await new Promise<void>((resolve) => holder.bind(5405, sandbox.address, resolve));
    try {
      const [code, stderr] = await startFails();
      expect(code).toBe(1);
      expect(stderr).toContain(
        "error   [TOTEM ] Cannot open the ring's sockets: Address already in use (98)\n",
      );
      expect(stderr).toContain(
        `error   [MAIN  ] Can't use ${sandbox.address} port 5405 for the ring's sockets\n`,
      );
    } finally {
      await new Promise<void>((resolve) => holder.close(resolve));
    }
  });

  it("in the background: the command exits with the code and prints the message", async () => {
    mkdirSync(join(sandbox.stateDirectory, "ringid_1"));
    const { code, stderr } = await runDaemon(sandbox.args);
    expect([code, stderr]).toEqual([21, expect.stringContaining("exiting with status 21 at ")]);
  });
});

describe("a running daemon", () => {
  it("ends with 21 and the reason when it can no longer store a ring id", async () => {
    const pair = twoNodes(() => "transport: udpu\ntoken: 1000", "to_logfile: no");
    sandboxes.push(...pair);
    const [first, second] = pair.map(({ args }) => new DaemonProcess(["-f", ...args])) as [
      DaemonProcess,
      DaemonProcess,
    ];
    daemons.push(first, second);
    await first.logged("Members joined: 2");
    await second.logged("Members joined: 1");
    // A file size limit simulates a full disk, and needs no privileges.
    expect(spawnSync("prlimit", ["--pid", String(first.pid), "--fsize=0:unlimited"]).status).toBe(0);
    second.signal("SIGTERM");
    const { code, stderr } = await first.outcome;
    expect(code).toBe(21);
    expect(stderr).toMatch(/Cannot save the ring id [0-9a-f]+: .*file too large/i);
    expect(stderr).toMatch(/exiting with status 21 at \S+:\d+\.\n$/);
  });
});
