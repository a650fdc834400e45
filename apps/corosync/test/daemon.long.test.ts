import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { DaemonProcess, READY, runDaemon, Sandbox } from "./daemon-process.ts";

let sandbox: Sandbox;
const daemons: DaemonProcess[] = [];
beforeEach(() => {
  sandbox = new Sandbox();
});
afterEach(async () => {
  for (const daemon of daemons.splice(0)) {
    await daemon.kill("SIGKILL");
  }
  sandbox.remove();
});

function alive(pid: number): boolean {
  return existsSync(`/proc/${pid}`);
}

function start(args: readonly string[], environment?: Record<string, string>): DaemonProcess {
  const daemon = new DaemonProcess(args, environment);
  daemons.push(daemon);
  return daemon;
}

describe("the daemon's command line", () => {
  it("prints the version and features for -v", async () => {
    const { code, stdout, stderr } = await runDaemon(["-v"]);
    expect(stdout).toMatch(/^Corosync Cluster Engine, version '3\.1\.7' \(TypeScript \d+\.\d+\.\d+\)\n\n/);
    expect(stdout).toMatch(/^Available crypto ciphers: .*aes256/m);
    expect([code, stderr]).toEqual([0, ""]);
  });

  it("answers a bad option with the usage and 1", async () => {
    const { code, stdout, stderr } = await runDaemon(["-x"]);
    expect(stderr).toMatch(/^corosync: invalid option -- 'x'\nUsage: corosync /);
    expect([code, stdout]).toEqual([1, ""]);
  });
});

describe("the configuration test, -t", () => {
  it("reports success and exits 0", async () => {
    const { code, stderr } = await runDaemon(["-t", ...sandbox.args]);
    expect([code, stderr]).toEqual([0, "notice  [MAIN  ] Corosync Cluster Engine exiting normally\n"]);
    expect(existsSync(sandbox.pidPath)).toBe(false);
  });

  it("does not load the ring and the services", async () => {
    const { code, stderr } = await runDaemon(["-t", ...sandbox.args], { NODE_DEBUG: "esm" });
    expect(code).toBe(0);
    expect(stderr).toContain("/programs/run-daemon.js");
    expect(stderr).not.toContain("/programs/daemon.js");
  });

  it("warns of a file that is not named with -c", async () => {
    const { code, stderr } = await runDaemon(["-t", "new.conf", ...sandbox.args]);
    expect([code, stderr]).toEqual([0, expect.stringMatching(/"new.conf" is ignored.* with -c\./)]);
  });

  it("names the file that cannot be read: 8", async () => {
    const { code, stderr } = await runDaemon(["-t", "-c", "/nonexistent.conf"]);
    expect([code, stderr]).toEqual([8, "Cannot read /nonexistent.conf: No such file or directory\n"]);
  });

  it("takes the file from COROSYNC_MAIN_CONFIG_FILE, unless -c names another", async () => {
    const environment = { COROSYNC_MAIN_CONFIG_FILE: "/nonexistent.conf" };
    expect((await runDaemon(["-t"], environment)).stderr).toContain("/nonexistent.conf");
    expect((await runDaemon(["-t", ...sandbox.args], environment)).code).toBe(0);
  });

  it("names file and line of a syntax error: 8", async () => {
    sandbox.configure({ more: "totem {\ntoken: many\n}" });
    const { code, stderr } = await runDaemon(["-t", ...sandbox.args]);
    expect(code).toBe(8);
    expect(stderr).toContain(sandbox.configPath);
    expect(stderr).toMatch(/\b\d+\b/);
  });

  it("accepts SCTP links, which fail only at startup, with a clear message: 8", async () => {
    sandbox.configure({ totem: "transport: knet\ninterface {\nlinknumber: 0\nknet_transport: sctp\n}" });
    expect((await runDaemon(["-t", ...sandbox.args])).code).toBe(0);
    const { code, stderr } = await runDaemon(["-f", ...sandbox.args]);
    expect(code).toBe(8);
    expect(stderr).toMatch(/^error {3}\[MAIN {2}\] .*SCTP.*knet_transport: udp/m);
    expect(stderr).toMatch(
      /^error {3}\[MAIN {2}\] Corosync Cluster Engine exiting with status 8 at \S+:\d+\.$/m,
    );
  });

  it("refuses a wrong log setting: 7", async () => {
    sandbox.configure({ logging: "debug: loud" });
    const { code, stderr } = await runDaemon(["-t", ...sandbox.args]);
    expect([code, stderr]).toEqual([
      7,
      'parse error in config: debug must be on, off or trace, but is "loud".\n',
    ]);
  });

  it("refuses a log file that cannot be opened: 7", async () => {
    sandbox.configure({ logging: "to_logfile: yes\nlogfile: /nonexistent/a.log" });
    const { code, stderr } = await runDaemon(["-t", ...sandbox.args]);
    expect(code).toBe(7);
    expect(stderr).toBe(
      "parse error in config: Cannot open the log file /nonexistent/a.log: No such file or directory (2).\n",
    );
  });

  it("refuses an invalid state directory: 16", async () => {
    sandbox.configure({ system: "state_dir: /etc/hostname" });
    const { code, stderr } = await runDaemon(["-t", ...sandbox.args]);
    expect(code).toBe(16);
    expect(stderr).toMatch(
      /^error {3}\[MAIN {2}\] Cannot use the state directory \/etc\/hostname: Not a directory$/m,
    );
  });
});

describe("the running daemon", () => {
  it("forms a ring of one, keeps pid file and log, and leaves cleanly at SIGTERM", async () => {
    const daemon = start(["-f", ...sandbox.args]);
    await daemon.logged(READY);
    expect(readFileSync(sandbox.pidPath, "latin1")).toBe(`${daemon.pid}\n`);
    expect(readFileSync(`/proc/${daemon.pid}/comm`, "latin1")).toBe("corosync\n");
    daemon.signal("SIGTERM");
    const { code, stderr } = await daemon.outcome;
    expect(code).toBe(0);
    const lines = stderr.trimEnd().split("\n");
    expect(lines[0]).toMatch(/^notice {2}\[MAIN {2}\] Corosync Cluster Engine 3\.1\.7 \(.*\) starting up$/);
    expect(stderr).toMatch(/Running on Node\.js \d+\.\S+ with OpenSSL \d+\./);
    expect(lines.at(-1)).toBe("notice  [MAIN  ] Corosync Cluster Engine exiting normally");
    expect(stderr).toContain("notice  [MAIN  ] Stopping because of a signal\n");
    expect(stderr).not.toMatch(/^(error|crit|alert|emerg)/m);
    expect(existsSync(sandbox.pidPath)).toBe(false);
    const file = readFileSync(sandbox.logPath, "utf8").trimEnd().split("\n");
    expect(file.map((line) => line.replace(/^\[\d+\] \S+ corosync/, ""))).toEqual(lines);
  });

  it.each(["SIGINT", "SIGQUIT"] as const)("leaves cleanly at %s", async (signal) => {
    const daemon = start(["-f", ...sandbox.args]);
    await daemon.logged(READY);
    daemon.signal(signal);
    expect((await daemon.outcome).code).toBe(0);
    expect(existsSync(sandbox.pidPath)).toBe(false);
  });

  it("refuses a second instance with the same pid file: 18", async () => {
    const daemon = start(["-f", ...sandbox.args]);
    await daemon.logged(READY);
    const { code, stderr } = await runDaemon(["-f", ...sandbox.args]);
    expect(code).toBe(18);
    expect(stderr).toMatch(/^error {3}\[MAIN {2}\] A Corosync daemon is already running on this host\./m);
    expect(readFileSync(sandbox.pidPath, "latin1")).toBe(`${daemon.pid}\n`);
  });

  it("refuses a second instance with the same service names, whatever its pid file: 18", async () => {
    const daemon = start(["-f", ...sandbox.args]);
    await daemon.logged(READY);
    const other = new Sandbox();
    try {
      other.configure({ system: `state_dir: ${other.stateDirectory}\nipc_socket_dir: ${sandbox.path}` });
      const { code, stderr } = await runDaemon(["-f", ...other.args]);
      expect(code).toBe(18);
      expect(stderr).toContain(
        "A Corosync daemon is already running on this host. Only one daemon can run at a time.",
      );
      expect(existsSync(other.pidPath)).toBe(false);
    } finally {
      other.remove();
    }
  });

  it("detects a second instance with the same configuration and another pid file before binding the port: 18", async () => {
    const daemon = start(["-f", ...sandbox.args]);
    await daemon.logged(READY);
    const other = `${sandbox.pidPath}2`;
    const { code, stderr } = await runDaemon(["-f", "-c", sandbox.configPath, "-l", other]);
    expect(code).toBe(18);
    expect(stderr).toContain(
      "A Corosync daemon is already running on this host. Only one daemon can run at a time.",
    );
    expect(stderr).not.toContain("Cannot bind the ring's socket");
    expect(existsSync(other)).toBe(false);
  });

  it("resolves a relative pid file against its state directory", async () => {
    mkdirSync(join(sandbox.stateDirectory, "run"));
    const daemon = start(["-f", "-c", sandbox.configPath, "-l", "run/pid"]);
    await daemon.logged(READY);
    const path = join(sandbox.stateDirectory, "run/pid");
    expect(readFileSync(path, "latin1")).toBe(`${daemon.pid}\n`);
    daemon.signal("SIGTERM");
    expect((await daemon.outcome).code).toBe(0);
    expect(existsSync(path)).toBe(false);
  });

  it("takes over the files of a killed instance", async () => {
    const killed = start(["-f", ...sandbox.args]);
    await killed.logged(READY);
    await killed.kill("SIGKILL");
    expect(existsSync(sandbox.pidPath)).toBe(true);
    const next = start(["-f", ...sandbox.args]);
    await next.logged(READY);
    expect(readFileSync(sandbox.pidPath, "latin1")).toBe(`${next.pid}\n`);
  });

  it("serves while no interface has its address, and can be stopped", async () => {
    const text = readFileSync(sandbox.configPath, "utf8").replaceAll(sandbox.address, "203.0.113.1");
    writeFileSync(sandbox.configPath, text);
    const daemon = start(["-f", ...sandbox.args]);
    await daemon.logged("warning [TOTEM ] This node is alone while it waits for 203.0.113.1");
    await daemon.logged(READY);
    daemon.signal("SIGTERM");
    const { code, stderr } = await daemon.outcome;
    expect(code).toBe(0);
    expect(stderr).toMatch(/exiting normally\n$/);
    expect(existsSync(sandbox.pidPath)).toBe(false);
  });

  it("reopens its log file on SIGHUP", async () => {
    const daemon = start(["-f", ...sandbox.args]);
    await daemon.logged(READY);
    renameSync(sandbox.logPath, `${sandbox.logPath}.1`);
    daemon.signal("SIGHUP");
    await waitFor(() => expect(existsSync(sandbox.logPath)).toBe(true));
    daemon.signal("SIGTERM");
    expect((await daemon.outcome).code).toBe(0);
    expect(readFileSync(sandbox.logPath, "utf8")).toContain("exiting normally");
    expect(readFileSync(`${sandbox.logPath}.1`, "utf8")).toContain(READY);
  });

  it("logs an unexpected error with its stack, and exits with 134", async () => {
    const fault = "process.once('SIGWINCH', () => { throw new Error('boom'); });";
    const daemon = start(["-f", ...sandbox.args], {
      NODE_OPTIONS: `--import "data:text/javascript,${fault}"`,
    });
    await daemon.logged(READY);
    daemon.signal("SIGWINCH");
    const { code, stderr } = await daemon.outcome;
    expect(code).toBe(134);
    expect(stderr).toMatch(/^emerg {3}\[MAIN {2}\] Unexpected error: boom\nemerg {3}\[MAIN {2}\] at /m);
    expect(stderr).toMatch(/exiting with status 134 at \S+:\d+\.\n$/);
    expect(existsSync(sandbox.pidPath)).toBe(true);
  });

  it("names the TypeScript sources in its log when Node reads source maps", async () => {
    sandbox.configure({ logging: "fileline: on" });
    const daemon = start(["-f", ...sandbox.args], { NODE_OPTIONS: "--enable-source-maps" });
    await daemon.logged(READY);
    expect(daemon.errors.text).toMatch(new RegExp(`\\.ts:\\d+ ${READY}`));
  });

  it("writes JSON when asked", async () => {
    sandbox.configure({ logging: "json: yes" });
    const daemon = start(["-f", ...sandbox.args]);
    await daemon.logged(READY);
    daemon.signal("SIGTERM");
    const { stderr } = await daemon.outcome;
    const entries = stderr
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line));
    expect(entries.at(-1)).toMatchObject({ level: "notice", subsys: "MAIN", pid: daemon.pid });
    expect(entries.at(-1).msg).toBe("Corosync Cluster Engine exiting normally");
  });
});

describe("a start in the background", () => {
  it("exits 0 when the daemon serves, and leaves it running", async () => {
    const { code, stderr } = await runDaemon(sandbox.args);
    expect(code).toBe(0);
    expect(stderr).toContain("starting up");
    // The parent process waits until the daemon is ready.
    expect(stderr).toContain(READY);
    const pid = Number(readFileSync(sandbox.pidPath, "latin1"));
    try {
      expect(readFileSync(`/proc/${pid}/comm`, "latin1")).toBe("corosync\n");
      const { code: second, stderr: why } = await runDaemon(sandbox.args);
      expect(second).toBe(18);
      expect(why).toContain(
        "A Corosync daemon is already running on this host. Only one daemon can run at a time.",
      );
    } finally {
      process.kill(pid, "SIGTERM");
    }
    await waitFor(() => expect(existsSync(sandbox.pidPath)).toBe(false));
    await waitFor(() => expect(alive(pid)).toBe(false));
    expect(readFileSync(sandbox.logPath, "utf8")).toContain("Stopping because of a signal");
  });

  it("exits with the daemon's code and prints its message when it cannot start", async () => {
    sandbox.configure({ system: "state_dir: /etc/hostname" });
    const { code, stderr } = await runDaemon(sandbox.args);
    expect(code).toBe(16);
    expect(stderr).toContain("Cannot use the state directory /etc/hostname: Not a directory");
  });
});
