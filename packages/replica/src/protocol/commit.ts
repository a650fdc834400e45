import { invariantViolated } from "@corosync/support";
import type { GroupMember } from "./host.ts";
import type { Log, TermStart } from "./log.ts";
import { isMajorityOfNodes, isQuorum } from "./voters.ts";

/**
 * Decides which entries of a term are committed, and when this member acknowledges its log.
 *
 * An acknowledgement promises to keep the log up to an index. It also proves to its receivers that their logs have no
 * hole up to there, because the ring never delivers a message without those that its sender had received.
 */
export class Progress {
  /** Whether a quorum has the term's first entry. */
  isEstablished = false;
  #sentIndex = 0;
  /** The others were a quorum before this member's last acknowledgement arrived, so its next one is not urgent. */
  #isSpare = false;

  /** @param hasDisk whether entries must be durable before they are acknowledged */
  constructor(
    readonly term: TermStart,
    readonly log: Log,
    readonly self: GroupMember,
    readonly session: number,
    readonly hasDisk: boolean,
  ) {}

  /** The index that this member can acknowledge, or 0 while it does not have the term's first entry. */
  get #ackIndex(): number {
    const index = this.hasDisk ? this.log.durableIndex : this.log.lastIndex;
    return index >= this.term.index ? index : 0;
  }

  /** Returns the index to acknowledge in a message that is about to be sent. */
  takeAck(withCommands: boolean): number {
    if (withCommands) this.#isSpare = false;
    if (this.#ackIndex < this.#sentIndex)
      invariantViolated(
        `this member would acknowledge index ${this.#ackIndex} after it has acknowledged index ${this.#sentIndex}`,
      );
    this.#sentIndex = this.#ackIndex;
    return this.#sentIndex;
  }

  /** Whether an acknowledgement is due. One that can wait probably finds commands to travel with, or is not needed. */
  get pendingAck(): "none" | "canWait" | "urgent" {
    const index = this.#ackIndex;
    if (index <= this.#sentIndex) return "none";
    const { log } = this;
    const entry = index > log.certainIndex ? log.at(index) : null;
    // A proposer waits for the others' acknowledgements. They need its own only after that.
    const isAwaiting = entry?.kind === "commands" && entry.session === this.session;
    return this.term.voters.current.length > 1 && (isAwaiting || this.#isSpare) ? "canWait" : "urgent";
  }

  /** Notes that this member's own acknowledgement has been delivered. */
  ownAckDelivered(index: number, members: readonly GroupMember[]): void {
    const entry = index > this.log.startIndex ? this.log.at(index) : null;
    const proposer = entry?.kind === "commands" ? entry.session : this.session;
    const has = (member: GroupMember) =>
      member !== this.self && (member.matchIndex >= index || member.status?.session === proposer);
    this.#isSpare = proposer !== this.session && this.isEnough(members, has);
  }

  /** Returns the highest index that enough members have. */
  commitIndex(members: readonly GroupMember[]): number {
    // This member need not wait for its own acknowledgement, since it never discards entries that are certain.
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
   * Whether these members can commit. A quorum makes an entry survive elections. Since a member can hold the votes of
   * several nodes, that alone does not put the entry on a majority of the nodes.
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
