import { setTimeout as pause } from "node:timers/promises";
import type { ConfigOptions } from "../corosync-conf.ts";
import type { DaemonKind, DaemonNode } from "../daemon-node.ts";
import { createLab, type Lab } from "../lab.ts";
import { disagreements } from "./agreement.ts";
import { CHURN_PERIOD_MS, churn } from "./churn.ts";
import { checkMemory, MEMORY_REPORT_ARGS, WARM_UP_CHANGES } from "./memory.ts";
import { describeFault, type Fault, faultSchedule, type ScheduledFault } from "./schedule.ts";
import { StressNode } from "./stress-node.ts";

export interface StressRunOptions {
  readonly seed: number;
  readonly minutes: number;
  /**
   * In place of the load and the random faults, one more node and many clients come and go, and the daemons must not leak
   * memory. It needs udpu and our daemons. Default false.
   */
  readonly churn?: boolean;
  /** See `disagreements`. Default true. */
  readonly synchronyWithC?: boolean;
  /** Daemons of hosts 1, 2, 3, … Default two of C and three of ours. */
  readonly mix?: readonly DaemonKind[];
  /** Default "knet", with two encrypted links. */
  readonly transport?: StressTransport;
  /** Default 1000. */
  readonly tokenTimeoutMs?: number;
  /** Whether daemons log debug lines. Default false. */
  readonly debug?: boolean;
  /** A directory for the output of all daemons and clients; none is kept by default. */
  readonly keepIn?: string;
  /** Called with a line for each action as it happens. */
  readonly note?: (line: string) => void;
}

/** The transports that the ring of a stress run can have. */
export type StressTransport = "knet" | "udpu";

export interface StressResult {
  /** The violated guarantees; empty if there are none. */
  readonly findings: readonly string[];
  /** The injected faults, with their times. */
  readonly journal: readonly string[];
  readonly messages: number;
  /** Rings that some daemon has formed. */
  readonly rings: number;
}

const DEFAULT_MIX: readonly DaemonKind[] = ["c", "ts", "c", "ts", "ts"];
const NETWORKS: Readonly<Record<StressTransport, ConfigOptions>> = {
  knet: { transport: "knet", links: 2, crypto: { cipher: "aes256", hash: "sha256" } },
  udpu: { transport: "udpu" },
};
const TOKEN_MS = 1000;
/** The time allowed for the ring to merge and deliver pending messages. An idle machine needs five seconds. */
const SETTLE_MS = 120_000;
/** How long the daemons rest before their resident memory is judged. V8 shrinks its young generation in that time. */
const IDLE_MS = 45_000;
const PAUSE_MAX_MS = 150;
const SMALL_BATCH = 8;
const LARGE_BATCH = 120;

/**
 * A mixed ring under stress: every node has a client that sends all the time, while daemons are killed,
 * stopped and paused and the network is cut and lossy, by a schedule that follows from the seed. Then all
 * faults end, and the nodes must agree (`disagreements`).
 */
export async function runStress(options: StressRunOptions): Promise<StressResult> {
  const mix = options.mix ?? DEFAULT_MIX;
  await using lab = await createLab(options.churn ? mix.length + 1 : mix.length);
  await lab.addLink(1);
  lab.writeConfig({
    ...NETWORKS[options.transport ?? "knet"],
    tokenTimeoutMs: options.tokenTimeoutMs ?? TOKEN_MS,
    debug: options.debug ?? false,
  });
  return await new StressRun(lab, mix, options).run();
}

class StressRun {
  readonly #nodes: readonly StressNode[];
  readonly #findings: string[] = [];
  readonly #journal: string[] = [];
  readonly #startMs = performance.now();
  #quiet = false;
  readonly #lab: Lab;
  readonly #options: StressRunOptions;

  constructor(lab: Lab, mix: readonly DaemonKind[], options: StressRunOptions) {
    this.#lab = lab;
    this.#options = options;
    const limitMs = options.minutes * 60_000 + 2 * SETTLE_MS;
    this.#nodes = mix.map(
      (kind, index) =>
        new StressNode(lab.host(index + 1), kind, limitMs, (text) => this.#findings.push(text)),
    );
  }

  async run(): Promise<StressResult> {
    try {
      if (this.#options.churn) await this.#churn();
      else await this.#loadAndFaults();
      await this.#finalMessages();
      await this.#oneRing();
    } catch (error) {
      this.#findings.push(error instanceof Error ? error.message : String(error));
    }
    this.#quiet = true;
    const records = this.#nodes.flatMap((node) => node.records());
    this.#findings.push(...disagreements(records, this.#options.synchronyWithC));
    for (const node of this.#nodes) await node.end("SIGTERM");
    if (this.#options.keepIn !== undefined) for (const node of this.#nodes) node.keep(this.#options.keepIn);
    const daemons = this.#lab.hosts.flatMap((host) => host.nodes);
    this.#findings.push(...daemons.flatMap(loggedErrors));
    return {
      findings: this.#findings,
      journal: this.#journal,
      messages: records.reduce((sum, { history }) => sum + history.ownCount, 0),
      rings: new Set(records.flatMap(({ rings }) => rings)).size,
    };
  }

  async #loadAndFaults(): Promise<void> {
    for (const node of this.#nodes) node.start();
    await this.#oneRing();
    const load = this.#nodes.map((node) => this.#sendLoad(node));
    await this.#faults();
    await this.#oneRing();
    this.#note("one ring again");
    this.#quiet = true;
    await Promise.all(load);
  }

  async #churn(): Promise<void> {
    const { minutes, tokenTimeoutMs = TOKEN_MS } = this.#options;
    for (const node of this.#nodes) node.start({ nodeArgs: MEMORY_REPORT_ARGS });
    await this.#oneRing();
    await churn(this.#lab, WARM_UP_CHANGES + (minutes * 60_000) / CHURN_PERIOD_MS, tokenTimeoutMs);
    await this.#oneRing();
    await pause(IDLE_MS);
    for (const { number, daemon } of this.#nodes) {
      const { passed, text } = checkMemory(daemon.log.lines);
      this.#note(`node ${number}: ${text}`);
      if (!passed) this.#findings.push(`node ${number}: ${text}`);
    }
  }

  /** Sends batch after batch, each once the last has come back. Most are small; some overfill the queues. */
  async #sendLoad(node: StressNode): Promise<void> {
    for (let turn = 0; !this.#quiet; turn++) {
      await node.send(turn % 8 === 7 ? LARGE_BATCH : 1 + (turn % SMALL_BATCH));
      await pause(Math.random() * PAUSE_MAX_MS);
    }
  }

  async #faults(): Promise<void> {
    const { seed, minutes, tokenTimeoutMs = TOKEN_MS } = this.#options;
    const { processes, network } = faultSchedule({
      seed,
      hostCount: this.#nodes.length,
      durationMs: minutes * 60_000,
      tokenTimeoutMs,
    });
    await Promise.all([this.#doInTurn(processes), this.#doInTurn(network)]);
  }

  async #doInTurn(faults: readonly ScheduledFault[]): Promise<void> {
    const originMs = performance.now();
    const until = (timeMs: number) => pause(Math.max(0, originMs + timeMs - performance.now()));
    for (const { fault, startMs, endMs } of faults) {
      await until(startMs);
      this.#note(describeFault(fault));
      await this.#begin(fault);
      await until(endMs);
      this.#note(`end: ${describeFault(fault)}`);
      await this.#end(fault);
    }
  }

  async #begin(fault: Fault): Promise<void> {
    switch (fault.kind) {
      case "cut":
        return await this.#lab.cut(...fault.parts);
      case "loss":
        await Promise.all(fault.hosts.map((host) => this.#lab.loss(host, fault.fraction)));
        return;
      case "pause":
        for (const node of this.#at(fault.hosts)) node.signal("SIGSTOP");
        return;
      default: {
        const signal = fault.kind === "kill" ? "SIGKILL" : "SIGTERM";
        await Promise.all(this.#at(fault.hosts).map((node) => node.end(signal)));
      }
    }
  }

  async #end(fault: Fault): Promise<void> {
    switch (fault.kind) {
      case "cut":
      case "loss":
        return await this.#lab.heal();
      case "pause":
        for (const node of this.#at(fault.hosts)) node.signal("SIGCONT");
        return;
      default:
        for (const node of this.#at(fault.hosts)) node.start();
    }
  }

  #at(hosts: readonly number[]): StressNode[] {
    return this.#nodes.filter((node) => hosts.includes(node.number));
  }

  /** Waits until all nodes are in one synchronised ring of all. @throws Error when that takes too long */
  async #oneRing(): Promise<void> {
    const deadline = performance.now() + SETTLE_MS;
    const members = this.#nodes.map((node) => node.number);
    for (;;) {
      for (const { daemon } of this.#nodes) {
        await daemon.waitForMembers(members, Math.max(0, deadline - performance.now()));
      }
      const rings = this.#nodes.map(({ daemon }) => daemon.ring);
      const ringIds = new Set(rings.map(({ ringId }) => ringId));
      const whole = rings.every((ring) => ring.synchronised && ring.members.join() === members.join());
      if (ringIds.size === 1 && whole) return;
      if (performance.now() > deadline)
        throw new Error(`the nodes did not merge; they are on rings ${[...ringIds]}`);
      // A node's latest log lines may still be in the pipe, so wait briefly and check again.
      await pause(10);
    }
  }

  /** Waits until every client has a final message from every other, which shows that all earlier ones arrived. */
  async #finalMessages(): Promise<void> {
    const limit = { timeoutMs: SETTLE_MS };
    const senders = await Promise.all(this.#nodes.map((node) => node.sender()));
    const addresses = senders.map(({ history }) => history.address).sort();
    for (const { kind, process, history } of senders) {
      const whole = () => isComplete(history.read().members.split(" "), addresses, kind) || undefined;
      await process.log.until(whole, `group of ${addresses}`, limit);
    }
    const lines = await Promise.all(
      this.#nodes.map(async (node, index) => {
        const { nodeId, pid, history } = senders[index]!;
        const counter = history.read().ownCount;
        await node.send(1);
        return new RegExp(`^message ${nodeId} ${pid} ${counter} `);
      }),
    );
    await Promise.all(
      senders.flatMap((client) => lines.map((line) => client.process.waitForLog(line, limit))),
    );
  }

  #note(what: string): void {
    const line = `${((performance.now() - this.#startMs) / 1000).toFixed(1)} s: ${what}`;
    this.#journal.push(line);
    this.#options.note?.(line);
  }
}

/**
 * Whether the group has all clients. C may also keep processes of a killed daemon
 * (spec services 11).
 */
function isComplete(members: readonly string[], clients: readonly string[], kind: DaemonKind): boolean {
  const complete = clients.every((address) => members.includes(address));
  return complete && (kind === "c" || members.length === clients.length);
}

const SERIOUS = / (?:error|crit|alert|emerg)\s+\[/;

/** Lines that no daemon should write, whatever the network does. */
function loggedErrors({ log }: DaemonNode): string[] {
  return log.lines.filter((line) => SERIOUS.test(line)).map((line) => `${log.title} logged: ${line}`);
}
