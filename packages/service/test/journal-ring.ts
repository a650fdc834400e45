import { ByteSpan } from "@corosync/codec";
import type { ServiceHost } from "@corosync/engine";
import {
  type OrderedRing,
  type RingMessage,
  TestConnector,
  TestNode,
  TestRing,
} from "@corosync/engine/testing";
import { nodeKey } from "@corosync/icmap";
import { waitFor } from "@corosync/lab-process";
import { onTestFinished } from "vitest";
import type { ServiceDefinition } from "../src/index.ts";
import {
  type Activity,
  AdminClient,
  ConsumerCalls,
  createDefinedClient,
  DefinedEngine,
  InlineRunner,
  type Machine,
  outlineOf,
  StateMachine,
  type Task,
} from "../src/internal.ts";
import type { RunnerListener } from "../src/process/runner.ts";
import {
  decodeMessage,
  encodeMessage,
  type Message,
  type ProtocolMessage,
} from "../src/protocol/messages.ts";
import { SIZES, type Sizes } from "../src/protocol/sizes.ts";
import type { Suspect } from "../src/protocol/tasks.ts";
import { type Client, type Journal, type JournalService, journal } from "./journal-service.ts";
import { TestDisk } from "./test-disk.ts";

export {
  type Client,
  concatenate,
  ignoringCallers,
  type Journal,
  journal,
  marking,
} from "./journal-service.ts";

interface StartOptions {
  readonly service?: Pick<JournalService, "definition">;
  readonly settings?: ReadonlyMap<string, string>;
  readonly hasLostDisk?: boolean;
  /** The disk with which the node starts. By default, the node keeps its storage. */
  readonly disk?: TestDisk;
  readonly timeOfDayMs?: number;
}

/** A runner whose state machine can fall behind, as a process does. */
class StallingRunner extends InlineRunner {
  stallsAt: Task["type"] | null = null;
  listener: RunnerListener | null = null;
  canLastTaskWait = false;
  readonly #held: Task[] = [];

  override start(listener: RunnerListener, host: ServiceHost): void {
    this.listener = listener;
    super.start(listener, host);
  }

  override run(task: Task, canWait = false): void {
    this.canLastTaskWait = canWait;
    if (this.#held.length > 0 || task.type === this.stallsAt) this.#held.push(task);
    else super.run(task);
  }

  get isStalled(): boolean {
    return this.#held.length > 0;
  }

  runNext(): void {
    super.run(this.#held.shift()!);
  }

  resume(): void {
    this.stallsAt = null;
    for (const task of this.#held.splice(0)) super.run(task);
  }

  override fail(reason: string, suspect?: Suspect): void {
    this.stallsAt = null;
    this.#held.length = 0;
    super.fail(reason, suspect);
  }
}

/** The nodes of a cluster, in rings that the test forms. Each has one client. */
export class JournalRing extends TestRing<TestNode> {
  /** Whether multicasts are delivered as soon as they are requested. */
  flows = true;
  /** Whether nodes can send datagrams. These collect in `datagrams`, and the test delivers them. */
  sendsDatagrams = false;
  readonly datagrams: { from: number; to: number; bytes: Uint8Array }[] = [];
  /** The verdict of the quorum provider. */
  isQuorate = (members: readonly number[]) => 2 * members.length > this.nodeIds.length;
  /** Decides whether a function hangs on a node. The node's state machine is then killed, as by `command_timeout`. */
  hangs: (nodeId: number, activity: Activity) => boolean = () => false;
  /** Decides whether the service's process on a node dies in a function, as when the heap is exhausted. */
  dies: (nodeId: number, activity: Activity) => boolean = () => false;
  readonly #disks = new Map<number, TestDisk>();
  readonly #runners = new Map<number, StallingRunner>();
  readonly #machines = new Map<number, StateMachine>();
  readonly #connectors = new Map<number, TestConnector>();
  #incarnations = 0;
  #requests = 0;

  /** Starts the nodes, but forms no ring. */
  constructor(
    readonly service = journal(),
    readonly nodeIds = [1, 2, 3],
    readonly sizes?: Sizes,
  ) {
    super();
    for (const nodeId of nodeIds) this.start(nodeId);
  }

  static formed(service?: JournalService, nodeIds?: number[], sizes?: Partial<Sizes>): JournalRing {
    const ring = new JournalRing(service, nodeIds, { ...SIZES, ...sizes });
    ring.form(...ring.nodeIds);
    return ring;
  }

  /** Starts a node, or kills it and starts it again. */
  start(nodeId: number, options: StartOptions = {}): void {
    const { service = this.service, settings = new Map(), hasLostDisk = false, timeOfDayMs = 0 } = options;
    const before = this.nodes.get(nodeId);
    const node = this.add(new TestNode(nodeId));
    this.#disks.get(nodeId)?.dropWrites();
    const disk = options.disk ?? (hasLostDisk || !this.#disks.has(nodeId) ? new TestDisk() : undefined);
    if (disk !== undefined) this.#disks.set(nodeId, disk);
    node.storage = disk?.storage ?? before?.storage ?? this.disk(nodeId).storage;
    node.sendDatagram = (to, bytes) => {
      if (this.sendsDatagrams) this.datagrams.push({ from: nodeId, to, bytes });
      return this.sendsDatagrams;
    };
    node.random = ++this.#incarnations;
    node.startedAtMs = timeOfDayMs;
    node.quorum.provide();
    this.setNodelist(nodeId, this.nodeIds);
    const runner = new StallingRunner((isTrial) =>
      isTrial
        ? new StateMachine(service.definition, settings)
        : this.#machine(nodeId, service.definition, settings),
    );
    this.#runners.set(nodeId, runner);
    node.start(new DefinedEngine(outlineOf(service.definition), runner, this.sizes));
    this.#connectors.delete(nodeId);
    // Let the node read its files.
    node.pass(0);
  }

  disk(nodeId: number): TestDisk {
    return this.#disks.get(nodeId)!;
  }

  #machine(nodeId: number, definition: ServiceDefinition, settings: ReadonlyMap<string, string>): Machine {
    const machine = new StateMachine(definition, settings, (activity) => {
      if (activity !== null && this.hangs(nodeId, activity))
        this.#runners.get(nodeId)!.fail("A function has hung.", { activity, hasHung: true });
      else if (activity !== null && this.dies(nodeId, activity))
        this.#runners.get(nodeId)!.fail("The service's process has died.", { activity, hasHung: false });
    });
    this.#machines.set(nodeId, machine);
    return machine;
  }

  /** Makes a node's state machine pause before its next task of this type. */
  stall(nodeId: number, type: Task["type"]): void {
    this.#runners.get(nodeId)!.stallsAt = type;
  }

  /** The nodes whose last task could have been delayed. */
  get collecting(): number[] {
    return this.nodeIds.filter((nodeId) => this.#runners.get(nodeId)!.canLastTaskWait);
  }

  isStalled(nodeId: number): boolean {
    return this.#runners.get(nodeId)!.isStalled;
  }

  /** Tells a node that a result is overdue, as the runner of a process does. */
  reportStall(nodeId: number): void {
    this.#runners.get(nodeId)!.listener?.stalled();
    this.settle();
  }

  /** Tells a node which share of its process's heap is in use. */
  reportHeap(nodeId: number, share: number): void {
    const limitBytes = 100 * 2 ** 20;
    this.#runners
      .get(nodeId)!
      .listener?.heapMeasured({ usedBytes: share * limitBytes, liveBytes: share * limitBytes, limitBytes });
  }

  /** @param nextStall the type of task before which the state machine pauses again */
  resume(nodeId: number, nextStall?: Task["type"]): void {
    this.#runners.get(nodeId)!.resume();
    if (nextStall !== undefined) this.stall(nodeId, nextStall);
    this.settle();
  }

  /** Lets a stalled state machine run only its next task. */
  runNextTask(nodeId: number): void {
    this.#runners.get(nodeId)!.runNext();
    this.settle();
  }

  /** Kills the process of the service on a node. */
  killProcess(nodeId: number): void {
    this.#runners.get(nodeId)?.fail("The service's process was killed.");
    this.settle();
  }

  /** Stops nodes cleanly, at the same time. The test then forms the ring of those that remain. */
  async stop(...nodeIds: number[]): Promise<void> {
    const engines = nodeIds.flatMap((nodeId) => this.node(nodeId).engines);
    await this.during(Promise.all(engines.map((engine) => engine.prepareStop?.())));
    for (const engine of engines) engine.stop?.();
    this.settle();
  }

  /** Settles until the promise has. */
  async during<Result>(promise: Promise<Result>): Promise<Result> {
    let hasEnded = false;
    void Promise.allSettled([promise]).then(() => {
      hasEnded = true;
    });
    await this.settleUntil(() => hasEnded);
    return await promise;
  }

  /** Like `settle`, and lets the nodes read snapshots of format 3, which takes promises. */
  async settleWithDisks(): Promise<void> {
    const isBusy = ({ sent, timers, nowMs }: TestNode) =>
      sent.length > 0 || timers.some(({ atMs }) => atMs <= nowMs);
    do {
      this.settle();
      await new Promise(setImmediate);
    } while ([...this.nodes.values()].some(isBusy));
  }

  async formWithDisks(...members: readonly number[]): Promise<void> {
    this.form(...members);
    await this.settleWithDisks();
  }

  /** What the last state machine of a node holds, whether or not it serves. */
  linesOf(nodeId: number): unknown[] {
    return (this.#machines.get(nodeId)!.snapshot.state as Journal).lines;
  }

  /** Settles until something is true that depends on promises, as the storage of snapshots does. */
  async settleUntil(condition: () => boolean): Promise<void> {
    for (this.settle(); !condition(); this.settle()) await new Promise(setImmediate);
  }

  setNodelist(nodeId: number, listed: readonly number[]): void {
    const { map } = this.node(nodeId);
    for (const key of [...map.keys("nodelist.")]) map.delete(key);
    for (const [position, id] of listed.entries()) map.setNumber(nodeKey(position, "nodeid"), "u32", id);
  }

  ringOf(nodeId: number): OrderedRing<RingMessage> {
    const { ring } = this.node(nodeId);
    if (ring === null) throw new Error(`node ${nodeId} is in no ring`);
    return ring;
  }

  /** The client of a node. It uses the node's clock. */
  on(nodeId: number): Client {
    const node = this.node(nodeId);
    return createDefinedClient(this.service.definition, this.#connectorOf(nodeId), {
      setTimer: (ms, expired) => node.setTimer(ms, expired),
      timeOfDayMs: () => node.startedAtMs + node.nowMs,
      monotonicMs: () => node.nowMs,
    }) as Client;
  }

  /** The administrative client of a node. It has a connection of its own. */
  admin(nodeId: number): AdminClient {
    return new AdminClient("journal", this.#connect(nodeId));
  }

  consumerCalls(nodeId: number): ConsumerCalls {
    return new ConsumerCalls("journal", this.#connect(nodeId));
  }

  /** Ends the connections of a node's client. Its next call makes a new one. */
  disconnect(nodeId: number): Promise<void> {
    return this.#connectorOf(nodeId).break();
  }

  /** Returns a function that connects the node's present subscribers to whichever engine runs there by then. */
  reconnecter(nodeId: number): () => Promise<void> {
    const connector = this.#connectorOf(nodeId);
    return () => connector.break(this.#connectorOf(nodeId));
  }

  #connectorOf(nodeId: number): TestConnector {
    return this.#connectors.getOrInsertComputed(nodeId, () => this.#connect(nodeId));
  }

  #connect(nodeId: number): TestConnector {
    const connector = new TestConnector(this.node(nodeId).engines[0]!, () => {
      this.#requests++;
      if (this.flows) this.settle();
    });
    onTestFinished(() => connector.close());
    return connector;
  }

  status(nodeId: number, key: "state" | "reason" | "problem"): string | undefined {
    return this.node(nodeId).map.string(`runtime.defined_services.journal.${key}`) ?? undefined;
  }

  /** The messages of this type in a node's ring so far, with their senders and rounds. */
  messages(nodeId: number, type: Message["type"]) {
    return this.ringOf(nodeId).log.flatMap(({ sender, message: { fn, bytes } }) => {
      const decoded = decodeMessage(fn, new ByteSpan(bytes));
      return decoded?.message.type === type ? [{ sender, ...decoded }] : [];
    });
  }

  /** Multicasts a message that the node's service would not send, by default in the present round. */
  forge(sender: number, message: ProtocolMessage, tag: { ring?: number; round?: number } = {}): void {
    const { ring, round } = this.messages(sender, "announcement").at(-1)!;
    const { fn, bytes } = encodeMessage({ ring, round, ...tag }, message);
    this.node(sender).sent.push({ fn, bytes: bytes.subarray() });
    this.settle();
  }

  /** The state of the service on each node. */
  get states(): (string | undefined)[] {
    return this.nodeIds.map((nodeId) => this.status(nodeId, "state"));
  }

  errors(nodeId: number): string[] {
    return this.node(nodeId).log.filter((line) => line.startsWith("error"));
  }

  /** Resolves when the nodes have handled this many further requests. */
  async requests(count: number): Promise<void> {
    const total = this.#requests + count;
    await waitFor(() => this.#requests >= total);
  }

  /** Lets time pass on all nodes. */
  pass(ms: number): void {
    for (const node of this.nodes.values()) node.pass(ms);
    this.settle();
  }

  /** Lets time pass in steps of 250 ms, between which the nodes exchange their messages. */
  run(ms: number): void {
    for (let leftMs = ms; leftMs > 0; leftMs -= 250) this.pass(Math.min(leftMs, 250));
  }

  override install(members: readonly number[], safe?: number) {
    const ring = super.install(members, safe);
    for (const nodeId of members) {
      const node = this.node(nodeId);
      node.confirmsSafe = true;
      node.quorum.report(members, this.isQuorate(members), ring.id);
    }
    return ring;
  }

  /** Delivers one message to all nodes. If no message is waiting, lets the nodes run their state machines. */
  step(): void {
    const nodes = [...this.nodes.values()];
    const sender = nodes.find(({ sent }) => sent.length > 0);
    sender?.ring?.log.push({ sender: sender.nodeId, message: sender.sent.shift()! });
    for (const node of nodes) {
      this.catchUp(node);
      if (sender !== undefined) continue;
      node.pass(0);
      node.token();
    }
  }

  /** Also runs the state machines. */
  override settle(): void {
    const nodes = [...this.nodes.values()];
    do {
      super.settle();
      for (const node of nodes) node.pass(0);
      // A node without peers sends nothing when its round starts, but needs a token to commit the start.
      if (nodes.every(({ sent }) => sent.length === 0))
        for (const node of nodes) {
          node.token();
          node.pass(0);
        }
    } while (nodes.some(({ sent }) => sent.length > 0));
  }
}

/** Collects the events of a new subscription, except `synchronized`. */
export async function eventsOf(client: Client): Promise<unknown[]> {
  const events: unknown[] = [];
  const subscription = await client.subscribe();
  subscription.on("added", (event) => events.push(event));
  subscription.on("left", (event) => events.push(event));
  // Its connection is closed at the end of the test.
  subscription.on("error", () => undefined);
  return events;
}
