import { type Mode, SimulatedDisk, TICK_MS } from "@corosync/replica/internal/engine";
import { VALUES } from "@corosync/service/internal";
import { ReplicaChecker, type ReplicaWrite, valueOfWrite } from "../checkers/replica-checker.ts";
import { Violation } from "../checkers/violation.ts";
import type { Cluster } from "../cluster.ts";
import type { SimulatedNode } from "../node/simulated-node.ts";
import { SeededRandom } from "../runtime/seeded-random.ts";
import { RandomOperations } from "./random-operations.ts";
import { MAP, type ReplicaContext, ReplicaProcess } from "./replica-process.ts";
import type { Workload } from "./workload.ts";

const FIRST_PID = 1_000_000;
const KEYS = ["a", "b", "c", "d"];
/** The time allowed at the end for the last members to join and for all members to catch up. */
const DRAIN_MS = 8000;
/** The wall clocks show this when the run begins, except that of node 1, which is an hour ahead. */
const WALL_CLOCK_MS = 1e12;
const WRONG_CLOCK_MS = 3_600_000;

/**
 * Starts, closes and kills processes that write and read a shared map, restores an old
 * backup of node 1's disk now and then, and checks it all with `ReplicaChecker`.
 */
export class ReplicaWorkload implements Workload, ReplicaContext {
  readonly checker: ReplicaChecker;
  readonly mode: Mode;
  /** How often a backup was restored. */
  restores = 0;
  #cluster!: Cluster;
  readonly #random: SeededRandom;
  #processes: ReplicaProcess[] = [];
  #nextPid = FIRST_PID;
  readonly #deaths: number;
  readonly #diskMs: number;
  readonly #disks = new Map<number, SimulatedDisk>();
  #backup: SimulatedDisk | null = null;
  #writes = 0;
  readonly #operations = new RandomOperations((random) => this.#operate(random));

  /**
   * @param rate operations a second
   * @param options `deaths`: the fraction of operations that end a process; `diskMs`: as in the profile
   */
  constructor(
    seed: number,
    readonly rate: number,
    { deaths = 0.008, diskMs = 0 }: { deaths?: number; diskMs?: number } = {},
  ) {
    this.mode = diskMs > 0 ? "disk" : "memory";
    this.checker = new ReplicaChecker(this.mode);
    this.#deaths = deaths;
    this.#diskMs = diskMs;
    this.#random = new SeededRandom(seed ^ 0x2e91);
  }

  engines(): readonly [] {
    return [];
  }

  get nodeIds(): readonly number[] {
    return this.#cluster.ids;
  }

  /** The nodes whose replica takes writes now. */
  get writableNodes(): readonly number[] {
    return this.nodeIds.filter((id) =>
      this.#living().some(({ node, replica }) => node.nodeId === id && replica.readOnlyReason === null),
    );
  }

  start(cluster: Cluster): void {
    this.#cluster = cluster;
    this.#operations.start(cluster, this.#random, this.rate);
    this.#tick();
  }

  end(): void {
    this.#operations.ended = true;
  }

  async settled(cluster: Cluster): Promise<void> {
    const { scheduler } = cluster.context;
    await scheduler.runUntil(scheduler.nowMs + DRAIN_MS);
    const members = this.#living();
    const first = members[0]!;
    for (const { replica, pid, order, values } of members) {
      if (replica.readOnlyReason !== null)
        throw new Violation(
          "replica",
          `member ${pid} is read-only after the cluster has settled: ${JSON.stringify(replica.readOnlyReason)}`,
        );
      if (!replica.isIdle)
        throw new Violation("replica", `a call at member ${pid} still waits after the cluster has settled`);
      for (const value of values.values()) this.checker.value(VALUES.parse(value));
      if (`${order}` !== `${first.order}`)
        throw new Violation("replica", `member ${pid} differs after the cluster has settled`);
    }
    const values = [...first.values].map(
      ([key, value]) => [key, this.checker.value(VALUES.parse(value))] as const,
    );
    this.checker.finish(first, new Map(values));
  }

  /** What the wall clock of a node shows. */
  wallClockMs(nodeId: number): number {
    return WALL_CLOCK_MS + this.#nowMs + (nodeId === 1 && this.nodeIds.length > 1 ? WRONG_CLOCK_MS : 0);
  }

  /** Ends the simulation with this error. */
  failed(error: unknown): void {
    this.#cluster.context.scheduler.fail(error);
  }

  later(process: ReplicaProcess, work: () => void): void {
    const { scheduler } = this.#cluster.context;
    const run = (): void => {
      if (process.gone) return;
      if (process.node.paused) scheduler.queue.after(process.node.pausedForMs, run);
      else {
        scheduler.settlePromises();
        work();
      }
    };
    scheduler.queue.after(this.#random.next() * this.#diskMs, run);
  }

  get #nowMs(): number {
    return this.#cluster.context.scheduler.nowMs;
  }

  #living(): readonly ReplicaProcess[] {
    this.#processes = this.#processes.filter(({ gone }) => !gone);
    for (const id of this.nodeIds)
      this.checker.runs(
        id,
        this.#processes.some(({ node }) => node.nodeId === id),
        this.#nowMs,
      );
    return this.#processes;
  }

  #operate(random: SeededRandom): void {
    const node = this.#cluster.node(random.pick(this.#cluster.ids));
    if (!node.alive || node.paused) return;
    this.#cluster.context.scheduler.settlePromises();
    const here = this.#living().filter((other) => other.node === node);
    const process = here[random.below(Math.max(1, here.length))];
    if (process === undefined) {
      if (random.chance(0.5)) this.#startProcess(node);
    } else if (process.isClosing) return;
    else if (random.chance(this.#deaths)) this.#endProcess(process, random);
    else if (this.mode !== "disk" && here.length < 2 && random.chance(2 * this.#deaths))
      this.#startProcess(node);
    else if (random.chance(0.25)) {
      const check = this.checker.read();
      process.read(() => check(process));
    } else this.#write(process, random);
  }

  /** Closes or kills a process. If processes have disks, it sometimes kills all of them at once. */
  #endProcess(process: ReplicaProcess, random: SeededRandom): void {
    if (random.chance(0.5)) process.close();
    else
      for (const each of this.mode === "disk" && random.chance(0.3) ? this.#living() : [process]) each.kill();
  }

  #startProcess(node: SimulatedNode): void {
    const chance = new SeededRandom(this.#random.below(0x1_0000_0000));
    const process = new ReplicaProcess(node, this.#nextPid++, this, chance, this.#diskOf(node));
    this.#processes.push(process);
    this.checker.runs(node.nodeId, true, this.#nowMs);
    node.workloadProcesses = [...node.workloadProcesses.filter(({ gone }) => !gone), process];
    this.#cluster.context.scheduler.settlePromises();
    process.join().catch(() => process.kill());
  }

  /** Returns the node's disk as its previous process left it, or an older backup of it. */
  #diskOf({ nodeId }: SimulatedNode): SimulatedDisk | null {
    if (this.mode !== "disk") return null;
    let disk = this.#disks.get(nodeId) ?? new SimulatedDisk();
    if (this.#random.chance(0.25)) disk.killProgram();
    else disk.cutPower((limit) => this.#random.below(limit));
    if (nodeId === 1 && this.#backup !== null && this.#random.chance(0.5)) {
      disk = this.#backup.backUp();
      this.restores++;
    }
    this.#disks.set(nodeId, disk);
    return disk;
  }

  #write(process: ReplicaProcess, random: SeededRandom): void {
    const id = ++this.#writes;
    const key = random.pick(KEYS);
    const entry = process.values.get(key);
    const known = entry === undefined ? null : this.checker.value(VALUES.parse(entry));
    const write: ReplicaWrite = { id, key, expected: random.chance(0.5) ? known : undefined, value: id };
    this.checker.began(write, this.#nowMs);
    const { expected } = write;
    const expect: [string, number | null][] =
      expected === undefined ? [] : [[key, expected === null ? 0 : null]];
    const values = [...(expected == null ? [] : [expected]), id].map(textOf);
    process.propose(id, [MAP, ["update", [expect, [], [key], null]]], values, (result) =>
      this.checker.ended(id, result, this.#nowMs, process, this.nodeIds.length),
    );
  }

  /** Ticks all replicas and compares their states. After the load has ended, it also restarts dead processes. */
  #tick(): void {
    const { scheduler } = this.#cluster.context;
    scheduler.queue.after(TICK_MS, () => {
      scheduler.settlePromises();
      const isMissing = (node: SimulatedNode) => !this.#living().some((process) => process.node === node);
      const running = this.#cluster.nodes.filter(({ alive, paused }) => alive && !paused);
      if (this.#operations.ended) for (const node of running.filter(isMissing)) this.#startProcess(node);
      const living = this.#living();
      const isReady = ({ replica, isClosing }: ReplicaProcess) => replica.isReady && !isClosing;
      const isSettled = living.every(
        (process) => isReady(process) && process.replica.readOnlyReason === null && process.replica.isIdle,
      );
      // Once all nodes vote, the others are a majority without node 1, so its disk can be lost.
      if (isSettled && this.mode === "disk" && living.length === this.nodeIds.length && living.length > 2)
        if (living.every(({ replica }) => replica.members.length === living.length))
          this.#backup ??= this.#disks.get(1)!.backUp();
      for (const process of living) {
        if (this.#operations.ended) process.stepClock();
        const answering = living.filter(
          ({ node }) => !node.paused && process.ringNodes.includes(node.nodeId),
        );
        if (process.node.paused || new Set(answering.map(({ node }) => node)).size * 2 > this.nodeIds.length)
          process.majorityMs = process.monotonicMs();
        if (process.node.paused) continue;
        // Ticks make heartbeats, but at the end an idle ring has to stay quiet.
        if (this.#operations.ended && isSettled) process.replica.flush(true);
        else process.tick();
        this.#check(process);
      }
      this.#tick();
    });
  }

  #check(process: ReplicaProcess): void {
    const { order, epoch, compared, pid, replica } = process;
    this.checker.compare(process, order === compared.order && epoch === compared.epoch ? compared.count : 0);
    process.compared = { count: order.length, order, epoch };
    if (replica.readOnlyReason === null)
      this.checker.writable(pid, process.monotonicMs() - process.majorityMs);
    // No simulated clock runs twice as fast as it should.
    this.checker.time(pid, replica.timeMs - WALL_CLOCK_MS - this.#nowMs, this.#nowMs + TICK_MS);
  }
}

function textOf(writeId: number): string {
  return VALUES.stringify(valueOfWrite(writeId));
}
