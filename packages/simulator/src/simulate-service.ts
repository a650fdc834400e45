import {
  CsError,
  type DefinedService,
  type ServiceEngine,
  ServiceError,
  soleConnection,
} from "@corosync/service";
import { type DefinedEngine, partsOf, type ReplicatedState, writeSlices } from "@corosync/service/internal";
import { Violation } from "./checkers/violation.ts";
import type { Cluster } from "./cluster.ts";
import type { SimulatedNode } from "./node/simulated-node.ts";
import { PROFILES } from "./profile.ts";
import { SeededRandom } from "./runtime/seeded-random.ts";
import { runSimulation } from "./simulation.ts";
import { RandomOperations } from "./workloads/random-operations.ts";
import type { Workload } from "./workloads/workload.ts";

/** The options of `simulateService`. */
export interface ServiceSimulation<State, Client> {
  /**
   * Calls the service, about 20 times in each virtual second, each time on a random node. Take all choices from `random`,
   * and wait for nothing but the client. `ServiceError` and the errors of a failing cluster are expected; any other
   * rejection fails the run.
   */
  operate(client: Client, random: SeededRandom): Promise<unknown>;
  /** Throws if a state is invalid. It is called after each command and each change of the members. */
  check?(state: State): void;
  /** One run is made for each seed. Default: 1 to 10. */
  readonly seeds?: readonly number[];
  /** Default: 5. */
  readonly nodeCount?: number;
  /** The virtual time with faults in each run. Default: 20 s. */
  readonly durationMs?: number;
  /** The keys of the service's section in corosync.conf. */
  readonly settings?: Readonly<Record<string, string>>;
}

const OPERATIONS_PER_SECOND = 20;
/** Every fault of `chaos`, with more partitions, and no other load. */
const PROFILE = { ...PROFILES.chaos, partitions: 0.5, load: 0 };
/** A lost connection, a closed one, or no quorum. */
const EXPECTED_CODES = ["CS_ERR_LIBRARY", "CS_ERR_BAD_HANDLE", "CS_ERR_TRY_AGAIN"];

/**
 * Runs a service of `defineService` on simulated clusters, under partitions, crashes, pauses and packet loss.
 *
 * @throws Error that names the seed, when members of one ring have different states, `check` or `operate` fails, the
 *   nodes cannot exchange or merge their states, a call is never answered, or no call succeeds
 */
export async function simulateService<State, Client>(
  service: DefinedService<State, Client>,
  options: ServiceSimulation<NoInfer<State>, NoInfer<Client>>,
): Promise<void> {
  const { seeds = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10], nodeCount = 5, durationMs = 20_000 } = options;
  let successes = 0;
  let lastRejection: unknown;
  for (const seed of seeds) {
    const workload = new ServiceWorkload(service, options, seed);
    const { violation } = await runSimulation({ seed, nodeCount, durationMs, profile: PROFILE, workload });
    if (violation !== null)
      throw new Error(`${violation.message}\nTo repeat this run, pass seeds: [${seed}].`, {
        cause: violation,
      });
    successes += workload.successes;
    lastRejection = workload.lastRejection ?? lastRejection;
  }
  if (successes === 0)
    throw new Error("No call of operate has succeeded, so nothing was tested.", { cause: lastRejection });
}

class ServiceWorkload<State, Client> implements Workload {
  successes = 0;
  lastRejection: unknown;
  #cluster!: Cluster;
  readonly #operations = new RandomOperations((random) => this.#operate(random));
  readonly #clients = new Map<SimulatedNode, Promise<Client>>();
  readonly #unanswered = new Set<{ readonly node: SimulatedNode }>();
  /** The serialized state at each point of a ring's order, as the first node to reach that point had it. */
  readonly #states = new Map<string, string>();

  constructor(
    readonly service: DefinedService<State, Client>,
    readonly options: ServiceSimulation<State, Client>,
    readonly seed: number,
  ) {}

  engines(): readonly ServiceEngine[] {
    const engine = this.service.createEngine(new Map(Object.entries(this.options.settings ?? {})));
    if (!("onChange" in engine)) throw new TypeError("The service must be the result of defineService.");
    (engine as DefinedEngine).onChange = (replicated, cause) => {
      try {
        this.#compare(replicated, cause);
      } catch (error) {
        this.#cluster.context.scheduler.fail(error);
      }
    };
    return [engine];
  }

  start(cluster: Cluster): void {
    this.#cluster = cluster;
    this.#operations.start(cluster, new SeededRandom(this.seed ^ 0x5e41), OPERATIONS_PER_SECOND);
  }

  end(): void {
    this.#operations.ended = true;
  }

  async settled(): Promise<void> {
    const waiting = [...this.#unanswered].find(({ node }) => node.alive);
    if (waiting !== undefined)
      throw new Violation(
        "service",
        `a call of operate on node ${waiting.node.nodeId} has not ended, although the faults have`,
      );
  }

  #compare(replicated: ReplicatedState, cause: string): void {
    if (replicated.name === "suspended") throw new Violation("service", replicated.refusal.advice);
    const { id, state } = partsOf(replicated)[0]!;
    const text = [...writeSlices(state)].join("");
    const other = this.#states.get(id);
    if (other === undefined) {
      this.#states.set(id, text);
      this.options.check?.(state as State);
    } else if (other !== text) {
      const where = `members of the ring of nodes ${replicated.context.members.join(", ")} differ after ${cause}`;
      const advice =
        "Commands, merge and nodesLeft must depend on their arguments alone, and queries must not change the state.";
      throw new Violation("service", `${where}: ${excerpts(other, text)}. ${advice}`);
    }
  }

  #operate(random: SeededRandom): void {
    const cluster = this.#cluster;
    const node = cluster.node(random.pick(cluster.ids));
    if (!node.alive || node.paused) return;
    const { scheduler } = cluster.context;
    scheduler.settlePromises();
    const call = { node };
    this.#unanswered.add(call);
    this.#clientOf(node)
      .then((client) => this.options.operate(client, random))
      .then(
        () => this.successes++,
        (error) => {
          this.lastRejection = error;
          const isExpected =
            error instanceof ServiceError ||
            (error instanceof CsError && EXPECTED_CODES.includes(error.code));
          if (!isExpected) scheduler.fail(error);
        },
      )
      .finally(() => this.#unanswered.delete(call));
  }

  #clientOf(node: SimulatedNode): Promise<Client> {
    const known = this.#clients.get(node);
    if (known !== undefined) return known;
    const { ipcName, createClient } = this.service;
    const opening = node.open(ipcName).then((connection) =>
      createClient({
        shared: () => Promise.resolve(connection),
        session: async (handler, signal) => soleConnection(await node.open(ipcName)).session(handler, signal),
      }),
    );
    this.#clients.set(node, opening);
    // A node refuses clients until it is in a ring.
    opening.catch(() => this.#clients.delete(node));
    return opening;
  }
}

/** Shows two texts around their first difference. */
function excerpts(one: string, other: string): string {
  let at = 0;
  while (one[at] === other[at]) at++;
  const [a, b] = [one, other].map((text) => text.slice(Math.max(0, at - 40), at + 40));
  return `one has …${a}…, another …${b}…`;
}
