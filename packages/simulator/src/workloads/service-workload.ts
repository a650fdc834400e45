import {
  type ClientConnection,
  CsError,
  type ServiceConnector,
  type ServiceEngine,
  soleConnection,
} from "@corosync/engine";
import { type DefinedService, type ServiceDefinition, ServiceError } from "@corosync/service";
import {
  type Activity,
  createDefinedClient,
  DefinedEngine,
  firstVersionOf,
  InlineRunner,
  LOSS_NOTICE,
  type Machine,
  outlineOf,
  plainCopyOf,
  SIZES,
  type Sizes,
  type Task,
} from "@corosync/service/internal";
import { checkArgument, NOT_NEGATIVE } from "@corosync/support";
import { ServiceChecker } from "../checkers/service-checker.ts";
import { Violation } from "../checkers/violation.ts";
import type { Cluster } from "../cluster.ts";
import type { Fault } from "../faults/fault.ts";
import type { SimulatedNode } from "../node/simulated-node.ts";
import { SeededRandom } from "../runtime/seeded-random.ts";
import type { TraceEvent } from "../runtime/trace.ts";
import { RandomOperations } from "./random-operations.ts";
import type { Workload } from "./workload.ts";

/** The options of `simulateService`. */
export interface ServiceSimulation<State, Client, Told = undefined> {
  /**
   * Performs one operation on the service through `client`. The simulator calls this function about 20 times per
   * virtual second, each time as one of two callers on a random node.
   *
   * To keep runs repeatable, take all random choices from `random`, and await nothing except the client and `sleep`.
   *
   * A rejection with `ServiceError`, or with an error that a failing cluster causes, is expected. Any other rejection
   * fails the run, for example a failed assertion about an answer.
   *
   * @param told the record that the option `told` created
   * @param sleep waits for the given number of virtual milliseconds, to imitate a slow or paused program. After its
   *   faults have ended, a run waits up to ten virtual minutes for calls that are sleeping.
   */
  operate(
    client: Client,
    random: SeededRandom,
    told: Told,
    sleep: (ms: number) => Promise<void>,
  ): Promise<unknown>;
  /**
   * Creates an empty record of the answers that callers have received. `operate` gets the record as its third argument,
   * and can use it to compare each answer with earlier answers. A new record is created for each run, and whenever the
   * service reports that its state was lost. Such a report needs a fault with `forgets` in the option `faults`.
   */
  told?(): Told;
  /**
   * Checks an invariant of the service's state, and throws if the state is invalid. Called after each change of the
   * state or of the nodes that share it, except while a `previous` definition is running.
   *
   * @param state a copy of the state
   * @param members the ids of the nodes that share this state, in ascending order
   */
  check?(state: State, members: readonly number[]): void;
  /**
   * Checks a copy of the state at the end of a run, and throws if it is invalid. Called when the faults have ended and all
   * callers have disconnected.
   */
  checkAtEnd?(state: State): void;
  /**
   * An earlier version of the service, for testing a rolling upgrade. The nodes start with this version, and are
   * upgraded one by one during each run.
   */
  readonly upgradeFrom?: DefinedService<unknown, unknown>;
  /** The random seeds. The simulation runs once for each seed. Defaults to the seeds 1 to 10. */
  readonly seeds?: readonly number[];
  /** The number of nodes in the simulated cluster. Defaults to 5. */
  readonly nodeCount?: number;
  /** How long faults are injected in each run, in virtual milliseconds. Defaults to 20000. */
  readonly durationMs?: number;
  /**
   * The faults to inject in each run, instead of random faults. Nodes are numbered from 1.
   *
   * Each fault must begin after the service has started on all nodes, for which an `atMs` of 2000 is enough. Each fault
   * must also end within `durationMs`. A partition replaces any earlier partition.
   *
   * If lost disks make the service wait for an administrator, the simulator forces it to continue once all nodes are
   * back.
   *
   * Slight packet loss, clock drift and killed callers still occur when this option is set.
   */
  readonly faults?: readonly Fault[];
  /** The service's settings, as they would appear in its section of corosync.conf. */
  readonly settings?: Readonly<Record<string, string>>;
}

const OPERATIONS_PER_SECOND = 20;
const CALLERS_PER_NODE = 2;
/** The share of the operations during or soon after which the caller is killed. */
const KILL_CHANCE = 0.05;
const RESTART_MS = 200;
/** Longer than the default limit of a call. */
const DRAIN_MS = 40_000;
const SLEEP_DRAIN_MS = 600_000;
const RECOVERY_STEP_MS = 1000;
const ADMINISTRATOR_PERIOD_MS = 250;
/** A part of the reason why a service waits although no node is absent. */
const WAITS_AFTER_LOSS = "because acknowledged commands may be missing";
const DAMAGE_NOTICE = "the file is damaged";
/** A lost connection or an unknown outcome, a closed connection, or a call that was not applied. */
const EXPECTED_CODES = ["CS_ERR_LIBRARY", "CS_ERR_BAD_HANDLE", "CS_ERR_TRY_AGAIN"];

/** A program with one connection to the service. */
interface Program<Client> {
  readonly node: SimulatedNode;
  readonly connection: Promise<ClientConnection>;
  readonly client: Client;
}

/** Runs a service of `defineService` and its callers. */
export class ServiceWorkload<State, Client, Told> implements Workload {
  successes = 0;
  lastRejection: unknown;
  /** The virtual time at which the service first served on all nodes together; null until then. */
  servedAtMs: number | null = null;
  /** Says where and when each error has occurred that the service or an assertion has caused. */
  readonly circumstances = new WeakMap<Error, string>();
  #cluster!: Cluster;
  readonly #random: SeededRandom;
  readonly #checker: ServiceChecker;
  readonly #operations = new RandomOperations((random) => this.#operate(random));
  readonly #programs = new Set<Program<Client>>();
  readonly #unanswered = new Set<{ readonly node: SimulatedNode; hasSlept: boolean }>();
  /** The functions that end the clean stops for upgrades. */
  readonly #stopping = new Set<() => void>();
  /** The version with which a node starts. */
  #installed: DefinedService<unknown, unknown>;
  /** What callers were told since the state was last lost. */
  #history: { readonly told: Told };

  constructor(
    readonly service: DefinedService<State, Client>,
    readonly options: ServiceSimulation<State, Client, Told>,
    readonly run: { readonly seed: number; readonly durationMs: number },
  ) {
    this.#random = new SeededRandom(run.seed ^ 0x5e42);
    this.#installed = options.upgradeFrom ?? service;
    this.#history = { told: options.told?.() as Told };
    this.#checker = new ServiceChecker(
      (state, members, version) => {
        if (members.length === this.#cluster.ids.length)
          this.servedAtMs ??= this.#cluster.context.scheduler.nowMs;
        if (version >= firstVersionOf(service.definition))
          options.check?.(plainCopyOf(state) as State, members);
      },
      (difference) => this.nodesDiffered(difference),
      (error, nodeId, functions) => {
        // The first nodes make their initial states before the run has begun.
        if (this.#cluster === undefined) throw error;
        this.#fail(error, nodeId, functions && `after ${functions}`);
      },
    );
  }

  engines(nodeId: number): readonly ServiceEngine[] {
    const definition = this.codeOf(nodeId, this.#installed.definition);
    const settings = new Map(Object.entries(this.options.settings ?? {}));
    const createMachine = (isTrial: boolean) =>
      this.#checker.machine(nodeId, definition, settings, (task, activity) => {
        if (isTrial || !this.hangs(task, activity)) return false;
        runner.fail("A function of the service has exceeded command_timeout.", { activity, hasHung: true });
        return true;
      });
    // A real state machine is another process, which is sometimes far behind its node.
    const delayMs = () => this.#random.exponential(this.#random.chance(0.02) ? 50 : 0.2);
    const runner: InlineRunner = this.runner(createMachine, delayMs);
    return [new DefinedEngine(outlineOf(definition), runner, sizesOf(this.run.seed, nodeId))];
  }

  /** The callers that have not been killed. */
  get programs(): readonly Pick<Program<Client>, "node" | "client">[] {
    return [...this.#programs];
  }

  /** Returns the code with which a node starts. */
  protected codeOf(_nodeId: number, installed: ServiceDefinition): ServiceDefinition {
    return installed;
  }

  /** Called when an entry has had different effects on two nodes. Ends the run by throwing the violation. */
  protected nodesDiffered(difference: Violation): void {
    throw difference;
  }

  /** Creates the runner of a node that starts. */
  protected runner(createMachine: (isTrial: boolean) => Machine, delayMs: () => number): InlineRunner {
    return new InlineRunner(createMachine, delayMs);
  }

  /** Returns true if a function that a node is about to run for this task exceeds `command_timeout`. */
  protected hangs(_task: Task, _activity: Activity): boolean {
    return false;
  }

  /** The record of the callers' answers. */
  protected get told(): Told {
    return this.#history.told;
  }

  /** Called when a node reports a loss after disks were lost. Forgets all answers. */
  protected lossReported(): void {
    this.#history = { told: this.options.told?.() as Told };
  }

  /** Pass every event of the run, so that it sees what the nodes log. @throws Violation */
  observe({ nodeId, kind, text }: TraceEvent): void {
    if (kind !== "log") return;
    if (text.includes(DAMAGE_NOTICE) && !this.#cluster.disk(nodeId).services.isPurged)
      throw new Violation("durability", `only an unfinished write was torn, but a node reports: ${text}`);
    if (!text.includes(LOSS_NOTICE)) return;
    if (this.#cluster.context.counts.amnesias === 0)
      throw new Violation("durability", `no disk was lost, but a node reports: ${text}`);
    this.lossReported();
  }

  start(cluster: Cluster): void {
    this.#cluster = cluster;
    this.#operations.start(cluster, new SeededRandom(this.run.seed ^ 0x5e41), OPERATIONS_PER_SECOND);
    this.#administer();
    if (this.options.upgradeFrom === undefined) return;
    const intervalMs = this.run.durationMs / (cluster.ids.length + 2);
    for (const [index, nodeId] of cluster.ids.entries())
      cluster.context.scheduler.queue.after((index + 1) * intervalMs, () => this.#upgrade(nodeId));
  }

  end(): void {
    this.#operations.ended = true;
    for (const restart of this.#stopping) restart();
  }

  /** A node may still be waiting for a stalled disk, or for its next attempt to rejoin. `settled` reports a failure. */
  async recover({ context: { scheduler }, nodes }: Cluster): Promise<void> {
    const isRecovering = ({ executive, disk }: SimulatedNode) =>
      scheduler.nowMs < disk.services.stalledUntilMs ||
      (executive.quorum.quorate && executive.map.has(this.#reasonKey));
    const endMs = scheduler.nowMs + DRAIN_MS;
    while (scheduler.nowMs < endMs && nodes.some(isRecovering))
      await scheduler.runUntil(scheduler.nowMs + RECOVERY_STEP_MS);
  }

  async settled({ context: { scheduler }, nodes }: Cluster): Promise<void> {
    const requireSoon = async (findFault: () => string | undefined) => {
      await scheduler.runUntil(scheduler.nowMs + DRAIN_MS, () => findFault() === undefined);
      const fault = findFault();
      if (fault !== undefined) throw new Violation("service", `after the faults, ${fault}`);
    };
    const reasonKey = this.#reasonKey;
    await requireSoon(() => {
      const node = nodes.find(({ executive }) => executive.map.has(reasonKey));
      return node && `node ${node.nodeId} does not serve: ${node.executive.map.string(reasonKey)}`;
    });
    const openCalls = () => [...this.#unanswered].filter(({ node }) => node.alive);
    const drainedAtMs = scheduler.nowMs + DRAIN_MS;
    const isAwaited = ({ hasSlept }: { hasSlept: boolean }) => hasSlept || scheduler.nowMs < drainedAtMs;
    await scheduler.runUntil(scheduler.nowMs + SLEEP_DRAIN_MS, () => !openCalls().some(isAwaited));
    const [call] = openCalls();
    if (call !== undefined)
      throw new Violation(
        "service",
        `after the faults, a call of operate on node ${call.node.nodeId} has not ended`,
      );
    for (const program of this.#programs) this.#kill(program);
    await requireSoon(() =>
      this.#checker.latest?.callers.size ? "a caller that has gone is still known" : undefined,
    );
    this.options.checkAtEnd?.(plainCopyOf(this.#checker.latest?.state) as State);
  }

  protected isServing({ executive }: SimulatedNode): boolean {
    return executive.map.string(`runtime.defined_services.${this.service.ipcName}.state`) === "serving";
  }

  get #reasonKey(): string {
    return `runtime.defined_services.${this.service.ipcName}.reason`;
  }

  /** Forces the service to continue if it is waiting for an administrator after disks were lost. */
  #administer(): void {
    const { nodes, context } = this.#cluster;
    context.scheduler.queue.after(ADMINISTRATOR_PERIOD_MS, () => this.#administer());
    if (context.counts.amnesias === 0) return;
    const waiting = nodes.find(
      ({ alive, paused, executive }) =>
        alive && !paused && executive.map.string(this.#reasonKey)?.includes(WAITS_AFTER_LOSS),
    );
    waiting?.executive.map.setString(`runtime.force_service.${this.service.ipcName}`, "yes");
  }

  /** Stops a node cleanly, and starts it with the new version. A node that is down gets that version at its next start. */
  #upgrade(nodeId: number): void {
    const node = this.#cluster.node(nodeId);
    const { scheduler } = this.#cluster.context;
    const restart = () => {
      if (!node.alive) return;
      if (node.paused) node.crash();
      else node.leave();
      scheduler.queue.after(RESTART_MS, () => this.#cluster.restart(node));
    };
    this.#installed = this.service;
    if (!node.alive || node.paused) restart();
    else {
      this.#stopping.add(restart);
      scheduler.settlePromises();
      void node.executive.prepareClose().then(() => scheduler.queue.after(0, restart));
    }
  }

  #operate(random: SeededRandom): void {
    const cluster = this.#cluster;
    const node = cluster.node(random.pick(cluster.ids));
    if (!node.alive || node.paused) return;
    const { scheduler } = cluster.context;
    scheduler.settlePromises();
    const running = [...this.#programs].filter((program) => program.node === node);
    const program = running[random.below(CALLERS_PER_NODE)] ?? this.startProgram(node);
    if (random.chance(KILL_CHANCE)) scheduler.queue.after(random.exponential(20), () => this.#kill(program));
    const history = this.#history;
    const call = { node, hasSlept: false };
    const sleep = (ms: number) =>
      new Promise<void>((resolve) => {
        checkArgument("the time to sleep", ms, NOT_NEGATIVE);
        call.hasSlept = true;
        this.#setTimer(ms, resolve);
      });
    this.#unanswered.add(call);
    program.connection
      .then(() => this.options.operate(program.client, random, history.told, sleep))
      .then(
        () => this.successes++,
        (error) => {
          this.lastRejection = error;
          // An operation that began before a loss of the state compares its answers with those of the lost one.
          if (!this.isExpected(error) && history === this.#history)
            this.#fail(error, node.nodeId, "in operate");
        },
      )
      .finally(() => this.#unanswered.delete(call));
  }

  #fail(thrown: unknown, nodeId: number, step: string): void {
    const { scheduler } = this.#cluster.context;
    const error = thrown instanceof Error ? thrown : new Error(String(thrown));
    const place = `on node ${nodeId} at ${Math.round(scheduler.nowMs)} ms of virtual time`;
    this.circumstances.getOrInsert(error, `This happened ${place}${step && `, ${step}`}.`);
    scheduler.fail(error);
  }

  protected isExpected(error: unknown): boolean {
    if (!(error instanceof CsError)) return error instanceof ServiceError;
    const isUpgrade = this.options.upgradeFrom !== undefined;
    return EXPECTED_CODES.includes(error.code) || (isUpgrade && error.code === "CS_ERR_NOT_SUPPORTED");
  }

  protected startProgram(node: SimulatedNode): Program<Client> {
    const { ipcName, definition } = this.service;
    const { scheduler } = this.#cluster.context;
    const connection = node.open(ipcName);
    const connector: ServiceConnector = {
      shared: async () => soleConnection(await connection).shared(),
      session: async (handler, signal) => soleConnection(await node.open(ipcName)).session(handler, signal),
    };
    const program = {
      node,
      connection,
      client: createDefinedClient(definition, connector, {
        setTimer: (ms, expired) => this.#setTimer(ms, expired),
        timeOfDayMs: () => scheduler.nowMs + node.disk.timeOfDayOffsetMs,
        monotonicMs: () => scheduler.nowMs,
      }) as Client,
    };
    this.#programs.add(program);
    // A node refuses clients until it is in a ring.
    connection.catch(() => this.#programs.delete(program));
    return program;
  }

  #setTimer(ms: number, expired: () => void): void {
    const { scheduler } = this.#cluster.context;
    scheduler.queue.after(ms, () => {
      scheduler.settlePromises();
      expired();
    });
  }

  #kill(program: Program<Client>): void {
    this.#programs.delete(program);
    this.#cluster.context.scheduler.settlePromises();
    program.connection.then((connection) => connection.close()).catch(() => undefined);
  }
}

/**
 * Returns sizes with which even a small state has many snapshots, and is transferred in many portions. A snapshot would
 * hide a write that the journal has missed, so the nodes with even ids keep the real sizes.
 */
function sizesOf(seed: number, nodeId: number): Sizes {
  if (nodeId % 2 === 0) return SIZES;
  const random = new SeededRandom(seed ^ 0x512e);
  return {
    batchesBytesMin: random.pick([8192, 32_768]),
    sliceCharacters: random.pick([64, 512, 4096]),
    portionBytes: random.pick([2048, 8192, 65_536]),
    joinBufferBytes: random.pick([16_384, 1_048_576]),
  };
}
