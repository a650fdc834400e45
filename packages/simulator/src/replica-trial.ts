import { MemoryDisk, MemoryLines } from "@corosync/replica";
import type { Cluster } from "./cluster.ts";
import { ReplicaChecker, type ReplicaWrite } from "./replica-checker.ts";
import { ReplicaProcess, type ReplicaWorld } from "./replica-process.ts";
import { SeededRandom } from "./seeded-random.ts";
import type { ServiceTrial } from "./service-trial.ts";
import type { SimulatedNode } from "./simulated-node.ts";
import { Violation } from "./violation.ts";

const FIRST_PID = 1_000_000;
const KEYS = ["a", "b", "c", "d"];
const TICK_MS = 250;
/** Periods of this length alternate between writes on all nodes and writes on one node, which lead to a solo. */
const PERIOD_MS = 2000;
/** The longest delay of a message on a line, and the chance that it breaks the line. */
const LINE = { delayMs: 40, breaks: 0.002 };
/** The time allowed at the end for the last members to join and for all members to catch up. */
const DRAIN_MS = 8000;

/** Starts and kills processes that write to a shared map, and checks them with `ReplicaChecker`. */
export class ReplicaTrial implements ServiceTrial, ReplicaWorld {
  readonly checker: ReplicaChecker;
  readonly lines = new MemoryLines<ReplicaProcess>((from, to, arrive) =>
    this.later(to, () => arrive(this.#breaksLine(from, to)), LINE.delayMs),
  );
  #cluster!: Cluster;
  readonly #random: SeededRandom;
  #processes: ReplicaProcess[] = [];
  #nextPid = FIRST_PID;
  readonly #deaths: number;
  readonly #diskMs: number;
  readonly #disks = new Map<number, MemoryDisk>();
  #writes = 0;
  #ended = false;
  /** The ticks that remain after the load has ended, in which a solo with a broken line is noticed. */
  #lastTicks = 4;

  /**
   * @param rate operations a second
   * @param options `deaths`: the fraction of operations that kill a process; `diskMs`: as in the profile
   */
  constructor(
    seed: number,
    readonly rate: number,
    { deaths = 0.004, diskMs = 0 }: { readonly deaths?: number; readonly diskMs?: number } = {},
  ) {
    this.checker = new ReplicaChecker(diskMs > 0);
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
      this.#living().some(({ node, replica }) => node.nodeId === id && replica.writable),
    );
  }

  start(cluster: Cluster): void {
    this.#cluster = cluster;
    this.#next();
    this.#tick();
  }

  end(): void {
    this.#ended = true;
  }

  async settled(cluster: Cluster): Promise<void> {
    const { scheduler } = cluster.surroundings;
    await scheduler.runUntil(scheduler.nowMs + DRAIN_MS);
    const members = this.#living();
    const { order, map } = members[0]!.replica.state;
    for (const { replica, pid } of members) {
      if (!replica.writable)
        throw new Violation("replica", `member ${pid} is not writable when all is quiet`);
      if (replica.state.order.length !== order.length)
        throw new Violation("replica", `member ${pid} lacks writes when all is quiet`);
    }
    this.checker.finish(order, new Map([...map.values].map(([key, text]) => [key, Number(text)])));
  }

  written(id: number, result: boolean): void {
    const members = this.#living().filter(({ replica }) => replica.writable);
    const { nowMs } = this.#cluster.surroundings.scheduler;
    this.checker.ended(
      id,
      result,
      nowMs,
      members.map(({ pid }) => pid),
    );
  }

  /** Ends the simulation with this error. */
  failed(error: unknown): void {
    this.#cluster.surroundings.scheduler.fail(error);
  }

  later(process: ReplicaProcess, work: () => void, longestMs = this.#diskMs): void {
    const { scheduler } = this.#cluster.surroundings;
    const run = (): void => {
      if (process.gone) return;
      if (process.node.paused) scheduler.queue.after(process.node.pausedForMs, run);
      else {
        scheduler.settlePromises();
        work();
      }
    };
    scheduler.queue.after(this.#random.next() * longestMs, run);
  }

  announcesSolo(): void {
    if (this.#ended || !this.#random.chance(0.3)) return;
    const rival = this.#random.pick(this.#living());
    this.later(rival, () => this.#write(rival, this.#random), 2);
  }

  /** A line may carry some more messages after the ring has lost its way between the same nodes. */
  #breaksLine(from: ReplicaProcess, to: ReplicaProcess): boolean {
    const { separation } = this.#cluster.surroundings.network;
    const isCut = !separation.allows(from.node.nodeId, to.node.nodeId);
    return !this.#ended && this.#random.chance(isCut ? 0.5 : LINE.breaks);
  }

  #living(): readonly ReplicaProcess[] {
    for (const { gone, pid } of this.#processes) if (gone) this.checker.died(pid);
    this.#processes = this.#processes.filter(({ gone }) => !gone);
    return this.#processes;
  }

  #next(): void {
    const { scheduler } = this.#cluster.surroundings;
    scheduler.queue.after(this.#random.exponential(1000 / this.rate), () => {
      if (this.#ended) return;
      this.#operate(new SeededRandom(this.#random.below(0x1_0000_0000)));
      this.#next();
    });
  }

  #operate(random: SeededRandom): void {
    const node = this.#cluster.node(random.pick(this.#cluster.ids));
    if (!node.alive || node.paused) return;
    this.#cluster.surroundings.scheduler.settlePromises();
    const process = this.#living().find((other) => other.node === node);
    if (process === undefined) {
      if (random.chance(0.5)) this.#come(node);
    } else if (random.chance(this.#deaths)) this.#kill(process, random);
    else this.#write(this.#soleWriter() ?? process, random);
  }

  #soleWriter(): ReplicaProcess | undefined {
    const period = Math.floor(this.#cluster.surroundings.scheduler.nowMs / PERIOD_MS);
    if (period % 2 === 0 || this.#diskMs > 0) return undefined;
    const awake = this.#living().filter(({ node }) => !node.paused);
    return awake[(period >> 1) % awake.length];
  }

  /** Kills a process. If processes have disks, it sometimes kills all of them at once. */
  #kill(process: ReplicaProcess, random: SeededRandom): void {
    const all = this.#diskMs > 0 && random.chance(0.3);
    for (const each of all ? this.#living() : [process]) each.kill();
  }

  #come(node: SimulatedNode): void {
    if (this.#living().some((process) => process.node === node)) return;
    const chance = new SeededRandom(this.#random.below(0x1_0000_0000));
    const process = new ReplicaProcess(node, this.#nextPid++, this, chance, this.#diskOf(node));
    this.#processes.push(process);
    node.visitors = [...node.visitors.filter(({ gone }) => !gone), process];
    this.#cluster.surroundings.scheduler.settlePromises();
    process.join().catch(() => process.kill());
  }

  /** Returns the node's disk as its previous process left it. */
  #diskOf({ nodeId }: SimulatedNode): MemoryDisk | null {
    if (this.#diskMs === 0) return null;
    const disk = this.#disks.get(nodeId) ?? new MemoryDisk();
    this.#disks.set(nodeId, disk);
    disk.cut(this.#random.chance(0.5));
    return disk;
  }

  #write(process: ReplicaProcess, random: SeededRandom): void {
    const id = ++this.#writes;
    const key = random.pick(KEYS);
    const known = JSON.parse(process.replica.state.map.values.get(key) ?? "null");
    const write: ReplicaWrite = { id, key, expected: random.chance(0.5) ? known : undefined, value: id };
    this.checker.began(write, this.#cluster.surroundings.scheduler.nowMs);
    const { expected } = write;
    process.write(id, {
      set: { [key]: `${id}` },
      ...(expected === undefined ? {} : { expect: { [key]: `${expected}` } }),
    });
  }

  /** Ticks all replicas and compares their states. After the load has ended, it also restarts dead processes. */
  #tick(): void {
    const { scheduler } = this.#cluster.surroundings;
    scheduler.queue.after(TICK_MS, () => {
      scheduler.settlePromises();
      if (this.#ended)
        for (const node of this.#cluster.nodes) if (node.alive && !node.paused) this.#come(node);
      if (this.#ended) this.#lastTicks--;
      for (const { replica, node } of this.#living()) {
        if (node.paused) continue;
        // A tick would make an idle member start a comparison of states, but an idle ring has to stay quiet.
        if (this.#lastTicks >= 0 || !replica.writable) replica.tick();
        replica.flush(true);
      }
      this.#compare();
      this.#tick();
    });
  }

  #compare(): void {
    const members = this.#living().filter(({ replica }) => replica.history !== "");
    for (const process of members) {
      const { state, history } = process.replica;
      if (state !== process.state || history !== process.history) process.compared = 0;
      process.state = state;
      process.history = history;
      this.checker.compare(process.pid, history, state.order, process.compared);
      process.compared = state.order.length;
    }
    const orders = members.map(({ replica }) => replica.state.order);
    const isOne = new Set(members.map(({ replica }) => replica.history)).size === 1;
    if (!isOne || members.length < this.#living().length) return;
    const shortest = orders.reduce((one, other) => (other.length < one.length ? other : one));
    this.checker.shared(
      shortest,
      members.map(({ pid }) => pid),
    );
  }
}
