import { randomInt } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { LabProcess } from "@corosync/lab-process";

const DAEMON = fileURLToPath(new URL("../../corosync/bin/corosync.js", import.meta.url));
const READY = "Completed service synchronization, ready to provide service.";

/** One daemon of a pair, as a process that can be started and stopped. */
export class PairedDaemon {
  readonly socketDirectory = mkdtempSync(join(tmpdir(), "corosync-pair-"));
  #process: LabProcess | null = null;

  constructor(nodeId: number, network: string, sections: string, { nodeIds = [1, 2], name = "pair" } = {}) {
    const folder = this.socketDirectory;
    mkdirSync(join(folder, "state"));
    // A daemon finds itself by the machine's name.
    const nodes = nodeIds.map((id) => {
      const name = id === nodeId ? hostname() : `peer${id}.invalid`;
      return `node {\nnodeid: ${id}\nname: ${name}\nring0_addr: ${network}.${id}\n}`;
    });
    writeFileSync(
      join(folder, "corosync.conf"),
      `totem {\nversion: 2\ncluster_name: ${name}\ntransport: udpu\n}
nodelist {\n${nodes.join("\n")}\n}
quorum {\nprovider: corosync_votequorum\n}
system {\nstate_dir: ${folder}/state\nipc_socket_dir: ${folder}\nsched_rr: no\n}
logging {\nto_syslog: no\nto_stderr: yes\ntimestamp: off\n}\n${sections}`,
    );
  }

  /** Resolves when the daemon is ready for clients. @throws Error with its log if it exits first */
  async start(env: NodeJS.ProcessEnv = {}): Promise<void> {
    const files = [
      "-c",
      join(this.socketDirectory, "corosync.conf"),
      "-l",
      join(this.socketDirectory, "pid"),
    ];
    this.#process = new LabProcess([process.execPath, DAEMON, "-f", ...files], {
      env: { ...process.env, ...env },
    });
    await this.logged(READY);
  }

  /** Resolves once the log of this start has the text. @throws Error when the daemon ends without it */
  logged(text: string): Promise<void> {
    return this.#process!.errors.waitForText(text);
  }

  /** The exit code, once the process has ended by itself. */
  async ended(): Promise<number | null> {
    return (await this.#process!.exited).code;
  }

  signal(signal: NodeJS.Signals): void {
    this.#process!.signal(signal);
  }

  /** Resolves when the process is gone. */
  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    await this.#process?.kill(signal);
  }

  async remove(): Promise<void> {
    await this.stop("SIGKILL");
    rmSync(this.socketDirectory, { recursive: true, force: true });
  }
}

function randomNetwork(): string {
  return `127.${randomInt(1, 255)}.${randomInt(0, 256)}`;
}

/** The daemons of a cluster with this name and these node ids. */
export function daemonCluster(name: string, nodeIds: number[], sections: string): PairedDaemon[] {
  const network = randomNetwork();
  return nodeIds.map((nodeId) => new PairedDaemon(nodeId, network, sections, { nodeIds, name }));
}

/**
 * Two daemons of one cluster on loopback: with both there is quorum, with one there is none.
 * @param sections further sections of corosync.conf
 */
export function daemonPair(sections = ""): readonly [PairedDaemon, PairedDaemon] {
  const network = randomNetwork();
  return [new PairedDaemon(1, network, sections), new PairedDaemon(2, network, sections)];
}
