import type { ServiceHost } from "@corosync/engine";
import { QUORUM_DEFAULTS } from "@corosync/support/defaults";
import { NODE_FLAG } from "../protocol/message-ids.ts";
import { FormingRing } from "./forming-ring.ts";
import type { VoteCount } from "./vote-calculation.ts";
import { type ExpectedVotesStore, VoteSettings } from "./vote-settings.ts";
import { NodeList, type VoterRecord } from "./voter-record.ts";

/** A node's knowledge of the cluster's votes (spec services-quorum-cmap-cfg 3.2). */
export class VoteState extends VoteSettings {
  readonly forming = new FormingRing();
  readonly nodes: NodeList;
  /** The votes needed, truncated to eight bits as in C. */
  quorum = 0;
  /** Whether this node's own count makes it quorate, as in C. */
  counted = false;
  /** The decision that clients see: the count, unless the engine has the option `isQuorate`. */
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

  /** The votes of a node. One that has never been a member has those that the node list gives it, or else one. */
  votesOf(nodeId: number): number {
    return this.find(nodeId)?.votes ?? this.listedVotes.get(nodeId) ?? QUORUM_DEFAULTS.votes;
  }

  /** Whether clients are told that this node is quorate. */
  get reportedQuorate(): boolean {
    return this.quorate && !this.host.quorum.suspended;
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
