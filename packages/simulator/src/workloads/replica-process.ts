import { CpgGroup } from "@corosync/cpg";
import type { ClientConnection } from "@corosync/ipc";
import type { ReplicaEvent, StateMachine } from "@corosync/replica";
import {
  LogWriter,
  type MapCommand,
  type MapState,
  type MemoryDisk,
  type Mode,
  mapMachine,
  Replica,
  type ReplicaHost,
  TICK_MS,
} from "@corosync/replica/internal";
import { type CsError, soleConnection } from "@corosync/service";
import type { ReplicaView } from "../checkers/replica-checker.ts";
import { Violation } from "../checkers/violation.ts";
import type { SimulatedNode } from "../node/simulated-node.ts";
import type { SeededRandom } from "../runtime/seeded-random.ts";

/** Small enough that returning members sometimes need the whole state, and not just the entries they missed. */
const KEPT_ENTRIES = 50;
/** Small enough that a snapshot is written now and then. */
const LOG_CHARACTERS = 10_000;
const RETURN_MS = 300;

/** A map, with the ids of all writes in their order. */
interface Shared {
  readonly map: MapState;
  readonly order: number[];
  readonly version: number;
}

type SharedWrite = readonly [id: number, command: MapCommand];

/** The environment of the processes that hold replicas. */
export interface ReplicaContext {
  readonly nodeIds: readonly number[];
  readonly mode: Mode;
  wallClockMs(nodeId: number): number;
  failed(error: unknown): void;
  /** Runs `work` after a delay, and after any pause of the node, unless the process has died by then. */
  later(process: ReplicaProcess, work: () => void): void;
}

/** A process that shares a map with others of its kind. It dies with its node. */
export class ReplicaProcess implements ReplicaHost, ReplicaView {
  readonly replica: Replica<Shared>;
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
  readonly #writer: LogWriter | null;

  constructor(
    readonly node: SimulatedNode,
    readonly pid: number,
    readonly context: ReplicaContext,
    readonly chance: SeededRandom,
    disk: MemoryDisk | null,
    readonly version: number,
  ) {
    const { mode, nodeIds } = context;
    this.majorityMs = node.nowMs();
    this.replica = new Replica(sharedMachine(mode, version), { nodeId: node.nodeId, pid }, this, {
      mode,
      nodes: nodeIds,
      saved: disk?.saved ?? null,
      returnMs: RETURN_MS,
      recover: mode === "memory",
      keptEntries: KEPT_ENTRIES,
    });
    const opened = disk?.open((write) => context.later(this, write));
    const failed = (error: unknown) => context.failed(error);
    this.#writer = opened
      ? new LogWriter(opened, this.replica.persistence!, () => this.#flush(), failed, LOG_CHARACTERS)
      : null;
  }

  get gone(): boolean {
    return !this.node.alive || this.#killed;
  }

  get epoch(): number {
    return this.replica.epoch;
  }

  get order(): readonly number[] {
    return this.replica.state.order;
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
    for (const message of this.#early.splice(0)) this.send(message);
    await group.closed;
    this.#killed = true;
  }

  /** @param write null for a read barrier */
  propose(write: SharedWrite | null, done: (result: boolean) => void): void {
    const settle = (outcome: "unknown" | { readonly value: unknown } | { readonly error: unknown }) => {
      try {
        if (outcome === "unknown") return;
        if ("error" in outcome) throw outcome.error;
        done(outcome.value as boolean);
      } catch (error) {
        this.context.failed(error);
      }
    };
    this.#take(() => this.replica.propose({ text: write && JSON.stringify(write), settle }));
  }

  /** Stops the clock between ticks. A replica that gets no ticks then sends no heartbeats, and misses none. */
  stepClock(): void {
    this.#steppedMs ??= this.node.nowMs();
  }

  tick(): void {
    if (this.#steppedMs !== null) this.#steppedMs += TICK_MS;
    this.#take(() => this.replica.tick());
    this.replica.flush(true);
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
    if (type === "replaced" || (type === "conflict" && this.context.mode !== "memory"))
      this.context.failed(new Violation("replica", `member ${this.pid} reports "${type}"`));
  }

  /**
   * After a state in memory has lost its majority, a member may find that it has writes which the others lack. A member
   * of the old version that was away may find the state migrated.
   */
  failed(error: CsError): void {
    const isOutdated = error.code === "CS_ERR_VERSION" && this.version === 1;
    if (isOutdated || (error.code === "CS_ERR_EXIST" && this.context.mode === "memory")) this.kill();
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
    this.#writer?.write();
  }
}

function sharedMachine(mode: Mode, version: number): StateMachine<Shared, SharedWrite, number | boolean> {
  const map = mapMachine(() => undefined);
  const migrate = (older: Shared) => ({ ...older, version: older.version + 1 });
  const merge = (ours: Shared, theirs: Shared) => ({
    ...ours,
    order: [...new Set([...ours.order, ...theirs.order])],
  });
  return {
    initial: () => ({ map: map.initial(), order: [], version }),
    apply: (state, [id, command], context) => {
      state.order.push(id);
      return map.apply(state.map, command, context);
    },
    snapshot: (state) => [state.version, state.order, ...map.snapshot!(state.map)],
    restore: ([version, order, ...items]: Iterable<never>) => ({
      map: map.restore!(items),
      order: order!,
      version: version!,
    }),
    serializer: JSON,
    version,
    ...(version > 1 ? { previous: sharedMachine(mode, version - 1), migrate } : {}),
    ...(mode === "merge" ? { merge } : {}),
  };
}
