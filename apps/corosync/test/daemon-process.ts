import { randomBytes, randomInt } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { LabProcess } from "@corosync/lab-process";
import { daemonEntryPath } from "../src/index.ts";

/** The line that a daemon logs when its first ring is complete. */
export const READY = "Completed service synchronization, ready to provide service.";

/**
 * A corosync.conf with folders of its own, for a cluster of one on an address of its own. The daemon
 * finds itself in the nodelist by the machine's name.
 */
export class Sandbox {
  readonly path = mkdtempSync(join(tmpdir(), "corosync-daemon-"));
  readonly stateDirectory = join(this.path, "state");
  readonly configPath = join(this.path, "corosync.conf");
  readonly pidPath = join(this.path, "corosync.pid");
  readonly logPath = join(this.path, "corosync.log");
  readonly keyPath = join(this.path, "authkey");
  /** All of 127/8 is this machine. */
  readonly address = `127.${randomInt(1, 255)}.${randomInt(0, 256)}.${randomInt(1, 255)}`;

  constructor() {
    mkdirSync(this.stateDirectory);
    this.configure({});
  }

  /** Writes the configuration, with lines added to its sections or in place of the usual ones. */
  configure(parts: {
    totem?: string;
    nodes?: string;
    system?: string;
    moreSystem?: string;
    logging?: string;
    more?: string;
  }): void {
    const system =
      parts.system ?? `state_dir: ${this.stateDirectory}\nipc_socket_dir: ${this.path}\nsched_rr: no`;
    const logging = parts.logging ?? `to_logfile: yes\nlogfile: ${this.logPath}`;
    writeFileSync(
      this.configPath,
      `totem {
version: 2
cluster_name: sandbox
${parts.totem ?? "transport: udpu"}
}
nodelist {
${parts.nodes ?? `node {\nnodeid: 1\nname: ${hostname()}\nring0_addr: ${this.address}\n}`}
}
system {
${system}${parts.moreSystem === undefined ? "" : `\n${parts.moreSystem}`}
}
logging {
to_syslog: no
timestamp: off
${logging}
}
${parts.more ?? ""}
`,
    );
  }

  /** Writes a new key where `keyfile: KEYPATH` finds it, readable for its owner alone. */
  makeKey(): void {
    writeFileSync(this.keyPath, randomBytes(256), { mode: 0o400 });
  }

  /** Arguments that use this sandbox alone. */
  get args(): string[] {
    return ["-c", this.configPath, "-l", this.pidPath];
  }

  remove(): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}

/**
 * Two nodes on one network of loopback addresses.
 * @param totem lines of each node's totem section
 * @param moreSystem further lines of the system section
 */
export function twoNodes(
  totem: (node: Sandbox) => string,
  logging?: string,
  moreSystem?: string,
): readonly [Sandbox, Sandbox] {
  const pair = [new Sandbox(), new Sandbox()] as const;
  const network = pair[0].address.replace(/\d+$/, "");
  for (const [index, sandbox] of pair.entries()) {
    const nodes = [1, 2].map((id) => {
      // A daemon finds itself by the machine's name.
      const name = id === index + 1 ? hostname() : `peer${id}.invalid`;
      return `node {\nnodeid: ${id}\nname: ${name}\nring0_addr: ${network}${id}\n}`;
    });
    const more = {
      ...(logging !== undefined && { logging }),
      ...(moreSystem !== undefined && { moreSystem }),
    };
    sandbox.configure({ totem: totem(sandbox), nodes: nodes.join("\n"), ...more });
  }
  return pair;
}

export interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** The daemon as a process, with what it prints. */
export class DaemonProcess extends LabProcess {
  readonly outcome: Promise<Outcome> = this.exited.then(({ code }) => ({
    code,
    stdout: this.log.text,
    stderr: this.errors.text,
  }));

  /** @param launcher a command that executes the daemon, such as `["prlimit", "--nofile=400"]` */
  constructor(
    args: readonly string[],
    environment: Record<string, string> = {},
    launcher: readonly string[] = [],
  ) {
    super([...launcher, daemonEntryPath, ...args], {
      stdio: ["ignore", "pipe", "pipe"],
      env: { ...process.env, ...environment },
    });
  }

  /** Resolves once the log on stderr contains the text; rejects when the daemon ends without it. */
  logged(text: string | RegExp): Promise<void> {
    return this.errors.waitForText(text);
  }
}

/** Runs the daemon to its end. */
export function runDaemon(args: readonly string[], environment?: Record<string, string>): Promise<Outcome> {
  return new DaemonProcess(args, environment).outcome;
}
