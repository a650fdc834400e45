import type * as embedded from "@corosync/embedded/internal";
import type { ClientConnection } from "@corosync/ipc";
import { SimulatedDisk } from "@corosync/replica/internal/engine";
import type { MemberState } from "@corosync/replica/internal/link";
import { type EventLoop, openTotem } from "@corosync/totem/internal";
import type { Network } from "../network/network.ts";
import type { Scheduler } from "../runtime/scheduler.ts";
import type { SeededRandom } from "../runtime/seeded-random.ts";
import { ReplicaProcess } from "../workloads/replica-process.ts";
import { addressOf, PodTransport } from "./pod-transport.ts";

/** The code that a pod runs. Another build of the package gives a cluster of mixed versions. */
export type Release = Pick<
  typeof embedded,
  "parsePeer" | "PeerDiscovery" | "PeersClient" | "PeerService" | "peerSettings" | "Problems" | "startNode"
>;

/** The length of a turn of the event loop, and of a message between threads. */
const [TURN_MS, THREAD_MS] = [0.001, 0.2];
const SYNC_MS = 2;
const TICK_MS = 100;

/** What outlives a pod. */
export class Volume {
  readonly disk = new SimulatedDisk();
  ringSequence = 0;
  /** Writes of the ring id do not end before this time. */
  stalledUntilMs = 0;
}

/** What the pods share. */
export interface PodContext {
  readonly scheduler: Scheduler;
  readonly network: Network;
  readonly random: SeededRandom;
  lookup(name: string): Promise<readonly string[]>;
  /** Returns a number that no other command has. */
  nextId(): number;
  log(name: string, text: string): void;
}

/** One run of an instance with `self` and `peers`: the embedded node's own classes, and a replica as its store. */
export class Pod {
  readonly nodeId: number;
  readonly process: ReplicaProcess<Pod>;
  readonly warnings: string[] = [];
  alive = true;
  #node!: embedded.StartedNode;
  readonly #loop: EventLoop;
  readonly #store: embedded.PeerEnvironment["store"];
  #stop: () => void = () => undefined;

  /** @param host its number in the network, which gives its address */
  constructor(
    readonly name: string,
    readonly host: number,
    readonly volume: Volume,
    readonly release: Release,
    readonly context: PodContext,
  ) {
    const { scheduler, random } = context;
    this.nodeId = release.parsePeer(name, "self").nodeId;
    this.#loop = {
      now: () => scheduler.nowMs,
      schedule: (task) => void this.#after(0, task),
      setTimer: (delayMs, task) => this.#after(delayMs, task),
      random: (limit) => random.below(limit),
    };
    const environment = {
      nodeIds: [],
      mode: "disk",
      wallClockMs: () => scheduler.nowMs,
      failed: (error: unknown) => scheduler.fail(error),
      later: (_process: unknown, work: () => void) => void this.#after(SYNC_MS, work),
      flushed: () => this.#report(false),
    } as const;
    this.process = new ReplicaProcess<Pod>(this, context.nextId(), environment, random, volume.disk);
    const { replica } = this.process;
    this.#store = {
      state: this.#state(),
      stopped: new AbortController().signal,
      changed: () => undefined,
      setNodeList: ({ voters, mayCreate, request }) =>
        this.#after(THREAD_MS, () => replica.setNodes(voters, mayCreate, request)),
      propose: ([head, ...values], _isWrite, settle) =>
        this.#after(THREAD_MS, () =>
          this.process.propose(context.nextId(), JSON.parse(head!), values, () =>
            this.#after(0, () => {
              this.#report(true);
              settle(true);
            }),
          ),
        ),
    };
  }

  /** What a readiness probe would say. */
  get isReady(): boolean {
    const { replica } = this.process;
    return replica.isReady && replica.readOnlyReason === null && this.#node.node.executive.quorum.quorate;
  }

  /** @param option the option `peers` */
  async start(option: readonly string[]): Promise<void> {
    const { PeerDiscovery, PeerService, Problems, parsePeer, peerSettings, startNode } = this.release;
    const { name, volume, context } = this;
    const [loop, lookup] = [this.#loop, (host: string) => context.lookup(host)];
    const warn = (text: string) => {
      this.warnings.push(text);
      context.log(name, text);
    };
    const problems = new Problems(warn);
    const discovery = new PeerDiscovery(parsePeer(name, "self"), addressOf(this.host), problems, {
      loop,
      lookup,
    });
    const service = new PeerService({
      self: name,
      option,
      problems,
      store: this.#store,
      discovery,
      later: (work) => loop.schedule(() => work(this.#node.node)),
    });
    const transport: Parameters<typeof openTotem>[0]["transport"] = async (input) =>
      new PodTransport(this.host, context.network, input);
    const members = discovery.initialMembers(service.knownPeers);
    this.#node = await startNode(
      { nodeId: this.nodeId, members, transport, settings: peerSettings(), ringIdDirectory: "" },
      {
        engines: [service],
        warn,
        loop,
        isOpenInternal: true,
        platform: {
          loop,
          lookup,
          log: (subsystem, level, text) => {
            if (subsystem === "TOTEM" && level !== "debug" && level !== "trace") context.log(name, text);
          },
          openRing: (ring) => openTotem({ ...ring, transport, loop }),
          ringIds: () => ({
            load: () => volume.ringSequence,
            store: (sequence) => this.#storeRing(sequence),
          }),
          observeHost: () => ({
            measure: () => ({ pauses: [], cpuWaitMs: 0, interfaces: [] }),
            watchCarriers: () => undefined,
            close: () => undefined,
          }),
          isQuorate: () => service.isQuorate,
        },
      },
    );
    discovery.start(this.#node.node);
    this.#stop = () => discovery.stop();
    const join = async () => {
      await this.#node.node.executive.ready;
      this.#tick();
      await this.process.join();
    };
    join().catch((error) => this.alive && context.scheduler.fail(error));
  }

  /** Does what `corosync-peers set` does. */
  async setVoters(names: readonly string[]): Promise<void> {
    const sleep = (ms: number) => new Promise<void>((resolve) => this.#after(ms, resolve));
    await new this.release.PeersClient(await this.open("peers"), undefined, sleep).setVoters(names);
  }

  /** Leaves the cluster, as after SIGTERM. */
  async close(): Promise<void> {
    this.process.kill();
    await this.#node.leave();
    this.#stop();
    this.alive = false;
    this.volume.disk.killProgram();
  }

  open(service: string): Promise<ClientConnection> {
    return this.#node.open(service);
  }

  nowMs(): number {
    return this.context.scheduler.nowMs;
  }

  #tick(): void {
    this.process.tick();
    this.#report(true);
    this.#after(TICK_MS, () => this.#tick());
  }

  #state(): MemberState {
    const { lastTerm, isOpen, members } = this.process.replica;
    // Only health checks read the reason, and a simulated instance makes none.
    return { lastTerm, isOpen, readOnlyReason: null, members, records: this.process.entriesOf("") };
  }

  #report(isTick: boolean): void {
    const store = this.#store;
    const { lastTerm, isOpen } = this.process.replica;
    const before = store.state;
    if (this.process.gone || (!isTick && before.lastTerm === lastTerm && before.isOpen === isOpen)) return;
    store.state = this.#state();
    if (lastTerm === null || JSON.stringify(before) !== JSON.stringify(store.state))
      this.#after(0, () => store.changed());
  }

  #storeRing(sequence: number): Promise<void> {
    const delayMs = Math.max(SYNC_MS, this.volume.stalledUntilMs - this.nowMs());
    return new Promise((resolve) =>
      this.#after(delayMs, () => {
        this.volume.ringSequence = sequence;
        resolve();
      }),
    );
  }

  #after(delayMs: number, task: () => void): () => void {
    const { scheduler } = this.context;
    let isCancelled = false;
    scheduler.queue.after(delayMs + TURN_MS, () => {
      if (isCancelled || !this.alive) return;
      task();
      scheduler.settlePromises();
    });
    return () => {
      isCancelled = true;
    };
  }
}
