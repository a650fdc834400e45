import { CpgGroup } from "@corosync/cpg";
import type { ClientConnection } from "@corosync/ipc";
import {
  type Disk,
  type Invitation,
  Keeper,
  type Lines,
  type MapState,
  type MapUpdate,
  type MemoryDisk,
  type MemoryLines,
  mapMachine,
  type Outcome,
  type Process,
  type Proposal,
  Replica,
  type ReplicaHost,
  type StateMachine,
  type Take,
} from "@corosync/replica";
import { soleConnection } from "@corosync/service";
import type { SeededRandom } from "./seeded-random.ts";
import type { SimulatedNode } from "./simulated-node.ts";
import { Violation } from "./violation.ts";

/** Small enough that returning members sometimes need the whole state, and not just the entries they missed. */
const KEPT_ENTRIES = 50;
/** Small enough that a snapshot is written now and then. */
const LOG_CHARACTERS = 10_000;

/** Small enough that the light load of a simulation leads to solos. */
const SOLO_ENTRIES = 3;
const ANNOUNCEMENT = new TextEncoder().encode('{"kind":"solo"');

/** A map, with the ids of all writes in their order. */
interface Shared {
  readonly map: MapState;
  readonly order: number[];
}

interface SharedWrite {
  readonly id: number;
  readonly update: MapUpdate<string>;
}

/** The environment of the processes that hold replicas. */
export interface ReplicaWorld {
  readonly nodeIds: readonly number[];
  readonly lines: MemoryLines<ReplicaProcess>;
  /** Reports the result of a write that has been applied. */
  written(id: number, result: boolean): void;
  failed(error: unknown): void;
  /** Reports that a solo is being announced, so that a write can race with the announcement. */
  announcesSolo(): void;
  /** Runs `work` after a delay, and after any pause of the node, unless the process has died by then. */
  later(process: ReplicaProcess, work: () => void): void;
}

/** A process that shares a map with others of its kind. It dies with its node. */
export class ReplicaProcess implements ReplicaHost {
  readonly replica: Replica<Shared, SharedWrite, boolean>;
  readonly groupName = "replica";
  /** The number of writes already compared, and the state and history that they belong to. */
  compared = 0;
  state: Shared | null = null;
  history = "";
  #killed = false;
  #early: Uint8Array[] = [];
  #connection: ClientConnection | null = null;
  #group: CpgGroup | null = null;
  readonly #keeper: Keeper | null;

  constructor(
    readonly node: SimulatedNode,
    readonly pid: number,
    readonly world: ReplicaWorld,
    readonly chance: SeededRandom,
    disk: MemoryDisk | null,
  ) {
    const { nodeId } = node;
    this.replica = new Replica(sharedMachine(), { nodeId, pid }, this, {
      returnMs: 0,
      keptEntries: KEPT_ENTRIES,
      soloEntries: SOLO_ENTRIES,
      ...(disk === null ? {} : { disk: { name: "disk", saved: disk.saved } }),
    });
    this.replica.setNodes(world.nodeIds, []);
    this.#keeper = disk && this.#keep(disk.open((write) => world.later(this, write)));
  }

  get gone(): boolean {
    return !this.node.alive || this.#killed;
  }

  async join(): Promise<void> {
    const { replica } = this;
    await this.#keeper?.begin();
    this.#connection = await this.node.open("cpg");
    const group = await CpgGroup.join(soleConnection(this.#connection), this.groupName, {
      pid: this.pid,
      receiver: {
        message: (nodeId, pid, data) => this.#take(() => replica.message(nodeId, pid, data.subarray())),
        membership: ({ members }) => this.#take(() => replica.membership(members)),
        configuration: ({ ringId, members }) =>
          this.#take(() => replica.configuration(`${ringId.representative}.${ringId.sequence}`, members)),
      },
    });
    this.#group = group;
    for (const message of this.#early.splice(0)) this.send(message);
    await group.closed;
    this.#killed = true;
  }

  write(id: number, update: MapUpdate<string>): void {
    this.replica.propose({ text: JSON.stringify({ id, update }) });
    this.replica.flush();
  }

  kill(): void {
    this.#killed = true;
    void this.#connection?.close();
  }

  send(message: Uint8Array): void {
    if (ANNOUNCEMENT.every((byte, i) => message[i] === byte)) this.world.announcesSolo();
    if (this.#group === null) this.#early.push(message);
    else this.#group.multicast(message).catch(() => undefined);
  }

  promise(message: Uint8Array): void {
    if (this.#keeper === null) this.send(message);
    else this.#keeper.promise(message);
  }

  stream(messages: Iterable<Uint8Array>): void {
    for (const message of messages) this.send(message);
  }

  invite(term: number, _count: number, take: Take): Lines {
    const receive: Take = (message) => this.#take(() => take(message));
    return this.world.lines.invite(this, term, receive, (message) => this.send(message));
  }

  accept(_sender: Process, invitation: Invitation, take: Take): Lines {
    return this.world.lines.accept(this, invitation, (message) => this.#take(() => take(message)));
  }

  settled(proposal: Proposal, outcome: Outcome): void {
    if (outcome === "unknown") return;
    if ("error" in outcome) this.world.failed(outcome.error);
    else this.world.written((JSON.parse(proposal.text) as SharedWrite).id, outcome.value as boolean);
  }

  changed(): void {}

  diverged(place: number): void {
    this.world.failed(new Violation("replica", `member ${this.pid} differs at ${place}`));
  }

  failed(reason: string): void {
    this.world.failed(new Violation("replica", `member ${this.pid}: ${reason}`));
  }

  nowMs(): number {
    return this.node.nowMs();
  }

  timeMs(): number {
    return Math.trunc(this.node.nowMs());
  }

  random(): number {
    return this.chance.below(0x1_0000_0000);
  }

  #keep(disk: Disk): Keeper {
    const failed = (error: unknown): void => this.world.failed(error);
    return new Keeper(disk, this.replica, (message) => this.send(message), failed, LOG_CHARACTERS);
  }

  #take(work: () => void): void {
    if (this.gone) return;
    try {
      work();
      this.replica.flush();
    } catch (error) {
      this.world.failed(error);
    }
  }
}

function sharedMachine(): StateMachine<Shared, SharedWrite, boolean> {
  const map = mapMachine(() => undefined);
  return {
    initial: () => ({ map: map.initial(), order: [] }),
    apply: (state, { id, update }, at) => {
      state.order.push(id);
      return map.apply(state.map, update, at);
    },
    snapshot: (state) => [state.order, ...map.snapshot!(state.map)],
    restore: ([order, ...items]: Iterable<never>) => ({ map: map.restore!(items), order: order! }),
  };
}
