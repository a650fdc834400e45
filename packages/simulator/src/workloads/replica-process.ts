import { CpgGroup } from "@corosync/cpg";
import { type CsError, soleConnection } from "@corosync/engine";
import type { ClientConnection } from "@corosync/ipc";
import type { ReplicaEvent } from "@corosync/replica";
import type { SimulatedDisk } from "@corosync/replica/internal/engine";
import {
  type Application,
  type CommandHead,
  Database,
  joinFields,
  LogStorage,
  type Mode,
  openSqlite,
  Replica,
  type ReplicaHost,
  StoreState,
  splitFields,
  TICK_MS,
} from "@corosync/replica/internal/engine";
import type { ReplicaView } from "../checkers/replica-checker.ts";
import { Violation } from "../checkers/violation.ts";
import type { SimulatedNode } from "../node/simulated-node.ts";
import type { SeededRandom } from "../runtime/seeded-random.ts";

/** Small enough that returning members sometimes need the whole state, and not just the entries they missed. */
const KEPT_BYTES = 20_000;
const RETURN_MS = 300;

/** The name of the one map in the store. */
export const MAP = "map";

/** A store's state, with the ids of all writes in their order. */
class OrderedState implements Application {
  readonly store: StoreState;
  order: number[];

  constructor(readonly database: Database) {
    this.store = new StoreState(database);
    database.define("CREATE TABLE IF NOT EXISTS writes (id INTEGER)");
    this.order = database.connection.all<[number]>("SELECT id FROM writes ORDER BY rowid").flat();
  }

  apply(write: Buffer, timeMs: number, limitBytes: number, format: number): unknown {
    const [id, command] = splitFields(write)!;
    this.#append(Number(`${id}`));
    return this.store.apply(command!, timeMs, limitBytes, format);
  }

  *snapshot(): Generator<Uint8Array, void, undefined> {
    const order = Buffer.from(JSON.stringify(this.order));
    yield* this.store.snapshot();
    yield order;
  }

  openSnapshot() {
    const chunks: Buffer[] = [];
    const install = () => {
      this.order = [];
      this.database.write("DELETE FROM writes");
      for (const id of JSON.parse(`${chunks.pop()}`)) this.#append(id);
      const snapshot = this.store.openSnapshot();
      for (const chunk of chunks) snapshot.add(chunk);
      snapshot.install();
    };
    return { add: (chunk: Buffer) => void chunks.push(chunk), install };
  }

  #append(id: number): void {
    this.order.push(id);
    this.database.write("INSERT INTO writes VALUES (?)", id);
  }
}

type ReplicaNode = Pick<SimulatedNode, "nodeId" | "alive" | "nowMs" | "open">;

/** The environment of the processes that hold replicas. */
export interface ReplicaContext<Node extends ReplicaNode = SimulatedNode> {
  readonly nodeIds: readonly number[];
  readonly mode: Mode;
  wallClockMs(nodeId: number): number;
  failed(error: unknown): void;
  /** Runs `work` after a delay, and after any pause of the node, unless the process has died by then. */
  later(process: ReplicaProcess<Node>, work: () => void): void;
  /** Called after each transaction. */
  flushed?(): void;
}

/** A process that shares a map with others of its kind. It dies with its node. */
export class ReplicaProcess<Node extends ReplicaNode = SimulatedNode> implements ReplicaHost, ReplicaView {
  readonly replica: Replica;
  readonly groupName = "replica";
  /** The number of writes already compared, and the order and epoch that they belong to. */
  compared = { count: 0, order: [] as readonly number[], epoch: 0 };
  isClosing = false;
  /** The nodes of its ring, and the last time on its node's clock at which a majority of the nodes ran a process there. */
  ringNodes: readonly number[] = [];
  majorityMs: number;
  #killed = false;
  /** If set, the process's clock moves only with its ticks. */
  #steppedMs: number | null = null;
  #early: Uint8Array[] = [];
  #connection: ClientConnection | null = null;
  #group: CpgGroup | null = null;
  readonly #storage: LogStorage | Database;
  readonly #state: OrderedState;
  readonly #reads: { readonly round: number; readonly done: () => void }[] = [];

  constructor(
    readonly node: Node,
    readonly pid: number,
    readonly context: ReplicaContext<Node>,
    readonly chance: SeededRandom,
    disk: SimulatedDisk | null,
  ) {
    const { mode, nodeIds } = context;
    this.majorityMs = node.nowMs();
    const directory = disk?.open((work) => context.later(this, work));
    const database = new Database(directory?.connection ?? openSqlite(null));
    this.#state = new OrderedState(database);
    this.replica = new Replica(this.#state, { nodeId: node.nodeId, pid }, this, {
      mode,
      nodes: nodeIds,
      returnMs: RETURN_MS,
      limitBytes: 2 ** 30,
      keptBytes: KEPT_BYTES,
    });
    this.replica.recovers = mode === "memory";
    const host = {
      owner: "a simulation",
      nowMs: () => node.nowMs(),
      synced: () => this.#take(() => undefined),
      failed: (error: unknown) => context.failed(error),
    };
    this.#storage = directory
      ? new LogStorage(directory, database, this.replica.persistence!, host)
      : database;
    database.commit();
  }

  get gone(): boolean {
    return !this.node.alive || this.#killed;
  }

  get epoch(): number {
    return this.replica.epoch;
  }

  get order(): readonly number[] {
    return this.#state.order;
  }

  /** The serialized values of the map. */
  get values(): ReadonlyMap<string, string> {
    return new Map(this.entriesOf(MAP).map(({ key, value }) => [key, value]));
  }

  entriesOf(map: string) {
    return this.#state.store.entriesOf(map);
  }

  async join(): Promise<void> {
    const { replica } = this;
    this.#connection = await this.node.open("cpg");
    if (this.#killed) return await this.#connection.close();
    const group = await CpgGroup.join(soleConnection(this.#connection), this.groupName, {
      pid: this.pid,
      receiver: {
        message: (nodeId, pid, data) => this.#take(() => replica.message(nodeId, pid, data.subarray())),
        membership: ({ members }) => this.#take(() => replica.membership(members)),
        configuration: ({ ringId, members }) => {
          this.ringNodes = members;
          this.#take(() => replica.configuration(`${ringId.representative}.${ringId.sequence}`, members));
        },
      },
    });
    this.#group = group;
    group.on("error", (error) =>
      this.#check(() => {
        throw error;
      }),
    );
    for (const message of this.#early.splice(0)) this.send(message);
    await group.closed;
    this.#killed = true;
  }

  propose(id: number, head: CommandHead, values: readonly string[], done: (result: boolean) => void): void {
    const command = joinFields([`${id}`, joinFields([JSON.stringify(head), ...values])]);
    this.#take(() =>
      this.replica.propose({
        command,
        isWrite: true,
        settle: (outcome) => this.#check(() => outcome !== "unknown" && done(outcome.value as boolean)),
      }),
    );
  }

  read(done: () => void): void {
    this.#take(() => this.#reads.push({ round: this.replica.read(), done }));
  }

  /** Stops the clock between ticks. A replica that gets no ticks then sends no heartbeats, and misses none. */
  stepClock(): void {
    this.#steppedMs ??= this.node.nowMs();
  }

  tick(): void {
    if (this.#steppedMs !== null) this.#steppedMs += TICK_MS;
    this.#take(() => this.replica.tick());
    this.#take(() => this.replica.flush(true));
    if (this.isClosing && this.replica.hasLeft) this.kill();
  }

  close(): void {
    this.isClosing = true;
    this.#take(() => this.replica.leave());
  }

  kill(): void {
    this.#killed = true;
    void this.#connection?.close();
  }

  send(message: Uint8Array): void {
    if (this.#group === null) this.#early.push(message);
    else this.#group.multicast(message).catch(() => undefined);
  }

  stream(messages: Iterable<Uint8Array>): void {
    for (const message of messages) this.send(message);
  }

  notify({ type }: Pick<ReplicaEvent, "type">): void {
    if (type === "conflict" && this.context.mode !== "memory")
      this.context.failed(new Violation("replica", `member ${this.pid} reports "${type}"`));
  }

  /** After a store in memory has lost its majority, a member may find that it has writes which the others lack. */
  failed(error: CsError): void {
    if (error.code === "CS_ERR_EXIST" && this.context.mode === "memory") this.kill();
    else this.context.failed(new Violation("replica", `member ${this.pid}: ${error.message}`));
  }

  monotonicMs(): number {
    return this.#steppedMs ?? this.node.nowMs();
  }

  wallClockMs(): number {
    return this.context.wallClockMs(this.node.nodeId);
  }

  random(): number {
    return this.chance.below(2 ** 24) * 2 ** 24 + this.chance.below(2 ** 24);
  }

  #take(work: () => void): void {
    if (this.gone) return;
    work();
    this.#flush();
  }

  #flush(): void {
    this.replica.flush();
    if (this.gone) return;
    const { tables } = this.#state.store;
    tables.deleteObsolete();
    tables.save();
    this.#storage.commit();
    this.context.flushed?.();
    while (this.#reads.length > 0 && this.#reads[0]!.round <= this.replica.servedRead)
      this.#check(this.#reads.shift()!.done);
  }

  #check(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.context.failed(error);
    }
  }
}
