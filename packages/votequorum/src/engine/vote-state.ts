import type { ServiceHost } from "@corosync/service";
import { NODE_FLAG } from "../protocol/message-ids.ts";
import type { QuorumHistory, RememberedRing } from "../protocol/ring-messages.ts";
import { FormingRing } from "./forming-ring.ts";
import { SharedVerdict } from "./shared-verdict.ts";
import type { VoteCount } from "./vote-calculation.ts";
import { type ExpectedVotesStore, VoteSettings } from "./vote-settings.ts";
import { NodeList, type VoterRecord } from "./voter-record.ts";

/** A node's knowledge of the cluster's votes (spec services-quorum-cmap-cfg 3.2). */
export class VoteState extends VoteSettings {
  readonly shared = new SharedVerdict(this.options);
  readonly forming = new FormingRing();
  readonly #memory = new QuorumMemory();
  readonly nodes: NodeList;
  /** The votes needed, truncated to eight bits as in C. */
  quorum = 0;
  /** Whether this node's own count makes it quorate, as in C. */
  counted = false;
  /** The decision that clients see: that of the ring, or else this node's own count. */
  quorate = false;
  members: readonly number[] = [];
  previousMembers: readonly number[] = [];
  ringId = { representative: 0, sequence: 0 };
  synchronizing = false;
  /** Signed; -1 until there were enough votes for the first time. */
  lowestId = -1;
  highestId = -1;
  deviceMasterWins = false;
  /** The name that all nodes' devices have; empty when there is none. */
  deviceName = "";

  constructor(
    override readonly host: ServiceHost,
    store: ExpectedVotesStore,
    readonly decidesTogether = false,
  ) {
    super(host, store);
    this.us.setFlag(NODE_FLAG.first, true);
    this.nodes = new NodeList(this.us);
    this.publish("this_node_id", "u32", host.nodeId);
  }

  /** Finds a node by id. Id 0 is the device. */
  find(nodeId: number): VoterRecord | null {
    if (nodeId === this.us.id) return this.us;
    return nodeId === 0 ? this.device : this.nodes.find(nodeId);
  }

  /** The history that this node adds to its messages about itself; null when each node is to go by its own count. */
  get history(): QuorumHistory | null {
    const { nodeIds, hasDevice, allowDownscale } = this.options;
    if (!this.decidesTogether || hasDevice || nodeIds.length === 0) return null;
    const leastExpectedVotes = allowDownscale ? this.expectedVotesBarrier : 0;
    // A ring is not its own rival. If it had to outweigh itself, restarted nodes that join would cost it quorum.
    const attempts = this.#memory.attempts.filter(({ sequence }) => sequence !== this.ringId.sequence);
    return { quorate: this.quorate, leastExpectedVotes, last: this.#memory.last, attempts };
  }

  /** Whether clients are told that this node is quorate. */
  get reportedQuorate(): boolean {
    return this.quorate && !this.host.quorum.suspended;
  }

  /**
   * Records the ring that is forming as an attempt, even if it looks hopeless: another member may know of a later quorate
   * ring, from which it descends.
   */
  attemptRing(): void {
    const { ringId, members, options } = this;
    if (this.#memory.last === null || !options.goesByDescent || members.length === 1) return;
    // A node that has restarted has the votes of the node list, whatever it last stated.
    const votes = members.map((id) => Math.max(this.#votesOf(id), options.assumedVotes(id)));
    this.#memory.attempt({ sequence: ringId.sequence, expectedVotes: sumOf(votes), members });
  }

  /** Records the decision about the current ring. */
  rememberRing(): void {
    const { ringId, us, options } = this;
    const members = options.goesByDescent ? this.members : [];
    const votes = sumOf(members.map((id) => this.#votesOf(id)));
    const expectedVotes = options.lastManStanding ? Math.max(us.expectedVotes, votes) : votes;
    this.#memory.decided({ sequence: ringId.sequence, expectedVotes, members }, this.quorate);
  }

  #votesOf(nodeId: number): number {
    return this.find(nodeId)?.votes ?? this.options.assumedVotes(nodeId);
  }

  get voteCount(): VoteCount {
    return {
      members: this.nodes.members(),
      deviceVotes: this.device.votes,
      deviceCasts: this.us.has(NODE_FLAG.deviceCastsVote),
      twoNode: this.options.twoNode,
      allowDownscale: this.options.allowDownscale,
      expectedVotesBarrier: this.expectedVotesBarrier,
      quorum: this.quorum,
    };
  }

  /** Sets the expected votes of every member; 0 changes nothing. */
  setExpectedOfMembers(expectedVotes: number): void {
    if (expectedVotes === 0) return;
    for (const node of this.nodes) if (node.isMember) node.expectedVotes = expectedVotes;
  }

  setDeviceMasterWins(wins: boolean): void {
    this.deviceMasterWins = wins;
    this.publish("qdevice_master_wins", "u8", wins ? 1 : 0);
  }

  setExtremeIds(lowest: number, highest: number): void {
    this.lowestId = lowest;
    this.highestId = highest;
    this.publish("lowest_node_id", "u32", lowest);
    this.publish("highest_node_id", "u32", highest);
  }
}

/** Sums votes, capped to fit a message field. */
function sumOf(votes: readonly number[]): number {
  const sum = votes.reduce((total, one) => total + one, 0);
  return Math.min(sum, 2 ** 32 - 1);
}

/** The most consecutive unfinished rings that a node remembers. */
const ATTEMPTS_MAX = 32;

/**
 * The quorate rings that a node remembers until it stops (see `SharedVerdict`). A ring that was aborted here while
 * forming may have become quorate on other nodes, so it counts until a member knows otherwise.
 */
class QuorumMemory {
  last: RememberedRing | null = null;
  attempts: readonly RememberedRing[] = [];

  /** Records a forming ring that may become quorate. */
  attempt(ring: RememberedRing): void {
    this.attempts = [...this.attempts, ring];
    // A node that cannot remember so many attempts counts as one that has restarted.
    if (this.attempts.length <= ATTEMPTS_MAX) return;
    this.last = null;
    this.attempts = [];
  }

  /** Records the decision after a ring has formed or its expected votes have changed. */
  decided(ring: RememberedRing, quorate: boolean): void {
    if (quorate) {
      this.last = ring;
      this.attempts = [];
    } else this.attempts = this.attempts.filter(({ sequence }) => sequence !== ring.sequence);
  }
}
