import { invariantViolated } from "@corosync/support";
import type { GroupMember } from "./host.ts";
import type { Log, TermStart } from "./log.ts";
import { isMajorityOfNodes, isQuorum } from "./voters.ts";

/**
 * Decides which entries of a term are committed, and when this member acknowledges its log.
 *
 * The problem: every member appends the same messages in the ring's total order, but delivery does not mean that an
 * entry is safe. The other members may not have written the entry to disk yet. Also, when a ring splits, a member may
 * miss one of the ring's last messages and still receive later ones. That member's log then has a "hole": its last
 * entries are at the wrong indexes.
 *
 * The approach: each member multicasts acknowledgements, and each member counts them itself, because there is no
 * leader. An acknowledgement has two effects:
 *
 * - The sender promises to keep its log up to the acknowledged index.
 * - The receiver learns that its own log has no hole up to that index, because the ring never delivers a message
 *   without the messages that its sender had already received.
 *
 * An entry is committed when a quorum has acknowledged it, and members on a majority of the nodes have too.
 *
 * Example: nodes 1, 2 and 3 vote, and a command from node 1 becomes entry 8. Node 2 syncs the entry to disk and
 * acknowledges index 8. When node 1 receives that acknowledgement, its own log is certain up to 8. Once node 1 has
 * synced the entry as well, it counts two of three votes and commits entry 8, without waiting for node 3.
 */
export class Progress {
  /** True once a quorum is known to have the term's first entry. */
  isEstablished = false;
  #sentIndex = 0;
  /**
   * True if the other members could already commit an entry before this member's last acknowledgement was delivered.
   * That acknowledgement was not needed, so the next acknowledgement is not urgent.
   */
  #isSpare = false;

  /** @param hasDisk whether entries must be durable before they are acknowledged */
  constructor(
    readonly term: TermStart,
    readonly log: Log,
    readonly self: GroupMember,
    readonly session: number,
    readonly hasDisk: boolean,
  ) {}

  /**
   * The highest log index that this member may acknowledge; with a disk, only synced entries count. The value is 0
   * until that index has reached the term's first entry.
   */
  get #ackIndex(): number {
    const index = this.hasDisk ? this.log.durableIndex : this.log.lastIndex;
    return index >= this.term.index ? index : 0;
  }

  /** Returns the log index to acknowledge in a message that is about to be sent, and records that index as sent. */
  takeAck(withCommands: boolean): number {
    if (withCommands) this.#isSpare = false;
    if (this.#ackIndex < this.#sentIndex)
      invariantViolated(
        `this member would acknowledge index ${this.#ackIndex} after it has acknowledged index ${this.#sentIndex}`,
      );
    this.#sentIndex = this.#ackIndex;
    return this.#sentIndex;
  }

  /**
   * Whether this member has entries to acknowledge, and how urgently. "canWait" means that the acknowledgement will
   * probably be piggybacked on this member's next commands, or is not needed for a commit.
   */
  get pendingAck(): "none" | "canWait" | "urgent" {
    const index = this.#ackIndex;
    if (index <= this.#sentIndex) return "none";
    const { log } = this;
    const entry = index > log.certainIndex ? log.at(index) : null;
    // If this member proposed the entry, it is waiting for the other members' acknowledgements. The other members need
    // this member's acknowledgement only after that.
    const isAwaiting = entry?.kind === "commands" && entry.session === this.session;
    return this.term.voters.current.length > 1 && (isAwaiting || this.#isSpare) ? "canWait" : "urgent";
  }

  /**
   * Called when the ring delivers this member's own acknowledgement. Records whether the other members could have
   * committed the entry without that acknowledgement.
   */
  ownAckDelivered(index: number, members: readonly GroupMember[]): void {
    const entry = index > this.log.startIndex ? this.log.at(index) : null;
    const proposer = entry?.kind === "commands" ? entry.session : this.session;
    const has = (member: GroupMember) =>
      member !== this.self && (member.matchIndex >= index || member.status?.session === proposer);
    this.#isSpare = proposer !== this.session && this.isEnough(members, has);
  }

  /**
   * Returns the new commit index: the highest index of this term that enough members have (see `isEnough`), or the
   * log's current commit index if that is higher. Also updates `isEstablished`.
   */
  commitIndex(members: readonly GroupMember[]): number {
    // This member counts itself without waiting for the delivery of its own acknowledgement. That is safe, because only
    // entries up to `certainIndex` are counted, and a ring change never discards those.
    const matchOf = (member: GroupMember) =>
      Math.min(member === this.self ? this.#ackIndex : member.matchIndex, this.log.certainIndex);
    this.isEstablished ||= this.#isQuorum(members, (member) => matchOf(member) >= this.term.index);
    let committed = this.log.commitIndex;
    for (const member of members) {
      const index = matchOf(member);
      if (
        index > committed &&
        index >= this.term.index &&
        this.isEnough(members, (other) => matchOf(other) >= index)
      )
        committed = index;
    }
    return committed;
  }

  /**
   * Returns true if the members for which `has` is true are enough to commit an entry. Two conditions must hold:
   *
   * - The members hold a quorum of the votes, so that the entry survives every later election.
   * - The members run on a majority of the voting nodes. A quorum alone does not ensure this, because one member can
   *   hold the votes of several nodes.
   */
  isEnough(members: readonly GroupMember[], has: (member: GroupMember) => boolean): boolean {
    const { voters, mode } = this.term;
    const hasCopy = (nodeId: number) =>
      members.some((member) => member.nodeId === nodeId && member.status?.mode === mode && has(member));
    return this.#isQuorum(members, has) && isMajorityOfNodes(voters, hasCopy);
  }

  #isQuorum(members: readonly GroupMember[], has: (member: GroupMember) => boolean): boolean {
    return isQuorum(this.term.voters, (id) =>
      members.some((member) => member.status?.id === id && has(member)),
    );
  }
}
