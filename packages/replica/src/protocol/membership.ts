import type { Report } from "./election.ts";
import type { GroupMember, Process } from "./host.ts";
import type { TermEntry } from "./log.ts";
import type { Status } from "./messages.ts";
import { allVotes, type Candidate, isQuorum, nextVoters, type VoterRequest, type Voters } from "./voters.ts";

/**
 * The heartbeat interval: during a term, each member sends at least one message in this time. A member counts as
 * unresponsive after two intervals without a message.
 */
export const HEARTBEAT_MS = 1000;
const SILENCE_MS = 2 * HEARTBEAT_MS;

/**
 * Tracks the members of the store's process group and the status that each has reported, and derives which members
 * should hold the votes.
 */
export class ReplicaMembership {
  members: readonly GroupMember[] = [];
  /**
   * The voters that an embedded node has requested explicitly. Null if the voters follow the configured node list
   * instead.
   */
  request: VoterRequest | null = null;

  constructor(
    readonly process: Process,
    readonly monotonicMs: () => number,
  ) {}

  get self(): GroupMember {
    return this.find(this.process.nodeId, this.process.pid)!;
  }

  /** The status messages that members have sent in the current view, each with its sender's node id. */
  get reports(): Report[] {
    return this.members.flatMap(({ status, nodeId }) => (status === null ? [] : { ...status, nodeId }));
  }

  /**
   * The ids of the nodes that have a member from a build before release 0.3.0, as shown by a status without `hasServed`.
   *
   * Such a member cannot simply be ignored. It would count the other members' votes and acknowledgements for a log that
   * they do not share, and confirm writes that only it has. So the local member does not vote while one is present.
   */
  get unsupportedNodes(): number[] {
    return this.members
      .filter(({ lastStatus }) => lastStatus !== null && lastStatus.hasServed === undefined)
      .map(({ nodeId }) => nodeId);
  }

  /**
   * The lowest index after which a member that is catching up may still request log entries. Infinity if no member
   * needs any.
   */
  get neededIndex(): number {
    const behind = this.members.filter(({ matchIndex }) => matchIndex === 0);
    return Math.min(...behind.map(({ neededIndex = 0 }) => neededIndex));
  }

  find(nodeId: number, pid: number): GroupMember | undefined {
    return this.members.find((member) => member.nodeId === nodeId && member.pid === pid);
  }

  update(processes: readonly Process[]): void {
    const fresh = { status: null, lastStatus: null, matchIndex: 0, heardMs: this.monotonicMs(), transfer: 0 };
    this.members = processes.map(({ nodeId, pid }) => this.find(nodeId, pid) ?? { nodeId, pid, ...fresh });
  }

  beginView(): void {
    for (const member of this.members) {
      member.status = null;
      member.matchIndex = 0;
      member.isDiskFull &&= false;
    }
  }

  /**
   * Postpones every member's heartbeat timeout by `ms`. Called after the local thread was blocked for that long, so
   * that the other members are not blamed for messages that could not be read.
   */
  extendTimeouts(ms: number): void {
    for (const member of this.members) member.heardMs = Math.min(member.heardMs + ms, this.monotonicMs());
  }

  readonly isResponsive = (member: GroupMember): boolean =>
    member.status !== null && this.monotonicMs() - member.heardMs < SILENCE_MS;

  /**
   * Returns the ids of the term's voting nodes that cannot contribute to a commit. A node is included if the holder of
   * its vote is unresponsive, or if the node has no responsive member that keeps a copy.
   */
  silentNodes({ voters, mode }: TermEntry): number[] {
    const responsive = this.members.filter(this.isResponsive);
    const isThere = (nodeId: number, id: string) =>
      responsive.some(({ status }) => status!.id === id) &&
      responsive.some((member) => member.nodeId === nodeId && member.status!.mode === mode);
    return allVotes(voters).flatMap(([nodeId, id]) => (isThere(nodeId, id) ? [] : nodeId));
  }

  /** Returns true if the group has another member that might take over this member's votes when this member leaves. */
  hasSuccessor({ mode }: TermEntry): boolean {
    const mayTakeOver = ({ lastStatus }: GroupMember) =>
      lastStatus === null || (lastStatus.mode === mode && !lastStatus.isLeaving);
    return this.members.some((member) => member !== this.self && mayTakeOver(member));
  }

  /**
   * Returns the voters that the next term should have, or null if the given term's voters need no change or cannot be
   * changed yet. Call this method only while this member is in sync.
   */
  wantedVoters({ id: termId, voters, mode }: TermEntry): Voters | null {
    const responsive = this.members.filter(this.isResponsive);
    const statusOf = (id: string) => responsive.find(({ status }) => status!.id === id)?.status;
    const candidates: Candidate[] = responsive
      .filter((member) => member.matchIndex > 0 || member === this.self)
      .filter(({ status }) => status!.mode === mode && !status!.isLeaving)
      .map(({ status, nodeId }) => ({ id: status!.id, nodeId }));
    // The nodes do not all load a new configuration at the same time. So the node list changes only when a quorum
    // reports the same list.
    const agreed = responsive
      .flatMap(({ status }) => (status!.followsNodes ? [status!.nodes] : []))
      .find((nodes) => isQuorum(voters, (id) => follows(statusOf(id), nodes)));
    const requested = this.request?.termId === termId ? this.request.nodes : null;
    const current = voters.current.map(([nodeId]) => nodeId);
    // A node that became a voter before it had caught up would count as a failed voter. So the requested change waits
    // until each new node is in sync, as the promotion of a learner does in etcd.
    const isReady = (node: number) =>
      current.includes(node) || candidates.some(({ nodeId }) => nodeId === node);
    return nextVoters(
      voters,
      requested?.every(isReady) ? requested : (agreed ?? current),
      candidates,
      (id, node) => responsive.some(({ status, nodeId }) => status!.id === id && nodeId === node),
      (id) => statusOf(id)?.isLeaving === true,
    );
  }
}

function follows(status: Status | null | undefined, nodes: readonly number[]): boolean {
  return status?.followsNodes === true && status.nodes.join() === nodes.join();
}
