import type { Cluster } from "../cluster.ts";
import { PROFILES, type Profile } from "../profile.ts";
import type { TraceEvent, TraceReader } from "../runtime/trace.ts";
import { runSimulation } from "../simulation.ts";
import type { Workload } from "../workloads/workload.ts";
import type { Fault } from "./fault.ts";

/** When the faults of a scenario begin. By then the ring has formed and all links are up. */
export const FAULT_MS = 15_000;
const JOIN_MS = 10_000;
const PID = 1;

/** A cluster with Corosync's default timeouts, in which one program watches what faults do to its messages. */
export interface Scenario {
  /** The number of nodes. Default 3. */
  readonly nodeCount?: number;
  /** The differences from a calm network without load. */
  readonly profile?: Partial<Profile>;
  readonly faults: readonly Fault[];
  /** How long the run goes on after `FAULT_MS`, in seconds. */
  readonly seconds: number;
  /** The node on which the program runs. Default 1. */
  readonly observer?: number;
  /** The time between the program's messages, and their length. Default 10 ms and 8 bytes. */
  readonly sendIntervalMs?: number;
  readonly messageBytes?: number;
  /** The seed, which also selects the link mode of knet. The default selects "passive". */
  readonly seed?: number;
}

/** What happened from `FAULT_MS` on. Times count from then, in milliseconds. */
export interface ScenarioOutcome {
  /** The longest time for which the program had sent a message and got none of its own back. */
  readonly stallMs: number;
  /** The rings that nodes installed, in order. */
  readonly rings: readonly { readonly atMs: number; readonly nodeId: number; readonly members: string }[];
  readonly log: readonly { readonly atMs: number; readonly nodeId: number; readonly text: string }[];
  /** The tokens that nodes received, and those that they sent again. */
  readonly tokens: number;
  readonly tokenRetransmissions: number;
}

/**
 * Runs a scenario under all checkers of the simulator.
 * @throws Violation when a checker finds one
 */
export async function runScenario(scenario: Scenario, reader?: TraceReader): Promise<ScenarioOutcome> {
  const { nodeCount = 3, faults, seconds, seed = 1 } = scenario;
  const observer = new Observer(scenario);
  const { violation } = await runSimulation({
    seed,
    nodeCount,
    durationMs: FAULT_MS + seconds * 1000,
    profile: { ...PROFILES.calm, load: 0, ...scenario.profile },
    faults,
    settles: false,
    workload: observer,
    check: (event) => observer.record(event),
    ...(reader && { reader }),
  });
  if (violation !== null) throw violation;
  return observer;
}

class Observer implements Workload, ScenarioOutcome {
  stallMs = 0;
  readonly rings: ScenarioOutcome["rings"][number][] = [];
  readonly log: ScenarioOutcome["log"][number][] = [];
  tokens = 0;
  tokenRetransmissions = 0;
  readonly #nodeId: number;
  #cluster!: Cluster;
  #outstanding = 0;
  #waitsSinceMs = 0;

  constructor(private readonly scenario: Scenario) {
    this.#nodeId = scenario.observer ?? 1;
  }

  engines(): [] {
    return [];
  }

  start(cluster: Cluster): void {
    const { sendIntervalMs = 10, messageBytes = 8 } = this.scenario;
    const { scheduler } = cluster.context;
    const node = cluster.node(this.#nodeId);
    this.#cluster = cluster;
    const send = (): void => {
      scheduler.settlePromises();
      node.clients.find(({ pid }) => pid === PID)?.send(messageBytes, 1);
      scheduler.queue.after(sendIntervalMs, send);
    };
    scheduler.queue.after(JOIN_MS, () => {
      node.connect(PID, "observer");
      send();
    });
    scheduler.queue.after(FAULT_MS, () => {
      for (const { totem } of cluster.nodes) totem.clearCounters();
    });
  }

  record({ nowMs, nodeId, kind, text }: TraceEvent): void {
    const atMs = nowMs - FAULT_MS;
    const name = `${this.#nodeId}/${PID} `;
    if (kind === "send" && text.startsWith(name)) {
      if (this.#outstanding++ === 0) this.#waitsSinceMs = nowMs;
    } else if (kind === "deliver" && text.startsWith(`${name}gets ${name}`)) {
      this.#noteWait(nowMs);
      this.#outstanding--;
    } else if (atMs >= 0 && kind === "regular")
      this.rings.push({ atMs, nodeId, members: text.split(": ")[1]! });
    else if (atMs >= 0 && kind === "log") this.log.push({ atMs, nodeId, text });
  }

  #noteWait(nowMs: number): void {
    if (nowMs >= FAULT_MS) this.stallMs = Math.max(this.stallMs, nowMs - this.#waitsSinceMs);
    this.#waitsSinceMs = nowMs;
  }

  end(): void {
    if (this.#outstanding > 0) this.#noteWait(this.#cluster.context.scheduler.nowMs);
    for (const { totem } of this.#cluster.nodes) {
      this.tokens += totem.counters.orf_token_rx;
      this.tokenRetransmissions += totem.counters.token_retx;
    }
  }

  async settled(): Promise<void> {}
}
