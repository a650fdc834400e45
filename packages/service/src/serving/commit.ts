import { isMajority } from "@corosync/engine/internal";
import type { Plan } from "../plan/plan.ts";
import { encodeDatagram } from "../protocol/messages.ts";
import type { Round } from "../protocol/round.ts";

/** The position of the entry that starts a round. A member that has stored this entry has the round's state on disk. */
export const START_POSITION = 1;
/**
 * A member repeats its report through the ring when it has sent no newer datagram for one period, and at the latest
 * after `PERIODS_MAX` periods.
 */
const REPORT_PERIOD_MS = 20;
const PERIODS_MAX = 10;
/** Without `requireQuorum`, no answer waits for a report. A member then reports this rarely, for the others' status. */
const PROGRESS_PERIOD_MS = 1000;

/**
 * Holds back the answers and events of a round until their entries are committed.
 *
 * With `requireQuorum`, an entry is committed when two things are true. A majority has the entry on disk, so the entry
 * survives any crash. And all members have received the entry, so a later query sees the entry on every node. Without
 * `requireQuorum`, an entry is committed when it is on this node's disk.
 *
 * A member reports how far it has stored the round's entries in a datagram, which does not wait for the token. The
 * member repeats its latest report through the ring, which does not lose messages.
 *
 * Example: nodes 1, 2 and 3 have stored the entries up to the positions 7, 9 and 4. The entries up to 7 are on a
 * majority, and are committed once the ring has shown that node 3 has received them.
 */
export class Commit {
  /** For each member that has the round's state on disk, the position of the last entry that the member has stored. */
  readonly stored = new Map<number, number>();
  /** The position up to which enough members have stored the entries. */
  #durable = 0;
  /** The position up to which all members have received the entries. */
  #safe: number;
  /** The outputs that are held back, in the order of their positions. */
  readonly #held: { readonly position: number; readonly bytes: number; readonly output: () => void }[] = [];
  #cancelReport: (() => void) | null = null;
  #hasEnded = false;
  #storedByAll: (() => void) | null = null;

  constructor(
    readonly round: Round,
    readonly plan: Plan,
  ) {
    this.#safe = round.outline.requireQuorum ? 0 : Number.POSITIVE_INFINITY;
  }

  /**
   * Calls `output` once the entry at `position` is committed. Positions must not decrease from call to call.
   *
   * @param bytes the size of the events that `output` sends. They count towards the backlog while they are held back.
   */
  after(position: number, output: () => void, bytes = 0): void {
    if (this.#hasEnded) this.round.replica.withhold(output);
    else {
      this.round.tasks.addBacklog(bytes);
      if (this.#held.push({ position, bytes, output }) === 1) this.#release();
    }
  }

  /** Called when the ring has delivered the entry at `position` to this node. */
  received(position: number): void {
    if (!this.round.outline.requireQuorum) return;
    this.round.host.whenSafe((isSafe) => {
      if (!isSafe) return;
      this.#safe = position;
      this.#release();
    });
  }

  /** Called when this node has the entries up to `position` on disk. */
  storedHere(position: number): void {
    const { outline, self, members, host, tag } = this.round;
    if (this.#hasEnded) return;
    // Report before answering, because other nodes are waiting for the report too.
    if (members.size > 1 && outline.requireQuorum && position !== START_POSITION) {
      const { incarnation } = self;
      const datagram = encodeDatagram({ type: "stored", ...tag, incarnation, number: position });
      let isSent = true;
      for (const nodeId of members.keys())
        if (nodeId !== self.nodeId) isSent &&= host.sendDatagram(nodeId, datagram);
      if (!isSent) this.round.send({ type: "stored", position });
      else if (this.#cancelReport === null) this.#reportLater(position, 1);
    } else if (members.size > 1 && position === START_POSITION) this.round.send({ type: "stored", position });
    else if (members.size > 1) this.#cancelReport ??= host.setTimer(PROGRESS_PERIOD_MS, () => this.#report());
    this.noteStored(self.nodeId, position);
  }

  #reportLater(previous: number, periods: number): void {
    const { host, self } = this.round;
    this.#cancelReport = host.setTimer(REPORT_PERIOD_MS, () => {
      const position = this.stored.get(self.nodeId)!;
      if (position === previous || periods === PERIODS_MAX) this.#report();
      else this.#reportLater(position, periods + 1);
    });
  }

  #report(): void {
    this.#cancelReport = null;
    this.round.send({ type: "stored", position: this.stored.get(this.round.self.nodeId)! });
  }

  noteStored(nodeId: number, position: number): void {
    if (position <= (this.stored.get(nodeId) ?? 0)) return;
    this.stored.set(nodeId, position);
    for (const candidate of this.stored.values())
      if (candidate > this.#durable && this.isEnough(this.storedUpTo(candidate))) this.#durable = candidate;
    this.#release();
    if (this.#storedByAll !== null) this.whenStoredByAll(this.#storedByAll);
  }

  /** True once all members have the round's state on disk. */
  get isStoredByAll(): boolean {
    return this.stored.size === this.round.members.size;
  }

  /** Calls `stored` once `isStoredByAll` is true. Only one function can wait. */
  whenStoredByAll(stored: () => void): void {
    this.#storedByAll = this.isStoredByAll ? null : stored;
    if (this.isStoredByAll) stored();
  }

  /** Returns the ids of the members that have stored the entry at `position`. */
  storedUpTo(position: number): number[] {
    const nodeIds: number[] = [];
    for (const [nodeId, last] of this.stored) if (last >= position) nodeIds.push(nodeId);
    return nodeIds;
  }

  /** Returns true if these members are a majority of each nodelist that counts in this round. */
  isMajority(nodeIds: readonly number[]): boolean {
    const { voters, formerVoters } = this.plan;
    return isMajority(voters, nodeIds) && formerVoters.every((list) => isMajority(list, nodeIds));
  }

  /**
   * Called when the round ends. With `requireQuorum`, the remaining outputs are withheld until a later round is
   * committed with the same state. Otherwise they still need only this node's disk.
   */
  end(): void {
    this.#cancelReport?.();
    if (!this.round.outline.requireQuorum) return;
    this.#hasEnded = true;
    for (const { bytes, output } of this.#held.splice(0)) {
      this.round.replica.withhold(output);
      this.round.tasks.addBacklog(-bytes);
    }
  }

  /** Returns true if an entry is durable once these members have stored it. */
  isEnough(nodeIds: readonly number[]): boolean {
    const { outline, self, members } = this.round;
    if (!outline.requireQuorum) return nodeIds.includes(self.nodeId);
    // After a forced start, the members may be fewer than a majority.
    return nodeIds.length === members.size || this.isMajority(nodeIds);
  }

  #release(): void {
    const committed = Math.min(this.#durable, this.#safe);
    const held = this.#held;
    let count = 0;
    while (count < held.length && held[count]!.position <= committed) count++;
    if (count === 0) return;
    for (const { bytes, output } of held.splice(0, count)) {
      output();
      this.round.tasks.addBacklog(-bytes);
    }
  }
}
