import type { ServiceHost } from "@corosync/engine";
import { invariantViolated } from "@corosync/support";
import type { LocalReplica } from "../journal/local-replica.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import type { Message } from "../protocol/messages.ts";
import type { RoundContext } from "../protocol/round-context.ts";

/** The position of the entry that starts a round. A member that has stored this entry has the round's state on disk. */
export const START_POSITION = 1;

export interface CommitParts {
  readonly host: Pick<ServiceHost, "setTimer" | "whenSafe" | "sendDatagram">;
  readonly tasks: Pick<TaskQueue, "addBacklog">;
  readonly replica: Pick<LocalReplica, "withhold">;
}

export type StoredReport = Extract<Message, { type: "stored" }>;

interface HeldOutput {
  readonly position: number;
  readonly bytes: number;
  readonly output: () => void;
}

/**
 * Tracks how far the members have stored the entries of a round with this node's checksum (agreement.ts), and holds back
 * the round's answers and events until their entries are committed. When an entry is committed depends on the kind of
 * service: see rules/majority-commit.ts and rules/local-commit.ts.
 */
export abstract class Commit {
  /** For each member that has the round's state on disk, the position of the last entry that the member has stored. */
  readonly stored = new Map<number, number>();
  /** The position up to which enough members have stored the entries. */
  #durable = 0;
  #committed = 0;
  /** The last entry that this node's journal has stored. */
  #storedHere: StoredReport = { type: "stored", position: 0, checksum: 0 };
  /** The outputs that are held back, in the order of their positions. */
  readonly #held: HeldOutput[] = [];
  #cancelReport: (() => void) | null = null;
  #storedByAll: (() => void) | null = null;

  constructor(
    protected readonly round: RoundContext,
    protected readonly parts: CommitParts,
  ) {}

  /** The position up to which a majority has stored this node's entries, or null if no commit needs a majority. */
  abstract readonly agreedByMajority: number | null;
  /** Called when the ring has delivered the entry at `position` to this node. */
  abstract received(position: number): void;
  /** Returns true if an entry is durable once these members have stored it. */
  abstract isEnough(nodeIds: readonly number[]): boolean;
  /** Returns the committed position, given the position up to which the entries are durable. */
  protected abstract committedOf(durable: number): number;
  /** Tells the other members that this node has stored a position after the round's start. */
  protected abstract report(report: StoredReport): void;

  protected get durable(): number {
    return this.#durable;
  }

  /** The position up to which the entries are committed. */
  get committed(): number {
    return this.#committed;
  }

  /** Returns true if the answer and the events of the entry at `position` may leave this node. */
  mayReveal(position: number): boolean {
    return position <= this.#committed;
  }

  /**
   * Calls `output` once the entry at `position` is committed. Positions must not decrease from call to call.
   *
   * @param bytes the size of the events that `output` sends. They count towards the backlog while they are held back.
   */
  after(position: number, output: () => void, bytes = 0): void {
    const previous = this.#held.at(-1)?.position ?? 0;
    if (position < previous)
      invariantViolated(`the output of entry ${position} is held behind that of entry ${previous}`);
    this.parts.tasks.addBacklog(bytes);
    if (this.#held.push({ position, bytes, output }) === 1) this.release();
  }

  /** Called when this node has the entries up to `position` on disk. */
  storedHere(position: number, checksum: number): void {
    const { self, members, send } = this.round;
    if (position <= this.#storedHere.position)
      invariantViolated(`the journal stores entry ${position} after entry ${this.#storedHere.position}`);
    this.#storedHere = { type: "stored", position, checksum };
    // Report before answering, because other nodes may be waiting for the report too.
    if (members.size > 1 && position === START_POSITION) send(this.#storedHere);
    else if (members.size > 1) this.report(this.#storedHere);
    this.noteStored(self.nodeId, position);
  }

  noteStored(nodeId: number, position: number): void {
    if (position <= (this.stored.get(nodeId) ?? 0)) return;
    this.stored.set(nodeId, position);
    for (const candidate of this.stored.values())
      if (candidate > this.#durable && this.isEnough(this.storedUpTo(candidate))) this.#durable = candidate;
    this.release();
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

  /** Called when the round ends. */
  end(): void {
    this.#cancelReport?.();
  }

  /** Calls `due` with this node's latest report after `delayMs`, unless such a call is already scheduled. */
  protected reportLater(delayMs: number, due: (report: StoredReport) => void): void {
    this.#cancelReport ??= this.parts.host.setTimer(delayMs, () => {
      this.#cancelReport = null;
      due(this.#storedHere);
    });
  }

  /** Advances the committed position, and calls the outputs that were waiting for it. */
  protected release(): void {
    const committed = this.committedOf(this.#durable);
    if (committed < this.#committed)
      invariantViolated(`the committed position moves back from ${this.#committed} to ${committed}`);
    this.#committed = committed;
    const held = this.#held;
    let count = 0;
    while (count < held.length && held[count]!.position <= committed) count++;
    if (count === 0) return;
    for (const { bytes, output } of held.splice(0, count)) {
      output();
      this.parts.tasks.addBacklog(-bytes);
    }
  }

  /** Passes the outputs that are held back to the replica, for a later round. */
  protected withholdAll(): void {
    for (const { bytes, output } of this.#held.splice(0)) {
      this.parts.replica.withhold(output);
      this.parts.tasks.addBacklog(-bytes);
    }
  }
}
