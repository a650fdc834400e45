import { setImmediate as nextTurn } from "node:timers/promises";
import { CsError } from "@corosync/engine";
import { vi } from "vitest";
import type { ReplicaEvent } from "../../src/protocol/host.ts";
import type { Outcome } from "../../src/protocol/proposals.ts";
import { TICK_MS } from "../../src/protocol/replica.ts";
import type { StoreDirectory } from "../../src/storage/directory.ts";
import { SimulatedDisk } from "../../src/storage/simulated-disk.ts";
import { codeOf } from "../../src/storage/sqlite.ts";
import type { NodeList } from "../../src/store/node-list.ts";
import { Store, type StoreListener } from "../../src/store/store.ts";
import type { GroupEvent } from "../../src/store/store-messages.ts";
import { type StoreOptions, storeSettings } from "../../src/store/store-settings.ts";
import type { Operation, StateChange } from "../../src/store/store-state.ts";
import { TestClock } from "./test-clock.ts";

export const MIB = 2 ** 20;

/** An option that is undefined has the default of the store, not that of `TestMember`. */
export type MemberOptions = { [Key in keyof StoreOptions]?: StoreOptions[Key] | undefined } & {
  readonly nodeId?: number;
  readonly disk?: SimulatedDisk;
};

/** The group and the clock of `TestMember`s. Deliveries, syncs and timers run only while the test waits for them. */
export class MemberRing extends TestClock {
  joined: TestMember[] = [];
  readonly #tasks = new Set<() => void>();

  override setTimer(delayMs: number, task: () => void): () => void {
    if (delayMs > 0) return super.setTimer(delayMs, task);
    this.#tasks.add(task);
    return () => void this.#tasks.delete(task);
  }

  deliver(event: GroupEvent, receivers = this.joined): void {
    for (const { store, pid } of receivers) this.setTimer(0, () => store.receive(pid, event));
  }

  setJoined(members: TestMember[]): void {
    this.joined = members;
    this.deliver({ type: "membership", processes: members.map(({ nodeId, pid }) => ({ nodeId, pid })) });
  }

  /** Runs all that needs no time to pass, or stops early when a condition holds. */
  async settle(until = () => false): Promise<void> {
    for (let steps = 0; steps < 2000; steps++) {
      await nextTurn();
      const [task] = this.#tasks;
      if (task === undefined || until()) return;
      this.#tasks.delete(task);
      task();
    }
    throw new Error("the members do not come to rest");
  }

  async pass(ms: number): Promise<void> {
    await this.settle();
    for (let leftMs = ms; leftMs > 0; leftMs -= TICK_MS) {
      this.advance(Math.min(leftMs, TICK_MS));
      await this.settle();
    }
  }
}

/** A `Store` without a client, on a simulated disk. By default it is on node 1, which is the only voter. */
export class TestMember implements StoreListener {
  readonly nodeId: number;
  readonly disk: SimulatedDisk;
  readonly volume = { volumeBytes: 1000 * MIB, freeBytes: 500 * MIB, roomBytes: 500 * MIB, walBytes: 0 };
  readonly directory;
  readonly store: Store;
  readonly warnings: string[] = [];
  readonly events: ReplicaEvent[] = [];
  readonly changes: (StateChange | null)[] = [];
  readonly restarted = vi.fn();
  pid = 0;

  constructor(
    readonly ring: MemberRing,
    { nodeId = 1, disk = new SimulatedDisk(), ...options }: MemberOptions = {},
  ) {
    this.nodeId = nodeId;
    this.disk = disk;
    const settings = storeSettings(
      { nodes: [1], tcpPort: false, maxStoreBytes: MIB, ...options } as StoreOptions,
      "simulated",
    );
    this.directory = {
      ...disk.open((work) => ring.setTimer(0, work)),
      isTemporary: settings.storage === false,
      measure: () => ({ ...this.volume }),
      setCheckpointBytes: () => undefined,
      reserveForCheckpoint: () => undefined,
      checkpointIfDue: () => undefined,
      checkpoint: () => false,
      unlink: () => undefined,
      reclaimRoom: () => this.volume.roomBytes > 0,
      probeForFullDisk: (error: unknown) => codeOf(error) === "ENOSPC",
      close: async () => disk.killProgram(),
    };
    const others = () => ring.joined.filter((member) => member !== this);
    const send = (bytes: Uint8Array) =>
      ring.deliver({ type: "message", sender: { nodeId, pid: this.pid }, bytes });
    const group = {
      join: (pid: number) => {
        this.pid = pid;
        ring.setJoined([...others(), this]);
        ring.deliver({ type: "configuration", ring: "1.1", nodes: [1, 2, 3] }, [this]);
      },
      leave: () => ring.setJoined(others()),
      send,
      multicast: async (bytes: Uint8Array) => send(bytes),
      flush: () => undefined,
    };
    const node = { nodeId, name: `node ${nodeId}`, reconnectMs: 0 };
    this.store = new Store(settings, node, this.directory as unknown as StoreDirectory, group, ring);
    this.store.listeners.add(this);
  }

  get keys(): string[] {
    return this.store.state.entriesOf("m").map(({ key }) => key);
  }

  committed(changes: readonly (StateChange | null)[], _isTick: boolean): void {
    this.changes.push(...changes);
  }

  notify(event: ReplicaEvent): void {
    this.events.push(event);
  }

  warn(text: string): void {
    this.warnings.push(text);
  }

  setNodeList(list: Partial<NodeList>): void {
    this.store.setNodeList({ addresses: new Map(), names: new Map(), voters: [1], mayCreate: true, ...list });
  }

  receive(event: GroupEvent): void {
    this.store.receive(this.pid, event);
  }

  /** Proposes a command for the map "m". Returns an object that gets its outcome. */
  propose(operation: Operation, ...values: string[]): { outcome?: Outcome } {
    const call: { outcome?: Outcome } = {};
    this.store.propose([JSON.stringify(["m", operation]), ...values], true, (outcome) => {
      call.outcome = outcome;
    });
    return call;
  }

  /** Returns the outcome, if there is one before any time has passed. */
  async run(operation: Operation, ...values: string[]): Promise<Outcome | undefined> {
    const call = this.propose(operation, ...values);
    await this.ring.settle();
    return call.outcome;
  }

  set(key: string, value = "v", ttlMs: number | null = null): Promise<Outcome | undefined> {
    return this.run(["set", [key, ttlMs]], value);
  }

  stop(): Promise<void> {
    this.store.stop(new CsError("CS_ERR_BAD_HANDLE", "closed"));
    return this.ring.settle();
  }
}
