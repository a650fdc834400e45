import { isDeepStrictEqual } from "node:util";
import { Violation } from "./violation.ts";

/** A write to one key, as the workload proposes it. */
export interface ReplicaWrite {
  readonly id: number;
  readonly key: string;
  /** The value that the key must have: null if it must be absent, or undefined for an unconditional write. */
  readonly expected: number | null | undefined;
  readonly value: number;
}

/** A member's state as the checker sees it. */
export interface ReplicaView {
  readonly pid: number;
  /** Changes when a state is created, or goes on without its majority. Members are notified of both. */
  readonly epoch: number;
  /** The ids of the applied writes. */
  readonly order: readonly number[];
}

/** A member may call itself writable for this long without a majority: the heartbeat timeout, and one election. */
const WRITABLE_MS = 3500;

/** The value that the write with this id sets. It holds what JSON or UTF-8 would change. */
export function valueOfWrite(id: number) {
  return {
    id,
    bytes: Buffer.of(id, 0xff),
    when: new Date(id),
    other: new Map([[BigInt(id), [-0, Infinity, "\n\ud800"]]]),
  };
}

interface Operation {
  readonly write: ReplicaWrite;
  readonly beganMs: number;
  /** The result that the proposer received, with its member and epoch at that time. Null if it received none. */
  end: {
    readonly atMs: number;
    readonly result: boolean;
    readonly pid: number;
    readonly epoch: number;
  } | null;
}

/**
 * Checks the guarantees of a replicated map. All members apply writes in the same order, and each write at most once. An
 * acknowledged write needs a majority of the nodes, and is never lost without notice. Writes and reads are
 * linearizable. The shared time ignores a wrong clock, `writable` is truthful, and
 * values come back as they were written.
 */
export class ReplicaChecker {
  acknowledged = 0;
  reads = 0;
  /** The number of acknowledged writes that were lost after the members had been notified of a lost majority or state. */
  excused = 0;
  readonly #operations = new Map<number, Operation>();
  /** For each epoch, the longest sequence of writes that any member has applied. */
  readonly #orders = new Map<number, number[]>();
  /** For each epoch, how many writes a read must see. */
  #acknowledgedLengths: ReadonlyMap<number, number> = new Map();
  /** When the latest program of each node ended; Infinity while one runs. */
  readonly #runsUntilMs = new Map<number, number>();

  /** @param mode on disks, no acknowledged write may ever be lost */
  constructor(readonly mode: "memory" | "disk") {}

  /** Records whether a node has a program now. */
  runs(nodeId: number, isRunning: boolean, nowMs: number): void {
    if (isRunning) this.#runsUntilMs.set(nodeId, Number.POSITIVE_INFINITY);
    else this.#runsUntilMs.set(nodeId, Math.min(nowMs, this.#runsUntilMs.get(nodeId) ?? 0));
  }

  began(write: ReplicaWrite, nowMs: number): void {
    this.#operations.set(write.id, { write, beganMs: nowMs, end: null });
  }

  ended(
    id: number,
    result: boolean,
    nowMs: number,
    { pid, epoch, order }: ReplicaView,
    nodeCount: number,
  ): void {
    const operation = this.#operations.get(id)!;
    this.acknowledged++;
    operation.end = { atMs: nowMs, result, pid, epoch };
    const copies = [...this.#runsUntilMs.values()].filter((untilMs) => untilMs >= operation.beganMs).length;
    if (copies * 2 <= nodeCount)
      throw new Violation(
        "replica",
        `write ${id} is acknowledged, though only ${copies} nodes had a program`,
      );
    const length = Math.max(order.length, this.#acknowledgedLengths.get(epoch) ?? 0);
    this.#acknowledgedLengths = new Map(this.#acknowledgedLengths).set(epoch, length);
  }

  /** Notes that a read begins. Call the result when it ends. */
  read(): (view: ReplicaView) => void {
    const lengths = this.#acknowledgedLengths;
    return ({ pid, epoch, order }) => {
      this.reads++;
      const least = lengths.get(epoch) ?? 0;
      if (order.length < least)
        throw new Violation(
          "replica",
          `a read at member ${pid} sees ${order.length} of ${least} acknowledged writes`,
        );
    };
  }

  /** @param aheadMs how far a member's shared time is ahead of the right one; `limitMs` is what drift can explain */
  time(pid: number, aheadMs: number, limitMs: number): void {
    if (aheadMs > limitMs)
      throw new Violation("replica", `the shared time at member ${pid} is ${Math.round(aheadMs)} ms ahead`);
  }

  /** @param withoutMajorityMs for how long a member that calls itself writable has had no majority in its ring */
  writable(pid: number, withoutMajorityMs: number): void {
    if (withoutMajorityMs > WRITABLE_MS)
      throw new Violation(
        "replica",
        `member ${pid} is writable after ${Math.round(withoutMajorityMs)} ms without a majority`,
      );
  }

  /** @returns the id of the write that set the value */
  value(value: unknown): number {
    const { id } = value as { id: number };
    if (!isDeepStrictEqual(value, valueOfWrite(id)))
      throw new Violation("replica", `the value of write ${id} has changed`);
    return id;
  }

  /**
   * Compares the writes that a member has applied with those of the other members.
   * @param from the number of writes that have already been compared
   */
  compare({ pid, epoch, order }: ReplicaView, from: number): void {
    const known = this.#orders.get(epoch) ?? [];
    this.#orders.set(epoch, known);
    for (let at = from; at < order.length; at++) {
      const id = order[at]!;
      if (at === known.length) {
        if (known.includes(id)) throw new Violation("replica", `write ${id} is applied twice`);
        known.push(id);
      } else if (known[at] !== id)
        throw new Violation(
          "replica",
          `write ${id} is at index ${at} on member ${pid}, but other members have write ${known[at]} there`,
        );
    }
  }

  /** Checks the final order and the final values, when nothing is under way any more. */
  finish({ epoch, order }: ReplicaView, values: ReadonlyMap<string, number>): void {
    const there = new Set(order);
    for (const [id, { end }] of this.#operations) {
      if (end === null || there.has(id)) continue;
      const isExcused = this.mode === "memory" && end.epoch !== epoch;
      if (!isExcused) throw new Violation("replica", `write ${id} was acknowledged and is lost`);
      this.excused++;
    }
    this.#replay(order, values);
  }

  #replay(order: readonly number[], values: ReadonlyMap<string, number>): void {
    const map = new Map<string, number>();
    let latestBeginningMs = 0;
    for (const id of order) {
      const { write, beganMs, end } = this.#operations.get(id)!;
      if (end !== null && end.atMs < latestBeginningMs)
        throw new Violation(
          "replica",
          `write ${id} is ordered after a write that began only after it had completed`,
        );
      latestBeginningMs = Math.max(latestBeginningMs, beganMs);
      const happens = write.expected === undefined || (map.get(write.key) ?? null) === write.expected;
      if (end !== null && end.result !== happens)
        throw new Violation(
          "replica",
          `write ${id} returned ${end.result}, but should have returned ${happens}`,
        );
      if (happens) map.set(write.key, write.value);
    }
    for (const key of new Set([...map.keys(), ...values.keys()]))
      if (map.get(key) !== values.get(key))
        throw new Violation("replica", `"${key}" is ${values.get(key)} instead of ${map.get(key)}`);
  }
}
