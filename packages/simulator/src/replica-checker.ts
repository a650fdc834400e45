import { Violation } from "./violation.ts";

/** A write to one key, as the trial proposes it. */
export interface ReplicaWrite {
  readonly id: number;
  readonly key: string;
  /** The value that the key must have: null if it must be absent, or undefined for an unconditional write. */
  readonly expected: number | null | undefined;
  readonly value: number;
}

interface Operation {
  readonly write: ReplicaWrite;
  readonly beganMs: number;
  endedMs: number;
  /** The result that the proposer was told; null when it was told nothing. */
  result: boolean | null;
  /** The members that were alive when the write was acknowledged, or at a later time when all members had it. */
  holders: ReadonlySet<number>;
}

/**
 * Checks the guarantees of a replicated map. All members apply writes in the same order, and each write at most once.
 * An acknowledged write survives as long as a majority of the members that had it is alive. Results are linearizable:
 * each write appears to take effect at one moment between its start and its end.
 */
export class ReplicaChecker {
  acknowledged = 0;
  /** The number of acknowledged writes whose loss is allowed, because no majority of their holders survived. */
  excused = 0;
  readonly #operations = new Map<number, Operation>();
  /** For each history, the longest sequence of writes that any member has applied. */
  readonly #orders = new Map<string, number[]>();
  readonly #dead = new Set<number>();

  /** @param keeps whether members have disks, in which case no acknowledged write may ever be lost */
  constructor(readonly keeps = false) {}

  began(write: ReplicaWrite, nowMs: number): void {
    const operation = { write, beganMs: nowMs, endedMs: Number.POSITIVE_INFINITY, result: null };
    this.#operations.set(write.id, { ...operation, holders: new Set() });
  }

  /** @param living the members at this moment */
  ended(id: number, result: boolean, nowMs: number, living: readonly number[]): void {
    const operation = this.#operations.get(id)!;
    this.acknowledged++;
    operation.result = result;
    operation.endedMs = nowMs;
    operation.holders = new Set(living);
  }

  died(member: number): void {
    this.#dead.add(member);
  }

  /**
   * Compares the writes that a member has applied with those of the other members.
   * @param from the number of writes that have already been compared
   */
  compare(member: number, history: string, order: readonly number[], from: number): void {
    const known = this.#orders.get(history) ?? [];
    this.#orders.set(history, known);
    for (let place = from; place < order.length; place++) {
      const id = order[place]!;
      if (place === known.length) {
        if (known.includes(id)) throw new Violation("replica", `write ${id} is applied twice`);
        known.push(id);
      } else if (known[place] !== id)
        throw new Violation(
          "replica",
          `write ${id} is number ${place} at member ${member}, elsewhere it is ${known[place]}`,
        );
    }
  }

  /** Records that all of `members` have these writes, which makes them the holders from now on. */
  shared(order: readonly number[], members: readonly number[]): void {
    const holders = new Set(members);
    for (const id of order) {
      const operation = this.#operations.get(id)!;
      if (operation.result !== null) operation.holders = holders;
    }
  }

  /** Checks the final order and the final values, when nothing is under way any more. */
  finish(order: readonly number[], values: ReadonlyMap<string, number>): void {
    const there = new Set(order);
    for (const [id, { result, holders }] of this.#operations) {
      if (result === null || there.has(id)) continue;
      const living = [...holders].filter((member) => !this.#dead.has(member));
      if (this.keeps || living.length * 2 > holders.size)
        throw new Violation("replica", `write ${id} was acknowledged and is lost, though ${living} had it`);
      this.excused++;
    }
    this.#replay(order, values);
  }

  #replay(order: readonly number[], values: ReadonlyMap<string, number>): void {
    const map = new Map<string, number>();
    let latestBeginningMs = 0;
    for (const id of order) {
      const { write, beganMs, endedMs, result } = this.#operations.get(id)!;
      if (endedMs < latestBeginningMs)
        throw new Violation("replica", `write ${id} had ended before another began that stands before it`);
      latestBeginningMs = Math.max(latestBeginningMs, beganMs);
      const happens = write.expected === undefined || (map.get(write.key) ?? null) === write.expected;
      if (result !== null && result !== happens)
        throw new Violation("replica", `write ${id} was said to give ${result}, and gives ${happens}`);
      if (happens) map.set(write.key, write.value);
    }
    for (const key of new Set([...map.keys(), ...values.keys()]))
      if (map.get(key) !== values.get(key))
        throw new Violation("replica", `"${key}" is ${values.get(key)} instead of ${map.get(key)}`);
  }
}
