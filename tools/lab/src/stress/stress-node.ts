import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { LabProcess, ProcessExit } from "@corosync/lab-process";
import type { DaemonKind, DaemonNode, DaemonOptions } from "../daemon-node.ts";
import type { Host } from "../host.ts";
import { joinedStress, launchStress, type StressClient, type StressOptions } from "../stress-client.ts";
import { expectedStressLine } from "../stress-content.ts";
import type { ClientRecord } from "./history.ts";

const FORMED = /\[TOTEM ?\] A new membership \(([0-9a-f.:]+)\) was formed\./;
/** C installs its signal handlers just before it logs this line. */
const isOfTransport = (line: string) => line.includes("Initializing transport");
/** Message lengths range from several per packet to several packets each. */
const LENGTHS = { minLengthBytes: 4, maxLengthBytes: 20_000 };

/** A daemon from start to end, and the client that runs beside it. */
class Incarnation {
  readonly daemon: DaemonNode;
  /** Set before we stop the daemon. An exit while it is unset is a finding. */
  expectedExit: ProcessExit | undefined;
  client: LabProcess | undefined;
  sender: StressClient | undefined;
  /** Resolves when the client has joined or failed. */
  begun: Promise<void> = Promise.resolve();

  constructor(daemon: DaemonNode) {
    this.daemon = daemon;
  }

  get ending(): boolean {
    return this.expectedExit !== undefined;
  }
}

/** One host of a stress run. Its daemon and its client are stopped and restarted together. */
export class StressNode {
  readonly number: number;
  readonly #incarnations: Incarnation[] = [];
  readonly #host: Host;
  readonly #kind: DaemonKind;
  /** The timeout for any wait, which covers the whole run and its settling time. */
  readonly #limitMs: number;
  readonly #report: (finding: string) => void;

  constructor(host: Host, kind: DaemonKind, limitMs: number, report: (finding: string) => void) {
    this.#host = host;
    this.#kind = kind;
    this.#limitMs = limitMs;
    this.#report = report;
    this.number = host.number;
  }

  get daemon(): DaemonNode {
    return this.#host.node;
  }

  /** The client of the running daemon, when it has joined. @throws Error when it could not */
  async sender(): Promise<StressClient> {
    const incarnation = this.#incarnations.at(-1)!;
    await incarnation.begun;
    if (incarnation.sender === undefined) throw new Error(`host ${this.number} has no client in the group`);
    return incarnation.sender;
  }

  /** Starts the daemon, and a client as soon as it can serve one. */
  start(options: DaemonOptions = {}): void {
    const incarnation = new Incarnation(this.#host.start(this.#kind, options));
    this.#incarnations.push(incarnation);
    void incarnation.daemon.process.exited.then((exit) => this.#ended(incarnation, exit));
    incarnation.begun = this.#startClient(incarnation).catch((error: unknown) => {
      if (!incarnation.ending) this.#report(`client of host ${this.number}: ${String(error)}`);
    });
  }

  /** Ends daemon and client; resolves when both are gone. */
  async end(signal: "SIGKILL" | "SIGTERM"): Promise<void> {
    const incarnation = this.#incarnations.at(-1)!;
    incarnation.expectedExit = signal === "SIGKILL" ? { code: null, signal } : { code: 0, signal: null };
    await incarnation.daemon.kill(signal);
    await incarnation.client?.kill("SIGKILL");
  }

  signal(signal: "SIGSTOP" | "SIGCONT"): void {
    this.daemon.process.signal(signal);
  }

  /**
   * Has the client send `count` more messages. Resolves when all have been delivered back to it, or when the daemon has
   * been stopped.
   */
  async send(count: number): Promise<void> {
    const incarnation = this.#incarnations.at(-1)!;
    const { sender } = incarnation;
    if (sender === undefined || incarnation.ending) return;
    const { history } = sender;
    const total = history.read().ownCount + count;
    try {
      sender.send(count);
      await sender.waitForSent(total, this.#limitMs);
      await sender.process.log.until(
        () => history.read().ownCount >= total || undefined,
        `${total} own messages`,
        { timeoutMs: this.#limitMs },
      );
    } catch (error) {
      if (!incarnation.ending) this.#report(String(error));
    }
  }

  /** Every client that has run here, with what it saw. */
  records(): ClientRecord[] {
    return this.#incarnations.flatMap((incarnation) => {
      const { daemon, sender } = incarnation;
      if (sender === undefined) return [];
      const rings = daemon.log.lines.flatMap((line) => FORMED.exec(line)?.[1] ?? []);
      const { history, seed, minLengthBytes, maxLengthBytes } = sender;
      const expectedContent = (counter: number) =>
        expectedStressLine(seed, counter, maxLengthBytes, minLengthBytes);
      const kind = this.#kind;
      return [{ history: history.read(), rings, expectedContent, kind, survived: !incarnation.ending }];
    });
  }

  /** Writes what its daemons and clients have printed into files of a directory. */
  keep(directory: string): void {
    mkdirSync(directory, { recursive: true });
    this.#incarnations.forEach(({ daemon, client }, index) => {
      const name = join(directory, `host${this.number}-${index + 1}-${this.#kind}`);
      writeFileSync(`${name}.daemon`, `${daemon.log.lines.join("\n")}\n`);
      if (client !== undefined) writeFileSync(`${name}.client`, `${client.log.lines.join("\n")}\n`);
    });
  }

  async #startClient(incarnation: Incarnation): Promise<void> {
    const { daemon } = incarnation;
    const limit = { timeoutMs: this.#limitMs };
    await daemon.log.until(() => daemon.ring.synchronised || undefined, "synchronised ring", limit);
    const seed = this.number * 1000 + this.#incarnations.length;
    const options: StressOptions = { group: "stress", seed, ...LENGTHS, joinTimeoutMs: this.#limitMs };
    incarnation.client = await launchStress(this.#host, this.#kind, options);
    if (incarnation.ending) await incarnation.client.kill("SIGKILL");
    incarnation.sender = await joinedStress(incarnation.client, this.#kind, options);
  }

  #ended(incarnation: Incarnation, exit: ProcessExit): void {
    const { expectedExit, daemon } = incarnation;
    if (expectedExit?.code === exit.code && expectedExit.signal === exit.signal) return;
    // SIGTERM kills a daemon that has no signal handlers yet. Ours installs them before its first log line.
    const early = this.#kind === "c" ? !daemon.log.lines.some(isOfTransport) : daemon.log.lines.length === 0;
    if (exit.signal === "SIGTERM" && incarnation.ending && early) return;
    this.#report(
      `${daemon.process.title} ended with ${exit.signal ?? `status ${exit.code}`}:\n${daemon.log.tail()}`,
    );
  }
}
