import { CsError, type ServiceEngine, soleConnection } from "@corosync/engine";
import type { ClientConnection } from "@corosync/ipc";
import { type Clock, type Lock, Locks, service } from "@corosync/lock";
import { LockChecker, type LockRequest, NOTIFICATION_MS } from "../checkers/lock-checker.ts";
import { Violation } from "../checkers/violation.ts";
import type { Cluster } from "../cluster.ts";
import type { SimulatedNode } from "../node/simulated-node.ts";
import { SeededRandom } from "../runtime/seeded-random.ts";
import { RandomOperations } from "./random-operations.ts";
import type { Workload } from "./workload.ts";

const NAMES = ["a", "b", "c"];
/** The default number of operations per second. */
const RATE = 40;
/** For how long a lock is held on average, in virtual ms. */
const HOLD_MS = 60;
/** Some locks are held for longer than a ring takes to notice that it is cut off. */
const LONG_HOLD_MS = 2500;
/** Short enough that some leases run out while a ring stands still. */
const LEASE_MS = 1500;
const PROCESSES = 3;
/** Time for all waiting processes to get their locks when no more faults happen. */
const DRAIN_MS = 5000;

/** A process with a connection to the lock service of its node. */
interface Process {
  readonly node: SimulatedNode;
  readonly locks: Locks;
  readonly number: number;
  readonly close: () => void;
  requests: number;
}

/** Processes that acquire, hold, give up and release locks, and die; checked by `LockChecker`. */
export class LockWorkload implements Workload {
  checker!: LockChecker;
  #cluster!: Cluster;
  readonly #random: SeededRandom;
  #processes: Process[] = [];
  #nextProcess = 1;
  readonly #operations = new RandomOperations((random) => this.#operate(random));
  /** A release function for each lock that is still held. */
  readonly #holds = new Set<() => void>();
  readonly #fail = (error: unknown): void => this.#cluster.context.scheduler.fail(error);

  /** @param nodeCount as for the checker */
  constructor(
    seed: number,
    readonly nodeCount: number,
    readonly rate: number = RATE,
  ) {
    this.#random = new SeededRandom(seed ^ 0x10c4);
  }

  engines(): readonly ServiceEngine[] {
    return [service.createEngine(new Map([["lease_timeout", `${LEASE_MS}`]]))];
  }

  start(cluster: Cluster): void {
    this.#cluster = cluster;
    this.checker = new LockChecker(() => cluster.nodes, this.nodeCount);
    this.#operations.start(cluster, this.#random, this.rate);
    this.#watch();
  }

  end(): void {
    this.#operations.ended = true;
    for (const release of this.#holds) release();
  }

  async settled(cluster: Cluster): Promise<void> {
    const { scheduler } = cluster.context;
    await scheduler.runUntil(scheduler.nowMs + DRAIN_MS);
    const [left] = this.checker.open;
    if (left !== undefined)
      throw new Violation(
        "lock",
        `node ${left.node.nodeId}: "${left.name}" is ${left.state} after the cluster has converged`,
      );
    await this.#checkGrantOrder();
  }

  /** Checks that locks are granted in order, with requests so far apart in time that their order is certain. */
  async #checkGrantOrder(): Promise<void> {
    const { scheduler } = this.#cluster.context;
    const order: number[] = [];
    const processes: Process[] = [];
    const failed = this.#fail;
    for (const id of this.#cluster.ids) {
      scheduler.settlePromises();
      const node = this.#cluster.node(id);
      node
        .open(service.ipcName)
        .then((connection) => processes.push(this.#process(node, connection)), failed);
      await scheduler.runUntil(scheduler.nowMs + 100);
    }
    const held: Lock[] = [];
    for (const { locks, number } of processes) {
      scheduler.settlePromises();
      const take = (lock: Lock) => {
        order.push(number);
        held.push(lock);
      };
      locks.acquire("turn").then(take, failed);
      await scheduler.runUntil(scheduler.nowMs + 500);
    }
    for (let turn = 0; turn < processes.length; turn++) {
      scheduler.settlePromises();
      held[turn]?.release().catch(failed);
      await scheduler.runUntil(scheduler.nowMs + 500);
    }
    const expected = processes.map(({ number }) => number);
    if (order.join() !== expected.join())
      throw new Violation("lock order", `requested by processes ${expected}, granted to ${order}`);
  }

  /** Only a fault that is seen at two moments in a row counts. */
  #watch(before: ReadonlySet<string> = new Set()): void {
    const { scheduler } = this.#cluster.context;
    scheduler.queue.after(NOTIFICATION_MS, () => {
      this.checker.check(before);
      if (!this.#operations.ended) this.#watch(this.checker.faults());
    });
  }

  #operate(random: SeededRandom): void {
    const cluster = this.#cluster;
    this.#processes = this.#processes.filter(({ node }) => node.alive);
    const node = cluster.node(random.pick(cluster.ids));
    if (!node.alive || node.paused) return;
    cluster.context.scheduler.settlePromises();
    const here = this.#processes.filter((process) => process.node === node);
    if (here.length === 0 || (here.length < PROCESSES && random.chance(0.1))) {
      node.openIfReady(service.ipcName).then((connection) => {
        if (connection !== null) this.#processes.push(this.#process(node, connection));
      }, this.#fail);
    } else if (random.chance(0.03)) {
      const dead = random.pick(here);
      this.#processes.splice(this.#processes.indexOf(dead), 1);
      for (const request of this.checker.open)
        if (request.process === dead.number) this.checker.released(request);
      dead.close();
    } else this.#acquire(random.pick(here), random);
  }

  #process(node: SimulatedNode, connection: ClientConnection): Process {
    const locks = new Locks(soleConnection(connection), this.#clockOf(node));
    const close = () => void connection.close();
    return { node, locks, number: this.#nextProcess++, close, requests: 0 };
  }

  /** The clock of a process, which is that of its node. Its timers wait while the node is paused. */
  #clockOf(node: SimulatedNode): Clock {
    const { queue } = this.#cluster.context.scheduler;
    return {
      nowMs: () => node.nowMs(),
      setTimer: (ms, expired) => {
        let isWanted = true;
        queue.after(ms / node.parts.clock.rate, () => this.#turn(node, () => isWanted && expired()));
        return () => {
          isWanted = false;
        };
      },
    };
  }

  #acquire(process: Process, random: SeededRandom): void {
    const { node, locks, number } = process;
    const name = random.pick(NAMES);
    const order = process.requests++;
    const request: LockRequest = {
      node,
      name,
      order,
      askedIn: { ...node.totem.ringId },
      process: number,
      token: 0n,
      state: "waiting",
    };
    const timeout = random.chance(0.15) ? new AbortController() : null;
    const holdMs = random.exponential(random.chance(0.1) ? LONG_HOLD_MS : HOLD_MS);
    const { queue } = this.#cluster.context.scheduler;
    if (timeout !== null)
      queue.after(random.exponential(HOLD_MS), () => this.#turn(node, () => timeout.abort()));
    const tries = random.chance(0.2);
    if (!tries) this.checker.asked(request);
    const options = timeout === null ? {} : { signal: timeout.signal };
    const asking = tries ? locks.tryAcquire(name, options) : locks.acquire(name, options);
    const guarded = (lock: Lock | null) => this.#guard(() => this.#granted(node, request, lock, holdMs));
    const askedMs = node.nowMs();
    asking.then(guarded, (error: unknown) => {
      this.checker.over(request);
      if (timeout?.signal.aborted && error === timeout.signal.reason) return;
      if (error instanceof CsError && this.#explains(process, request, node.nowMs() - askedMs, error)) return;
      this.#fail(
        new Violation("lock", `node ${node.nodeId}: no fault explains the error for "${name}": ${error}`),
      );
    });
  }

  #granted(node: SimulatedNode, request: LockRequest, lock: Lock | null, holdMs: number): void {
    if (lock === null) return;
    request.token = lock.token;
    request.lock = lock;
    if (lock.signal.aborted) {
      this.checker.over(request);
      return;
    }
    this.checker.granted(request);
    lock.signal.addEventListener("abort", () => {
      if (request.state === "held") this.checker.over(request);
    });
    const { queue } = this.#cluster.context.scheduler;
    const release = () => {
      if (!this.#holds.delete(release)) return;
      this.#turn(node, () => {
        if (request.state !== "held") return;
        this.checker.released(request);
        lock.release().catch(this.#fail);
      });
    };
    this.#holds.add(release);
    queue.after(this.#operations.ended ? 0 : holdMs, release);
  }

  /** Whether what has happened since a request accounts for its error. */
  #explains(process: Process, { node, askedIn }: LockRequest, waitedMs: number, { code }: CsError): boolean {
    const wasKilled = !this.#processes.includes(process);
    if (code === "CS_ERR_LIBRARY" || code === "CS_ERR_BAD_HANDLE") return wasKilled;
    // The lock was lost as soon as it was granted: by a membership change, or because the lease had run out.
    const hasRingChanged = node.totem.ringId.sequence !== askedIn?.sequence;
    return code === "CS_ERR_INTERRUPT" && (hasRingChanged || waitedMs > LEASE_MS / 2);
  }

  /** Runs an action of a process. It is deferred while the node is paused, and dropped if the node has died. */
  #turn(node: SimulatedNode, work: () => void): void {
    const { scheduler } = this.#cluster.context;
    if (!node.alive) return;
    if (node.paused) scheduler.queue.after(node.pausedForMs + 1, () => this.#turn(node, work));
    else {
      work();
      scheduler.settlePromises();
    }
  }

  #guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#fail(error);
    }
  }
}
