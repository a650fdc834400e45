import { resolve } from "node:path";
import type { LabProcess, LineLog, ProcessExit, WaitOptions } from "@corosync/lab-process";
import { MembershipLog, type RingView } from "./membership-log.ts";

/** "c": Corosync 3.1.7 as the distribution ships it; "ts": ours. */
export type DaemonKind = "c" | "ts";

export interface DaemonOptions {
  /** Arguments for Node itself, replacing those in our daemon's shebang line. Ignored for C. */
  readonly nodeArgs?: readonly string[];
  /** Runs our daemon with this SCHED_RR priority (1 to 99), which C takes by itself when configured. */
  readonly realTimePriority?: number;
  /** Further arguments for the daemon. */
  readonly args?: readonly string[];
  /** The host name that our daemon sees. Default this machine's. */
  readonly hostName?: string;
  /** A folder to chroot the C daemon into, in order to run another release. Default none. */
  readonly root?: string;
  /** Another built checkout, whose daemon runs instead of this one's. Ignored for C. */
  readonly checkout?: string;
}

/** The full path of Debian's C daemon. Under npm, a search of PATH would find ours first. */
export const C_DAEMON_FILE = "/usr/sbin/corosync";

const CONFIG_FILE = "/etc/corosync/corosync.conf";

/** The program that is our daemon; it must have been built. COROSYNC_LAB_DAEMON names another build. */
function tsDaemonFile(checkout = resolve(import.meta.dirname, "../../..")): string {
  return process.env["COROSYNC_LAB_DAEMON"] ?? resolve(checkout, "apps/corosync/bin/corosync.js");
}

export function daemonCommand(kind: DaemonKind, options: DaemonOptions): string[] {
  const args = ["-f", "-c", CONFIG_FILE, ...(options.args ?? [])];
  if (kind === "c") return inRoot(options.root, [C_DAEMON_FILE, ...args]);
  const { nodeArgs, realTimePriority, hostName } = options;
  const node = nodeArgs === undefined ? [] : [process.execPath, ...nodeArgs];
  const scheduler = realTimePriority === undefined ? [] : ["chrt", "--rr", String(realTimePriority)];
  const named =
    hostName === undefined ? [] : ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', hostName];
  return [...named, ...scheduler, ...node, tsDaemonFile(options.checkout), ...args];
}

/** Wraps a command in `chroot` if a root folder is given. */
export function inRoot(root: string | undefined, command: readonly string[]): string[] {
  return root === undefined ? [...command] : ["chroot", root, ...command];
}

/** A running daemon: its log, and what the log says about its ring. */
export class DaemonNode {
  readonly kind: DaemonKind;
  readonly nodeId: number;
  readonly process: LabProcess;
  readonly #membership: MembershipLog;

  constructor(process: LabProcess, kind: DaemonKind, nodeId: number) {
    this.process = process;
    this.kind = kind;
    this.nodeId = nodeId;
    this.#membership = new MembershipLog(process.log.lines);
  }

  get log(): LineLog {
    return this.process.log;
  }

  get pid(): number {
    return this.process.pid;
  }

  /** The ring as of the last line of the log. */
  get ring(): RingView {
    return this.#membership.read();
  }

  waitForLog(pattern: RegExp, options: WaitOptions = {}): Promise<string> {
    return this.log.waitFor(pattern, options);
  }

  /** Resolves when the ring has exactly these members and its services are synchronised. */
  waitForMembers(members: readonly number[], timeoutMs?: number): Promise<RingView> {
    const wanted = [...members].sort((a, b) => a - b).join(" ");
    return this.log.until(
      () => {
        const ring = this.ring;
        return ring.synchronised && ring.members.join(" ") === wanted ? { ...ring } : undefined;
      },
      `synchronised ring of ${wanted}`,
      { timeoutMs },
    );
  }

  /** Sends a signal and waits for the daemon to exit. */
  kill(signal: NodeJS.Signals = "SIGKILL"): Promise<ProcessExit> {
    return this.process.kill(signal);
  }

  /** Asks the daemon to leave and waits for it to exit. */
  stop(): Promise<ProcessExit> {
    return this.process.kill("SIGTERM");
  }
}
