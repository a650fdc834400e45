import type { LocalReplica } from "../journal/local-replica.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import { type Commit, START_POSITION } from "./commit.ts";

/** The growth of the journal from which a member takes its snapshot even if the other members are no majority without it. */
const OVERDUE = 2;

export interface SnapshotParts {
  readonly tasks: Pick<TaskQueue, "run">;
  readonly replica: Pick<LocalReplica, "saveSnapshot" | "journal">;
}

/**
 * Lets the members of a round take their snapshots one at a time.
 *
 * A member applies no entries while it takes a snapshot, which lasts about a second for a state of 50 MB. All journals
 * grow at the same rate, so without turns the members would pause together. A member therefore multicasts a request,
 * and the first request in the total order gets the turn. The other members ask again when that turn has ended.
 *
 * No member asks while another member is still receiving the state, because the sender's journal is being read then.
 */
export class SnapshotTurns {
  /** The id of the member that is taking a snapshot, or null. */
  #holder: number | null = null;
  #hasAsked = false;
  /** The position that this node had stored when it could first have asked. Null while it has no reason to ask. */
  #dueAt: number | null = null;
  #hasEnded = false;

  constructor(
    private readonly round: RoundContext,
    private readonly parts: SnapshotParts,
    private readonly commit: Pick<Commit, "stored" | "storedUpTo" | "canContinueWith">,
  ) {}

  /** Asks for a turn if this node's snapshot is due. */
  check(): void {
    const { members, self, send } = this.round;
    const { replica } = this.parts;
    if (this.#hasAsked || this.#holder !== null || replica.journal.growth < 1) return;
    if (this.commit.storedUpTo(START_POSITION).length < members.size) return;
    // Only the members that keep up can commit entries while this node pauses.
    this.#dueAt ??= this.commit.stored.get(self.nodeId)!;
    const others = this.commit.storedUpTo(this.#dueAt).filter((nodeId) => nodeId !== self.nodeId);
    if (!this.commit.canContinueWith(others) && replica.journal.growth < OVERDUE) return;
    this.#hasAsked = true;
    send({ type: "snapshot", isDone: false });
  }

  deliver(nodeId: number, isDone: boolean): void {
    const { self, send } = this.round;
    const { replica } = this.parts;
    this.#dueAt = null;
    if (nodeId === self.nodeId) this.#hasAsked = false;
    if (isDone && this.#holder === nodeId) this.#holder = null;
    if (isDone || this.#holder !== null) return;
    this.#holder = nodeId;
    if (nodeId !== self.nodeId) return;
    // The turn lasts until this node has stored the entries that have waited for the snapshot.
    const endTurn = () => replica.journal.afterWrites(() => send({ type: "snapshot", isDone: true }));
    replica.saveSnapshot(
      "optional",
      () => this.parts.tasks.run({ type: "ping" }, endTurn),
      () => this.#hasEnded,
    );
  }

  /** Cancels this node's snapshot, because the next round waits for all members' state machines. */
  end(): void {
    this.#hasEnded = true;
  }
}
