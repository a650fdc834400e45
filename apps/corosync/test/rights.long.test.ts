import { spawnSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  existsSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { daemonEntryPath } from "../src/index.ts";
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

/** Starts a daemon with the given JavaScript preloaded. */
function start(args: readonly string[], javascript = ""): DaemonProcess {
  const daemon = new DaemonProcess(args, preload(javascript));
  daemons.push(daemon);
  return daemon;
}

function preload(javascript: string): Record<string, string> {
  return { NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(javascript)}` };
}

/** Scheduling policy of a process's main thread, as in sched_setscheduler(2). */
function policy(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "latin1").split(") ")[1]!.split(" ");
  return Number(fields[38]);
}

/** Real-time priorities of a process's threads, the main one first; 0 is none. */
function priorities(pid: number): { main: number; others: number[] } {
  const of = (thread: string) =>
    Number(readFileSync(`/proc/${pid}/task/${thread}/stat`, "latin1").split(") ")[1]!.split(" ")[37]);
  const others = readdirSync(`/proc/${pid}/task`).filter((thread) => Number(thread) !== pid);
  return { main: of(`${pid}`), others: others.map(of) };
}

const SCHED_OTHER = 0;
const SCHED_RR = 2;
const realtimeAllowed = spawnSync("chrt", ["--rr", "99", "true"]).status === 0;
/** An account that owns nothing. */
const NOBODY = 65_534;
const KOFFI_HOOK = `(name, context, next) => {
  if (name === "koffi") throw new Error("no such package");
  return next(name, context);
}`;
const WITHOUT_KOFFI = `import { registerHooks } from "node:module"; registerHooks({ resolve: ${KOFFI_HOOK} });`;

describe("a setuid or setgid daemon", () => {
  it.each([
    ["setuid", "process.geteuid = () => process.getuid() + 1"],
    ["setgid", "process.getegid = () => process.getgid() + 1"],
  ])("is refused when it is %s: 1", async (what, javascript) => {
    for (const args of [["-v"], ["-t", ...sandbox.args], ["-f", ...sandbox.args], sandbox.args]) {
      const { code, stdout, stderr } = await runDaemon(args, preload(javascript));
      expect([code, stdout]).toEqual([1, ""]);
      expect(stderr).toMatch(new RegExp(`^corosync refuses to run ${what}: .*\\n$`));
    }
    expect(existsSync(sandbox.pidPath)).toBe(false);
  });

  it.each([
    ["setuid", ["--ruid", `${NOBODY}`]],
    ["setuid", ["--euid", `${NOBODY}`]],
    ["setgid", ["--rgid", `${NOBODY}`, "--keep-groups"]],
    ["setgid", ["--egid", `${NOBODY}`, "--keep-groups"]],
  ])("is refused when it really is %s, by %j: 1", (what, ids) => {
    const args = [...ids, process.execPath, daemonEntryPath, "-f", ...sandbox.args];
    const { status, stdout, stderr } = spawnSync("setpriv", args, { encoding: "utf8" });
    // Nobody but root can start a program whose ids differ.
    if (process.getuid?.() !== 0) {
      expect(stderr).toMatch(/^setpriv: .*Operation not permitted$/m);
      return;
    }
    expect([status, stdout]).toEqual([1, ""]);
    const differ = stderr.match(/(?<=by |effective )[ug]id \d+/g)!.map((id) => Number(id.slice(4)));
    expect(stderr).toMatch(new RegExp(`^corosync refuses to run ${what}: .*\\n$`));
    expect(differ.sort((a, b) => a - b)).toEqual([0, NOBODY]);
    expect(existsSync(sandbox.pidPath)).toBe(false);
  });
});

describe("priority and memory", () => {
  it("is scheduled in real-time unless sched_rr is no, or says why not", async () => {
    sandbox.configure({
      system: `state_dir: ${sandbox.stateDirectory}\nipc_socket_dir: ${sandbox.path}\nmove_to_root_cgroup: no`,
    });
    const daemon = start(["-f", ...sandbox.args]);
    await daemon.logged(READY);
    expect(policy(daemon.pid) & 7).toBe(realtimeAllowed ? SCHED_RR : SCHED_OTHER);
    // V8's threads have a lower priority than the main thread.
    const { main, others } = priorities(daemon.pid);
    expect([main, Math.max(...others)]).toEqual(realtimeAllowed ? [99, 98] : [0, 0]);
    daemon.signal("SIGTERM");
    const { stderr } = await daemon.outcome;
    expect(stderr.includes("Cannot switch to SCHED_RR with priority 99: ")).toBe(!realtimeAllowed);
  });

  it("locks its program, or says why not; sched_rr no leaves it to the normal scheduler", async () => {
    const daemon = start(["-f", ...sandbox.args]);
    await daemon.logged(READY);
    const status = readFileSync(`/proc/${daemon.pid}/status`, "latin1");
    const lockedKibibytes = Number(/VmLck:\s+(\d+) kB/.exec(status)![1]);
    expect(policy(daemon.pid)).toBe(SCHED_OTHER);
    daemon.signal("SIGTERM");
    const { stderr } = await daemon.outcome;
    if (stderr.includes("MiB of program memory")) expect(lockedKibibytes).toBeGreaterThan(10_000);
    else
      expect(stderr).toMatch(
        /RLIMIT_MEMLOCK cannot be raised: |Cannot lock memory, so paging may delay the daemon: /,
      );
  });

  it("runs without the native package, and says what is missing in one line", async () => {
    const daemon = start(["-f", ...sandbox.args], WITHOUT_KOFFI);
    await daemon.logged(READY);
    expect(readFileSync(sandbox.pidPath, "latin1")).toBe(`${daemon.pid}\n`);
    daemon.signal("SIGTERM");
    const { code, stderr } = await daemon.outcome;
    expect(code).toBe(0);
    // As in C, the watchdog service warns at every start if it is not configured.
    expect(stderr.match(/^(warning|error) +\[(?!WD ).*$/gm)).toEqual([
      "warning [MAIN  ] The daemon is running without locked memory, a priority or ip_dscp for packets, a lock on the pid file, and support for C programs as clients, because the optional package koffi is not usable (no such package)",
    ]);
  });
});

it("without koffi, --explain and the log say that the timeout of a configured watchdog cannot be set", async () => {
  const device = join(sandbox.path, "watchdog");
  const warning = "watchdog_timeout has no effect";
  const explain = async (javascript: string) =>
    (await runDaemon(["-t", "--explain", ...sandbox.args], preload(javascript))).stderr;
  sandbox.configure({ more: "resources {\nwatchdog_device: off\n}" });
  expect(await explain(WITHOUT_KOFFI)).not.toContain(warning);
  sandbox.configure({ more: `resources {\nwatchdog_device: ${device}\n}` });
  expect(await explain("")).not.toContain(warning);
  expect(await explain(WITHOUT_KOFFI)).toContain(
    `warning: ${warning}: the timeout of ${device} cannot be set`,
  );
  await start(["-f", ...sandbox.args], WITHOUT_KOFFI).logged(warning);
});

/**
 * Gives the sandbox to an unprivileged user.
 * @returns the code that makes a daemon run as that user. It drops root only after the modules are loaded, because
 *   their folders may not be readable by everyone.
 */
function unprivileged(): string {
  if (process.getuid?.() !== 0) return "";
  for (const path of [sandbox.path, sandbox.stateDirectory, sandbox.configPath, sandbox.keyPath])
    if (existsSync(path)) chownSync(path, NOBODY, NOBODY);
  return `Object.defineProperty(process, "title", { set: () => {
    if (process.getuid() !== 0) return;
    process.setgroups([]); process.setgid(${NOBODY}); process.setuid(${NOBODY});
  } });`;
}

describe("an unprivileged user", () => {
  it.each([
    ["configuration", 8, () => sandbox.configPath, "Cannot read PATH: Permission denied\n"],
    ["key", 8, () => sandbox.keyPath, "Cannot open the key file PATH: Permission denied"],
    ["log file", 7, () => sandbox.logPath, "Cannot open the log file PATH: Permission denied (13)."],
    [
      "state directory",
      16,
      () => sandbox.stateDirectory,
      "Cannot use the state directory PATH: Permission denied\n",
    ],
    ["pid file", 17, () => sandbox.pidPath, "Cannot create the pid file PATH: Permission denied\n"],
  ] as const)("reports which %s it may not access: %i", async (_what, expected, pathOf, message) => {
    sandbox.configure({ totem: `transport: udpu\nsecauth: on\nkeyfile: ${sandbox.keyPath}` });
    sandbox.makeKey();
    const path = pathOf();
    if (!existsSync(path)) writeFileSync(path, "");
    const drop = unprivileged();
    chmodSync(path, 0);
    const { code, stderr } = await runDaemon(["-f", ...sandbox.args], preload(drop));
    chmodSync(path, 0o700);
    expect([code, stderr]).toEqual([expected, expect.stringContaining(message.replace("PATH", path))]);
  });

  it("runs the daemon when all paths are given", async () => {
    sandbox.configure({
      totem: `transport: udpu\ncrypto_cipher: aes256\ncrypto_hash: sha256\nkeyfile: ${sandbox.keyPath}`,
      system: `state_dir: ${sandbox.stateDirectory}\nipc_socket_dir: ${sandbox.path}`,
    });
    sandbox.makeKey();
    const daemon = start(["-f", ...sandbox.args], unprivileged());
    await daemon.logged(READY);
    const owner = statSync(sandbox.pidPath).uid;
    expect(owner).toBe(process.getuid?.() === 0 ? NOBODY : process.getuid?.());
    const ringId = statSync(join(sandbox.stateDirectory, "ringid_1"));
    expect([ringId.mode & 0o777, ringId.uid]).toEqual([0o600, owner]);
    expect(statSync(sandbox.pidPath).mode & 0o777).toBe(0o640);
    daemon.signal("SIGTERM");
    const { code, stderr } = await daemon.outcome;
    expect(code).toBe(0);
    expect(stderr).toMatch(
      /^warning \[MAIN {2}\] Cannot switch to SCHED_RR with priority 99: Operation not permitted \(1\)$/m,
    );
    expect(stderr).not.toMatch(/^(error|crit|alert|emerg)/m);
  });
});
