import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";

/**
 * Makes the files of the copy. Its writes go to a separate tmpfs, because an overlay's upper folder cannot be part of
 * the file system that it covers.
 */
const MAKE_ROOT = `
set -e
if [ -n "$3" ]; then mount --bind "$3" /mnt; else mount -t tmpfs changes /mnt; fi
mkdir -p /mnt/upper /mnt/work /mnt/root
mount -t overlay -o lowerdir="$2",upperdir=/mnt/upper,workdir=/mnt/work machine /mnt/root
cd /mnt/root
mount -t proc processes proc
mount -t tmpfs run run
mount -t tmpfs -o mode=1777 tmp tmp
hostname "$1"
ip link set lo up
`;

/** Commands take the root of this process, so before the chroot they would change this machine instead of its copy. */
const SLEEP = `
mount --rbind /dev dev
mount -t tmpfs -o mode=1777 memory dev/shm
exec chroot . sh -c 'echo ready; exec sleep infinity'
`;

/** The PATH of a test begins with the checkout's programs, which would hide those of an installed package. */
const PATH = "PATH=/usr/sbin:/usr/bin:/sbin:/bin";
const NAMESPACES = ["--mount", "--pid", "--net", "--ipc", "--uts"];

export interface BootOptions {
  /** A folder on a tmpfs that keeps the copy's changes, so that the copy can boot again. By default they are lost. */
  readonly disk?: string;
  /** Is called before systemd starts. */
  readonly beforeBoot?: (machine: MachineCopy) => void;
}

/**
 * A disposable copy of this machine, for tests that install and remove packages. It has its own files, processes and
 * network, and leaves no files when it ends.
 */
export class MachineCopy {
  readonly #process: ChildProcess;
  readonly #pid: string;
  readonly #cgroup: string | null;

  private constructor(process: ChildProcess, pid: string, cgroup: string | null) {
    this.#process = process;
    this.#pid = pid;
    this.#cgroup = cgroup;
  }

  /** @throws Error when the system refuses namespaces or the overlay */
  static start(hostName: string): Promise<MachineCopy> {
    return MachineCopy.#start(hostName, SLEEP, null, "/", "");
  }

  /**
   * Like `start`, with systemd as the first process. Resolves when it has booted.
   * @param system the root folder to copy, if it is not this machine's
   */
  static async startWithSystemd(
    hostName: string,
    system = "/",
    { disk = "", beforeBoot }: BootOptions = {},
  ): Promise<MachineCopy> {
    const mounts = execFileSync("findmnt", ["-n", "-t", "cgroup2", "-o", "TARGET"], { encoding: "utf8" });
    const cgroup = mkdtempSync(join(mounts.split("\n")[0]!, "machine-copy-"));
    const machine = await MachineCopy.#start(
      hostName,
      readFileSync(join(import.meta.dirname, "boot-systemd.sh"), "utf8"),
      cgroup,
      system,
      disk,
    );
    try {
      beforeBoot?.(machine);
      machine.#process.stdin!.end();
      await waitFor(() => machine.run(["systemctl", "is-active", "multi-user.target"]) === "active\n");
    } catch (error) {
      await machine.end();
      throw error;
    }
    return machine;
  }

  static async #start(
    hostName: string,
    script: string,
    cgroup: string | null,
    system: string,
    disk: string,
  ): Promise<MachineCopy> {
    const inCgroup = cgroup === null ? [] : ["sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"', cgroup];
    const unshare = ["unshare", ...NAMESPACES, "--cgroup", "--fork", "--kill-child"];
    const [file, ...args] = [
      ...inCgroup,
      ...unshare,
      "sh",
      "-c",
      MAKE_ROOT + script,
      "first",
      hostName,
      system,
      disk,
    ];
    const child = spawn(file!, args, { stdio: ["pipe", "pipe", "inherit"] });
    const ended = once(child, "exit").then(([code]) => {
      throw new Error(`the copy of this machine ended with ${code}`);
    });
    await Promise.race([once(child.stdout, "data"), ended]);
    const pid = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "latin1").trim();
    return new MachineCopy(child, pid, cgroup);
  }

  /** Runs a program to its end. @returns its standard output @throws Error when it fails, with what it printed */
  run(command: readonly string[], input: string | Uint8Array = ""): string {
    const [file, ...args] = this.enter(command);
    return execFileSync(file!, args, { input, encoding: "utf8", stdio: "pipe" });
  }

  /** Starts a program that ends with the copy. */
  start(command: readonly string[]): void {
    const [file, ...args] = this.enter(command);
    spawn(file!, args, { stdio: "ignore" });
  }

  /** Returns the path under which this machine sees a file of the copy. */
  pathOf(file: string): string {
    return `/proc/${this.#pid}/root${file}`;
  }

  /**
   * Connects a new interface of this copy to the bridge of a copy that serves as a switch.
   * @param address with prefix
   * @returns the name of the switch's port
   */
  plugInto(network: MachineCopy, bridge: string, address: string, device = "eth0"): string {
    const port = `${device}-${this.#pid}`;
    const peer = ["peer", "name", device, "netns", this.#pid];
    execFileSync("ip", ["link", "add", port, "netns", network.#pid, "type", "veth", ...peer]);
    network.run(["ip", "link", "set", port, "master", bridge, "up"]);
    this.run(["ip", "address", "add", address, "dev", device]);
    this.run(["ip", "link", "set", device, "up"]);
    return port;
  }

  async end(): Promise<void> {
    if (this.#cgroup === null) {
      this.#process.kill("SIGKILL");
      return;
    }
    // The first process ends last, and then unshare. Only an empty cgroup can be removed.
    const exited = once(this.#process, "exit");
    process.kill(Number(this.#pid), "SIGKILL");
    await exited;
    execFileSync("find", [this.#cgroup, "-type", "d", "-delete"]);
  }

  /** Returns the command that runs a program in this copy. */
  enter(command: readonly string[]): string[] {
    return ["nsenter", "--target", this.#pid, ...NAMESPACES, "--root", "--wd", "--", "env", PATH, ...command];
  }
}
