import * as embedded from "@corosync/embedded/internal";
import { USUAL_FAILURE_TIMEOUT_MS } from "@corosync/totem/internal";
import { Violation } from "../checkers/violation.ts";
import { Network } from "../network/network.ts";
import { Separation } from "../network/separation.ts";
import { Counts } from "../runtime/counts.ts";
import { Scheduler } from "../runtime/scheduler.ts";
import { SeededRandom } from "../runtime/seeded-random.ts";
import { Trace } from "../runtime/trace.ts";
import { MAP } from "../workloads/replica-process.ts";
import { Pod, type PodContext, type Release, Volume } from "./pod.ts";
import { addressOf } from "./pod-transport.ts";

const CONDITIONS = { delayMs: 0.1, jitterMs: 0.2, loss: 0, duplication: 0, reordering: 0, corruption: 0 };
const WRITE_MS = 150;
/** How long a pod that is replaced may take to become ready, whatever DNS says. */
const READY_MS = 5000;
const LOG_LINES = 60;

/** The first `count` pods, as the option `peers`. */
export const podNames = (count: number) => Array.from({ length: count }, (_, at) => `web-${at}.web:5405`);

/**
 * Instances with `self` and `peers` as Kubernetes runs them, in virtual time. Each pod gets a new address, and DNS
 * caches its answers, also the negative ones. Clients write through the pods that have become ready. Any method throws a
 * Violation if a write stalls, a second cluster is founded, or pods do not become ready.
 */
export class StatefulSet implements PodContext {
  readonly scheduler = new Scheduler();
  readonly random: SeededRandom;
  readonly network: Network;
  readonly pods: Pod[] = [];
  readonly volumes: Volume[] = [];
  /** The pod template. A change takes effect in the pods that start afterwards. */
  template: { peers: readonly string[]; release: Release } = { peers: [], release: embedded };
  stallLimitMs = 2 * USUAL_FAILURE_TIMEOUT_MS;
  longestWriteMs = 0;
  readonly #cache = new Map<string, { readonly answers: readonly string[]; readonly untilMs: number }>();
  readonly #serving = new Set<Pod>();
  readonly #writes = new Set<{ readonly pod: Pod; readonly sinceMs: number }>();
  readonly #acknowledged: number[] = [];
  readonly #lines: string[] = [];
  #epoch = 0;
  #lastId = 0;
  #lastHost = 0;

  constructor(
    readonly seed: number,
    readonly dnsCacheMs: number,
  ) {
    const { queue } = this.scheduler;
    this.random = new SeededRandom(seed);
    this.network = new Network(
      queue,
      this.random,
      CONDITIONS,
      new Separation(),
      new Counts(),
      new Trace(null),
    );
    this.#write();
  }

  /** Starts or stops pods, all at once, and waits until the new ones are ready. Volumes are kept. */
  async scale(count: number): Promise<void> {
    this.log("operator", `scales to ${count}`);
    const removed = this.pods.splice(count);
    await this.#await(Promise.all(removed.map((pod) => this.#stop(pod))), READY_MS, "pods do not stop");
    while (this.pods.length < count) {
      await this.#start(this.pods.length);
      await this.pass(this.random.chance(0.5) ? 0 : this.random.below(500));
    }
    await this.#awaitReady(this.pods, this.dnsCacheMs + 3 * READY_MS);
  }

  /** Replaces the pods from the last to the first, each when the one before is ready. */
  async rollOut(): Promise<void> {
    for (let at = this.pods.length - 1; at >= 0; at--) await this.replace(at);
  }

  /** @param volume an empty one, if the pod's own is lost. The pod then knows no address, and depends on DNS. */
  async replace(at: number, volume?: Volume): Promise<void> {
    this.log("operator", `replaces pod ${at}`);
    await this.#await(this.#stop(this.pods[at]!), READY_MS, "a pod does not stop");
    await this.pass(this.random.below(2000));
    if (volume !== undefined) this.volumes[at] = volume;
    await this.#start(at);
    await this.#awaitReady(
      [this.pods[at]!],
      volume === undefined ? READY_MS : this.dnsCacheMs + 3 * READY_MS,
    );
  }

  /**
   * Stops all pods, and starts them in a random order. Each takes up to `slowMs` longer than the one before it, as an
   * instance does that checks a large file.
   * @param lost the pods whose volumes are lost meanwhile. They have nothing to check, and so come first.
   */
  async restartAll(lost: readonly number[], slowMs: number): Promise<void> {
    this.log("operator", `restarts all pods, and loses the volumes of [${lost}]`);
    await this.#await(Promise.all(this.pods.map((pod) => this.#stop(pod))), READY_MS, "pods do not stop");
    for (const at of lost) {
      this.volumes[at] = new Volume();
      await this.#start(at);
    }
    const kept = [...this.pods.keys()].filter((at) => !lost.includes(at));
    while (kept.length > 0) {
      await this.pass(slowMs / 2 + this.random.below(slowMs / 2));
      await this.#start(kept.splice(this.random.below(kept.length), 1)[0]!);
    }
    if (2 * lost.length >= this.pods.length) await this.pass(this.dnsCacheMs + READY_MS);
    else await this.#awaitReady(this.pods, this.dnsCacheMs + 3 * READY_MS);
  }

  /** Makes the first `count` pods the voters, by a command in any pod. */
  async setVoters(count: number): Promise<void> {
    this.log("operator", `sets ${count} voters`);
    const pod = this.random.pick(this.pods);
    await this.#await(pod.setVoters(podNames(count)), READY_MS, "the voters do not change");
  }

  async pass(ms: number): Promise<void> {
    await this.scheduler.runUntil(this.scheduler.nowMs + ms);
  }

  /** Checks that all pods vote and have every acknowledged write. */
  async checkSettled(): Promise<void> {
    const ids = [...this.#acknowledged];
    await this.pass(this.stallLimitMs);
    for (const { name, process } of this.pods) {
      const applied = new Set(process.order);
      if (!ids.every((id) => applied.has(id))) throw this.#violation(`${name} lacks an acknowledged write`);
      if (process.replica.voters.length !== this.pods.length)
        throw this.#violation(`${name} has ${process.replica.voters.length} voters`);
    }
    if (this.#acknowledged.length === 0) throw this.#violation("no write was acknowledged");
  }

  async lookup(name: string): Promise<readonly string[]> {
    const { nowMs } = this.scheduler;
    if ((this.#cache.get(name)?.untilMs ?? 0) <= nowMs) {
      const pods = this.pods.filter((pod) => pod.alive && pod.name.startsWith(`${name}:`));
      this.#cache.set(name, {
        answers: pods.map(({ host }) => addressOf(host)),
        untilMs: nowMs + this.dnsCacheMs,
      });
    }
    return this.#cache.get(name)!.answers;
  }

  nextId(): number {
    return ++this.#lastId;
  }

  log(name: string, text: string): void {
    if (this.#lines.push(`${this.scheduler.nowMs.toFixed(1)} ${name}: ${text}`) > LOG_LINES)
      this.#lines.shift();
  }

  async #start(at: number): Promise<void> {
    this.volumes[at] ??= new Volume();
    const pod = new Pod(
      podNames(at + 1)[at]!,
      ++this.#lastHost,
      this.volumes[at],
      this.template.release,
      this,
    );
    this.pods[at] = pod;
    await this.scheduler.hold(() => pod.start(this.template.peers));
  }

  #stop(pod: Pod): Promise<void> {
    this.#serving.delete(pod);
    return pod.close();
  }

  async #awaitReady(pods: readonly Pod[], limitMs: number): Promise<void> {
    const waiting = () => pods.filter((pod) => !this.#serving.has(pod)).map(({ name }) => name);
    await this.scheduler.runUntil(this.scheduler.nowMs + limitMs, () =>
      pods.every((pod) => this.#serving.has(pod)),
    );
    if (waiting().length > 0) throw this.#violation(`not ready after ${limitMs} ms: ${waiting().join(", ")}`);
  }

  async #await(work: Promise<unknown>, limitMs: number, failure: string): Promise<void> {
    const { scheduler } = this;
    let isDone = false;
    work.then(
      () => {
        isDone = true;
      },
      (error) => scheduler.fail(error),
    );
    scheduler.settlePromises();
    if (!(await scheduler.runUntil(scheduler.nowMs + limitMs, () => isDone))) throw this.#violation(failure);
  }

  #write(): void {
    const { nowMs, queue } = this.scheduler;
    queue.after(WRITE_MS, () => this.#write());
    this.scheduler.settlePromises();
    this.#check();
    if (this.#serving.size === 0) return;
    const write = { pod: this.random.pick([...this.#serving]), sinceMs: nowMs };
    const id = this.nextId();
    this.#writes.add(write);
    write.pod.process.propose(id, [MAP, ["set", ["key", null]]], [`${id}`], () => {
      this.#writes.delete(write);
      this.#acknowledged.push(id);
      this.#measure(write);
    });
  }

  #check(): void {
    for (const write of this.#writes) {
      if (this.#serving.has(write.pod)) this.#measure(write);
      else this.#writes.delete(write);
    }
    for (const pod of this.pods.filter(({ process }) => !process.gone)) {
      const { epoch } = pod.process;
      this.#epoch ||= epoch;
      if (epoch !== 0 && epoch !== this.#epoch)
        throw this.#violation(`${pod.name} has founded a second cluster`);
      if (pod.isReady) this.#serving.add(pod);
    }
  }

  #measure({ pod, sinceMs }: { readonly pod: Pod; readonly sinceMs: number }): void {
    this.longestWriteMs = Math.max(this.longestWriteMs, this.scheduler.nowMs - sinceMs);
    if (this.longestWriteMs > this.stallLimitMs)
      throw this.#violation(`a write on ${pod.name} has stalled for more than ${this.stallLimitMs} ms`);
  }

  #violation(text: string): Violation {
    return new Violation("peers", `${text} (seed ${this.seed})\n${this.#lines.join("\n")}`);
  }
}
