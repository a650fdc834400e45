import { getPriority, setPriority } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { compileCProgram } from "../c-programs.ts";
import type { ConfigOptions } from "../corosync-conf.ts";
import type { DaemonKind, DaemonNode } from "../daemon-node.ts";
import { createLab, type Lab } from "../lab.ts";
import { loggedAtMs, MembershipLog } from "../membership-log.ts";
import { buildSites } from "../sites.ts";
import type { LabCase, LabFault } from "./lab-case.ts";
import { breakNetwork } from "./network-faults.ts";
import { PauseWatch } from "./pause-watch.ts";

/** The daemons of a run. */
export interface Contender {
  readonly name: string;
  readonly kind: DaemonKind;
  /** The daemon of the unstable nodes, if it is another one. */
  readonly unstableKind?: DaemonKind;
  readonly totem?: ConfigOptions["totem"];
}

/** What is compared, in milliseconds. */
export interface Figures {
  /** The longest time for which a program got none of its messages back, less the interval between them. */
  readonly pauseMs: number;
  /** From the end of the last fault until the ring of all nodes that lasted. Infinity if there was none. */
  readonly mergeMs: number;
  /** Present if the case has unstable nodes. */
  readonly unstable?: {
    /** The sum of a program's pauses of more than a second while they were unstable, on the worst of the other nodes. */
    readonly outageMs: number;
    /** Whether a healthy node has formed a ring without another one. */
    readonly excludesHealthy: boolean;
  };
}

/** What the sender on a host saw. Times are those of `Date.now`, in ascending order. */
export interface HostTrace {
  /** When its own messages came back. */
  readonly deliveriesMs: readonly number[];
  /** Each daemon starts without quorum. */
  readonly quorum: readonly { readonly atMs: number; readonly quorate: boolean }[];
  readonly endMs: number;
}

export interface RunResult extends Figures {
  /** One for each host, in the order of their numbers. */
  readonly traces: readonly HostTrace[];
  /** The faults and the daemons' logs, in the order of time. */
  readonly log: readonly string[];
}

/** How long a run waits for its first ring, and for a lasting one after the last fault. */
const RING_LIMIT_MS = 60_000;
/** The time that knet needs to find the path MTU. */
const WARM_UP_MS = 3000;
/** At first C multiplies the timeout of a link by up to ten (spec knet 5.5), which would hide a flapping one. */
const UNSTABLE_WARM_UP_MS = 20_000;
/** The least time that a run continues after its last fault. A short fault may end the ring a token timeout later. */
const AFTERMATH_MS = 7000;
/** The least time that a run is measured. */
const RUN_MS = 15_000;
/** A ring has lasted when it is this old, and no program has waited for this long. */
const STABLE_MS = 2000;
const POLL_MS = 250;
const NICE = -10;

/**
 * Lets this thread and all programs that it starts precede other work on the machine, which should not count as a pause.
 * A priority in corosync.conf would let running daemons starve the senders and the daemons that are starting.
 * @returns a function that undoes it
 */
export function raisePriority(): () => void {
  const original = getPriority();
  setPriority(Math.min(original, NICE));
  return () => setPriority(original);
}

/**
 * Runs a case in a lab of its own.
 * @param ready called when the first ring has lasted; the load and the faults wait for its result
 */
export async function runCase(
  labCase: LabCase,
  contender: Contender,
  ready?: () => Promise<unknown>,
): Promise<RunResult> {
  const programFile = await compileCProgram("cpg-stall");
  await using lab = await createLab(labCase.nodeCount);
  return await new CaseRun(lab, labCase, contender, programFile).run(ready);
}

/** Groups the repetitions of each fault, in the order of time. */
function seriesOf(faults: readonly LabFault[]): LabFault[][] {
  const series = new Map<string, LabFault[]>();
  for (const fault of faults.toSorted((a, b) => a.atMs - b.atMs)) {
    const key = JSON.stringify({ ...fault, atMs: 0, forMs: 0 });
    series.set(key, [...(series.get(key) ?? []), fault]);
  }
  return [...series.values()];
}

function sleepUntil(timeMs: number): Promise<void> {
  return sleep(Math.max(0, timeMs - Date.now()));
}

/** Takes processor time from one daemon. Busy programs would take it from the other labs too. */
async function starve({ process }: DaemonNode, stoppedMs: number, forMs: number): Promise<void> {
  for (const endMs = Date.now() + forMs; Date.now() < endMs; await sleep(1)) {
    process.signal("SIGSTOP");
    await sleepUntil(Math.min(Date.now() + stoppedMs, endMs));
    process.signal("SIGCONT");
  }
}

class CaseRun {
  readonly #senders: { readonly node: number; readonly watch: PauseWatch }[] = [];
  readonly #events: string[] = [];

  constructor(
    readonly lab: Lab,
    readonly labCase: LabCase,
    readonly contender: Contender,
    readonly programFile: string,
  ) {}

  async run(ready?: () => Promise<unknown>): Promise<RunResult> {
    await this.#build();
    const { unstable } = this.labCase;
    for (const node of this.lab.numbers) this.#startDaemon(node);
    if ((await this.#lastingRing(Date.now(), unstable ? UNSTABLE_WARM_UP_MS : WARM_UP_MS)) === Infinity) {
      // A broken lab would otherwise pass every case.
      if (this.contender.kind === "c")
        throw new Error(`C formed no first ring:\n${this.lab.node(1).log.tail()}`);
      return this.#result(Infinity);
    }
    await ready?.();
    const startedMs = Date.now();
    for (const node of this.lab.numbers) this.#startSender(node);
    await Promise.all(seriesOf(this.labCase.faults).map((series) => this.#injectAll(series, startedMs)));
    const repairedMs = Date.now();
    if (unstable) await sleepUntil(startedMs + unstable.forMs);
    const outageMs = Math.max(0, ...this.#watches.map(({ watch }) => watch.outageMs));
    const formedMs = await this.#lastingRing(
      repairedMs,
      Math.max(AFTERMATH_MS, startedMs + RUN_MS - repairedMs),
    );
    const result = this.#result(Math.max(0, formedMs - repairedMs));
    if (!unstable) return result;
    return {
      ...result,
      unstable: { outageMs, excludesHealthy: this.#wereSeparated(unstable.healthy, startedMs) },
    };
  }

  /** Whether one of these nodes has formed a ring without another one since that time. */
  #wereSeparated(nodes: readonly number[], sinceMs: number): boolean {
    return nodes.some((node) => {
      const lines: string[] = [];
      const log = new MembershipLog(lines);
      return this.lab.node(node).log.lines.some((line) => {
        lines.push(line);
        const { formedAtMs, members } = log.read();
        return formedAtMs >= sinceMs && nodes.some((other) => !members.includes(other));
      });
    });
  }

  #isUnstable(node: number): boolean {
    return this.labCase.unstable?.nodes.includes(node) ?? false;
  }

  #startDaemon(node: number): DaemonNode {
    const { kind, unstableKind = kind } = this.contender;
    return this.lab.host(node).start(this.#isUnstable(node) ? unstableKind : kind);
  }

  async #build(): Promise<void> {
    const { lab } = this;
    const { links, sites } = this.labCase;
    for (let link = 1; link < links; link++) await lab.addLink(link);
    // Queues and firewalls must see single datagrams, as on a wire.
    for (const host of lab.hosts) await host.run(["ip", "link", "set", "eth0", "gso_max_segs", "1"]);
    await buildSites(lab, sites);
    lab.writeConfig({
      ...(links > 0 && { transport: "knet", links, crypto: { cipher: "aes256", hash: "sha256" } }),
      votequorum: true,
      totem: { ...this.contender.totem },
    });
  }

  /** Waits at least `leastMs`, and returns when the ring of all nodes that has lasted was complete, or Infinity. */
  async #lastingRing(sinceMs: number, leastMs: number): Promise<number> {
    await sleep(leastMs);
    for (; ; await sleep(POLL_MS)) {
      const formedMs = this.#wholeSinceMs();
      const flows = this.#watches.every(({ watch }) => watch.currentMs < STABLE_MS);
      const isStable = flows && Date.now() - formedMs >= STABLE_MS;
      if (isStable || Date.now() - sinceMs >= RING_LIMIT_MS) return formedMs;
    }
  }

  /** Since when all daemons have been running and synchronized in one ring, or Infinity if they are not. */
  #wholeSinceMs(): number {
    const nodes = this.lab.hosts.map(({ node }) => node);
    const { ringId } = nodes[0]!.ring;
    const isWhole = nodes.every(
      ({ process, ring }) =>
        process.running &&
        ring.synchronised &&
        ring.ringId === ringId &&
        ring.members.length === nodes.length,
    );
    return isWhole ? Math.max(...nodes.map(({ ring }) => ring.completedAtMs)) : Infinity;
  }

  #startSender(node: number): void {
    const sender = this.labCase.senders.find((one) => one.node === node);
    if (sender === undefined) return;
    const watch = new PauseWatch(this.lab.host(node), this.programFile, sender);
    this.#senders.push({ node, watch });
  }

  /** The senders whose pauses count. The one on an unstable node is not stopped, but ends with its daemon. */
  get #watches() {
    return this.#senders.filter(({ node }) => !this.#isUnstable(node));
  }

  #traceOf(node: number): HostTrace {
    const lines = this.lab.host(node).nodes.flatMap(({ log }) => log.lines);
    return {
      deliveriesMs: this.#senders.flatMap((one) => (one.node === node ? one.watch.deliveriesMs : [])),
      quorum: lines
        .filter((line) => /Using quorum provider|within the (?:non-)?primary component/.test(line))
        .map((line) => ({ atMs: loggedAtMs(line), quorate: line.includes("the primary") })),
      endMs: Date.now(),
    };
  }

  /** A repair takes time, above all a restart, so the next fault of a series may have to be shortened or left out. */
  async #injectAll(series: readonly LabFault[], startedMs: number): Promise<void> {
    for (const fault of series) {
      await sleepUntil(startedMs + fault.atMs);
      const forMs = startedMs + fault.atMs + fault.forMs - Date.now();
      if (forMs > 0 || fault === series[0]) await this.#inject({ ...fault, forMs: Math.max(0, forMs) });
    }
  }

  /** Resolves when the fault has been repaired. */
  async #inject(fault: LabFault): Promise<void> {
    this.#note(`fault begins: ${JSON.stringify(fault)}`);
    const repair = await breakNetwork(this.lab, this.labCase.links, fault);
    const resume = "node" in fault ? await this.#stopDaemon(fault.kind, fault.node) : null;
    if (fault.kind === "starve") await starve(this.lab.node(fault.node), fault.stoppedMs, fault.forMs);
    else await sleep(fault.forMs);
    await repair();
    await resume?.();
    this.#note(`fault ends: ${JSON.stringify(fault)}`);
  }

  /** Stops a daemon and its sender, if the fault does that. Returns the function that brings both back. */
  async #stopDaemon(kind: LabFault["kind"], node: number): Promise<(() => Promise<void>) | null> {
    if (kind === "loss" || kind === "carrier" || kind === "starve") return null;
    const host = this.lab.host(node);
    for (const one of this.#watches) if (one.node === node) one.watch.end();
    if (kind === "pause") host.node.process.signal("SIGSTOP");
    else if (kind === "leave") await this.#leave(node);
    else await host.node.kill();
    return async () => {
      if (kind === "pause") host.node.process.signal("SIGCONT");
      else await this.#startDaemon(node).waitForLog(/A new membership/, { timeoutMs: RING_LIMIT_MS });
      if (kind !== "pause" || !this.#isUnstable(node)) this.#startSender(node);
    };
  }

  /** Like a service manager, kills a daemon that does not stop. C cannot while it has no ring. */
  async #leave(node: number): Promise<void> {
    const daemon = this.lab.node(node);
    daemon.process.signal("SIGTERM");
    await Promise.race([daemon.process.exited, sleep(AFTERMATH_MS, null, { ref: false })]);
    await daemon.kill();
  }

  #note(text: string): void {
    const now = new Date();
    this.#events.push(`${now.toTimeString().slice(0, 8)}${now.toISOString().slice(19, 23)} ${text}`);
  }

  #result(mergeMs: number): RunResult {
    for (const { node, watch } of this.#watches) {
      watch.end();
      this.#note(`node ${node}: the longest pause was ${Math.round(watch.longestMs)} ms`);
    }
    const logs = this.lab.hosts.flatMap(({ number, nodes }) =>
      nodes.flatMap(({ log }) =>
        log.lines.map((line) => line.replace(/^(?:\w{3} \d\d (\S+) )?/, `$1 node ${number} `)),
      ),
    );
    const time = (line: string) => line.slice(0, line.indexOf(" "));
    return {
      pauseMs: Math.max(0, ...this.#watches.map(({ watch }) => watch.longestMs)),
      mergeMs,
      traces: this.lab.numbers.map((node) => this.#traceOf(node)),
      log: [...this.#events, ...logs].sort((a, b) => time(a).localeCompare(time(b))),
    };
  }
}
