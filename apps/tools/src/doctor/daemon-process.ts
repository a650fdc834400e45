/**
 * Finds the daemon's process and its files. Any user can name a program corosync, or listen on the daemon's sockets
 * while they are free, so only the processes of root and of the doctor's own user count.
 */
import { lstatSync, readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { uptime } from "node:os";
import { isAbsolute, join, resolve } from "node:path";
import { processName } from "@corosync/support/system";

const CLOCK_TICKS_PER_SECOND = 100;
const SET_USER_ID = 0o4000;
/** The line of /proc/net/unix for a listening stream socket with the name of the configuration map, and its inode. */
const CMAP_LISTENER = /^\S+ \S+ \S+ 00010000 0001 01 +(\d+) @cmap@{103}$/gm;

/** A process that may be the daemon of this machine. */
export interface DaemonProcess {
  readonly pid: number;
  readonly stopped: boolean;
  readonly uptimeMs: number;
}

/** Finds the daemons in this process's network namespace. */
export function findDaemons(): DaemonProcess[] {
  return readdirSync("/proc")
    .map(Number)
    .filter((pid) => processName(pid) === "corosync")
    .flatMap((pid) => unlessGone(() => daemonProcess(pid)) ?? []);
}

function daemonProcess(pid: number): DaemonProcess | null {
  const ownUid = process.geteuid?.();
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  const state = /^State:\s+(\S)/m.exec(status)?.[1];
  const realUid = Number(/^Uid:\s+(\d+)/m.exec(status)?.[1]);
  if (state === "Z" || (realUid !== 0 && realUid !== ownUid)) return null;
  if (ownUid === 0) {
    if (readlinkSync(`/proc/${pid}/ns/net`) !== readlinkSync("/proc/self/ns/net")) return null;
    // Such a program can become root, but has its name and arguments from whoever started it.
    if (statSync(`/proc/${pid}/exe`).mode & SET_USER_ID) return null;
  }
  const startTicks = Number(readFileSync(`/proc/${pid}/stat`, "utf8").split(" ")[21]);
  const uptimeMs = Math.round(1000 * (uptime() - startTicks / CLOCK_TICKS_PER_SECOND));
  return { pid, stopped: state === "T" || state === "t", uptimeMs };
}

/** Whether the configuration map is served by a daemon of root. Only root can tell. */
export function isServedByRoot(socketDirectory: string | undefined): boolean {
  if (socketDirectory) {
    const paths = [socketDirectory, join(socketDirectory, "cmap")];
    return paths.every((path) => unlessGone(() => lstatSync(path, { bigint: true }).uid) === 0n);
  }
  const files = findDaemons().flatMap(({ pid }) =>
    unlessGone(() => readdirSync(`/proc/${pid}/fd`))?.map((fd) =>
      unlessGone(() => readlinkSync(`/proc/${pid}/fd/${fd}`)),
    ),
  );
  const listeners = [
    ...(unlessGone(() => readFileSync("/proc/net/unix", "latin1")) ?? "").matchAll(CMAP_LISTENER),
  ];
  return listeners.length > 0 && listeners.every(([, inode]) => files.includes(`socket:[${inode}]`));
}

/** The configuration file that the daemon was started with: `-c FILE`. */
export function configurationFile(daemon: Pick<DaemonProcess, "pid"> | null): string | null {
  const args = listOf(daemon, "cmdline");
  const at = args.indexOf("-c");
  // Our daemon replaces its command line with a title, which is a single word.
  const path = at === -1 ? /^corosync -c (.+)/.exec(args[0] ?? "")?.[1] : args[at + 1];
  return path === undefined ? null : resolveForDaemon(path, daemon);
}

/**
 * Resolves a path against the directory in which a shell started the daemon. Returns null if that is needed and
 * unknown. The daemon's working directory is no help, because the daemon changes to its state directory.
 */
export function resolveForDaemon(path: string, daemon: Pick<DaemonProcess, "pid"> | null): string | null {
  if (isAbsolute(path)) return path;
  const directory = daemonVariable(daemon, "PWD");
  return directory?.startsWith("/") ? resolve(directory, path) : null;
}

/** Returns an environment variable of the daemon, or undefined if the variable is not set or is hidden from this user. */
export function daemonVariable(daemon: Pick<DaemonProcess, "pid"> | null, name: string): string | undefined {
  return listOf(daemon, "environ")
    .find((one) => one.startsWith(`${name}=`))
    ?.slice(name.length + 1);
}

function listOf(daemon: Pick<DaemonProcess, "pid"> | null, file: "cmdline" | "environ"): string[] {
  return (daemon && unlessGone(() => readFileSync(`/proc/${daemon.pid}/${file}`, "utf8").split("\0"))) ?? [];
}

/** Returns null if a process has exited in the meantime, or is hidden from this user. */
function unlessGone<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}
