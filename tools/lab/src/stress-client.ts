import { resolve } from "node:path";
import type { LabProcess, ProcessExit } from "@corosync/lab-process";
import { compileCProgram } from "./c-programs.ts";
import type { DaemonKind } from "./daemon-node.ts";
import type { Host } from "./host.ts";
import { StressHistory } from "./stress/history.ts";
import { expectedStressLine, STRESS_MAX_LENGTH_BYTES } from "./stress-content.ts";

export interface StressOptions {
  readonly group: string;
  /** The seed of this client's own messages. */
  readonly seed: number;
  /** Default 1. With 4 or more, every message holds its whole counter. */
  readonly minLengthBytes?: number;
  /** Default 900 kB, at most 2 MiB. Messages exceed 900 kB only if `minLengthBytes` requires it. */
  readonly maxLengthBytes?: number;
  /** Default: as for every wait for output. */
  readonly joinTimeoutMs?: number;
}

/** The file that runs the TypeScript twin of cpg-stress; it must have been built. */
function tsStressFile(): string {
  return resolve(import.meta.dirname, "../dist/cpg-stress.js");
}

/** Starts cpg-stress, C's (libcpg) or ours (@corosync/client), and waits until it has joined. */
export async function startStress(
  host: Host,
  kind: DaemonKind,
  options: StressOptions,
): Promise<StressClient> {
  return await joinedStress(await launchStress(host, kind, options), kind, options);
}

/** Starts cpg-stress without waiting for its join. */
export async function launchStress(
  host: Host,
  kind: DaemonKind,
  options: StressOptions,
): Promise<LabProcess> {
  const { group, seed, minLengthBytes = 1, maxLengthBytes = STRESS_MAX_LENGTH_BYTES } = options;
  const program = kind === "c" ? [await compileCProgram("cpg-stress")] : [process.execPath, tsStressFile()];
  const args = [
    ...["--group", group],
    ...["--seed", String(seed)],
    ...["--min-length", String(minLengthBytes)],
    ...["--max-length", String(maxLengthBytes)],
  ];
  return host.spawn([...program, ...args], `cpg-stress on host ${host.number} (${kind})`);
}

/**
 * Waits until a launched cpg-stress sees its own join. C accepts a join before it is ordered, and messages that others
 * send in between do not reach the client.
 * @throws Error with the client's output when it cannot join
 */
export async function joinedStress(
  client: LabProcess,
  kind: DaemonKind,
  options: StressOptions,
): Promise<StressClient> {
  const line = (pattern: RegExp) => client.waitForLog(pattern, { timeoutMs: options.joinTimeoutMs });
  const [, nodeId, pid] = (await line(/^ready \d+ \d+$/)).split(" ");
  await line(new RegExp(`^confchg members.* ${nodeId}:${pid}\\b.* left`));
  return new StressClient(client, kind, Number(nodeId), Number(pid), options);
}

/** A joined cpg-stress and what it has printed. */
export class StressClient {
  readonly process: LabProcess;
  readonly kind: DaemonKind;
  readonly nodeId: number;
  readonly pid: number;
  readonly seed: number;
  readonly minLengthBytes: number;
  readonly maxLengthBytes: number;
  readonly history: StressHistory;

  constructor(process: LabProcess, kind: DaemonKind, nodeId: number, pid: number, options: StressOptions) {
    this.process = process;
    this.kind = kind;
    this.nodeId = nodeId;
    this.pid = pid;
    this.seed = options.seed;
    this.minLengthBytes = options.minLengthBytes ?? 1;
    this.maxLengthBytes = options.maxLengthBytes ?? STRESS_MAX_LENGTH_BYTES;
    this.history = new StressHistory(
      `client ${this.address}, ${process.title}`,
      this.address,
      process.log.lines,
    );
  }

  /** "NODEID:PID" as the lines show it. */
  get address(): string {
    return `${this.nodeId}:${this.pid}`;
  }

  /** Multicasts more messages as fast as the daemon takes them. Use `waitForSent` to wait for the last. */
  send(count: number): void {
    this.process.write(`send ${count}`);
  }

  /** @param total messages this client has sent in all. */
  waitForSent(total: number, timeoutMs?: number): Promise<string> {
    return this.process.waitForLog(new RegExp(`^sent ${total}$`), { timeoutMs });
  }

  /**
   * Sends only the first fragment of a long message.
   * @returns a function that sends the second and resolves with the daemon's response
   */
  async sendFirstFragment(): Promise<() => Promise<string>> {
    const from = this.process.log.lines.length;
    this.process.write("hold\nsend 1");
    await this.process.waitForLog(/^held$/, { from });
    return () => {
      this.process.write("go on");
      return this.process.waitForLog(/^answered \d+$/, { from });
    };
  }

  /** Leaves the group once all pending messages are sent. */
  leave(): void {
    this.process.write("leave");
  }

  async quit(): Promise<ProcessExit> {
    this.process.write("quit");
    return await this.process.waitForExit("quit");
  }

  kill(): Promise<ProcessExit> {
    return this.process.kill("SIGKILL");
  }

  /** The line that every member prints for one of this client's messages. */
  messageLine(counter: number): string {
    const content = expectedStressLine(this.seed, counter, this.maxLengthBytes, this.minLengthBytes);
    return `message ${this.address.replace(":", " ")} ${content}`;
  }

  /** Lines of deliveries, in order: "message NODEID PID COUNTER LENGTH HASH". */
  get messages(): string[] {
    return this.process.log.lines.filter((line) => line.startsWith("message "));
  }

  /** Lines of membership changes, in order. */
  get configurationChanges(): string[] {
    return this.process.log.lines.filter((line) => line.startsWith("confchg "));
  }

  /** Lines of deliveries and membership changes together, in the group's order. */
  get events(): string[] {
    return this.process.log.lines.filter(
      (line) => line.startsWith("message ") || line.startsWith("confchg "),
    );
  }

  /** Resolves when the last configuration change shows exactly these processes. */
  async waitForGroup(clients: readonly StressClient[], timeoutMs?: number): Promise<void> {
    const wanted = clients.map((client) => client.address).sort();
    const isWanted = () => this.history.read().members === wanted.join(" ") || undefined;
    await this.process.log.until(isWanted, `group of ${wanted.join(" ")}`, { timeoutMs });
  }

  /** Resolves when this many messages were delivered to this client in all. */
  async waitForDelivered(count: number, timeoutMs?: number): Promise<void> {
    const hasAll = () => this.history.read().messageCount >= count || undefined;
    await this.process.log.until(hasAll, `${count} deliveries`, { timeoutMs });
  }
}
