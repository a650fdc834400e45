import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { forEachLine } from "@corosync/support/system";
import type { NodeLayout } from "./cluster-configuration.ts";

/** Receives each line that a copy prints, and a notice if the copy exits by itself. */
type Report = (node: number, kind: "program" | "error", text: string) => void;

/** Runs one copy of the user's program per node, started and stopped with that node. */
export class ProgramCopies {
  readonly #file: string;
  readonly #ports: readonly number[];
  readonly #report: Report;
  readonly #children = new Map<number, ChildProcess>();

  private constructor(file: string, ports: readonly number[], report: Report) {
    this.#file = file;
    this.#ports = ports;
    this.#report = report;
  }

  /** Finds a free port for each copy, which it keeps when it starts again. */
  static async prepare(file: string, count: number, report: Report): Promise<ProgramCopies> {
    // Keep all ports open until the last one is found, so that they are distinct.
    const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
    await Promise.all(servers.map((server) => once(server, "listening")));
    const ports = servers.map((server) => (server.address() as AddressInfo).port);
    await Promise.all(servers.map((server) => once(server.close(), "close")));
    return new ProgramCopies(file, ports, report);
  }

  /** Starts the copy of a node, which finds its daemon by the environment and its port in `PORT`. */
  start({ number, socketDirectory }: NodeLayout): void {
    const env = {
      ...process.env,
      PORT: `${this.#ports[number - 1]}`,
      COROSYNC_SOCKET_DIR: socketDirectory,
    };
    const child = spawn(process.execPath, [this.#file], { env, stdio: ["ignore", "pipe", "pipe"] });
    this.#children.set(number, child);
    const printed = forEachLine(child.stdout, (line) => this.#report(number, "program", line));
    const logged = forEachLine(child.stderr, (line) => this.#report(number, "error", line));
    child.once("close", async (code, signal) => {
      await Promise.all([printed, logged]);
      if (this.#children.get(number) !== child) return;
      this.#children.delete(number);
      this.#report(
        number,
        code === 0 ? "program" : "error",
        `${this.#file} ended with ${signal ?? `exit code ${code}`}`,
      );
    });
  }

  /** Ends the copy of a node at once. */
  end(node: number): void {
    const child = this.#children.get(node);
    this.#children.delete(node);
    child?.kill("SIGKILL");
  }

  /** Ends all copies at once. */
  endAll(): void {
    for (const node of [...this.#children.keys()]) this.end(node);
  }
}
