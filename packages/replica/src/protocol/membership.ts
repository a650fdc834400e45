import type { Report } from "./election.ts";
import type { GroupMember, Process } from "./host.ts";
import type { TermEntry } from "./log.ts";
import type { Status } from "./messages.ts";
import { allVotes, type Candidate, isQuorum, nextVoters, type VoterRequest, type Voters } from "./voters.ts";

/** A member sends at least one message in this time, and counts as silent after twice as long. */
export const HEARTBEAT_MS = 1000;
const SILENCE_MS = 2 * HEARTBEAT_MS;

/** The processes in the group, what each has reported, and what follows from that for the votes. */
export class ReplicaMembership {
  members: readonly GroupMember[] = [];
  /** Null if the voters follow the configuration. */
  request: VoterRequest | null = null;

  constructor(
    readonly process: Process,
    readonly monotonicMs: () => number,
  ) {}

  get self(): GroupMember {
    return this.find(this.process.nodeId, this.process.pid)!;
  }

  /** The statuses of the current view. */
  get reports(): Report[] {
    return this.members.flatMap(({ status, nodeId }) => (status === null ? [] : { ...status, nodeId }));
  }

  /** The index after which members that catch up may need this member's log. */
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

  /** Does not hold the time in which this program itself was busy against the others. */
  extendTimeouts(ms: number): void {
    for (const member of this.members) member.heardMs = Math.min(member.heardMs + ms, this.monotonicMs());
  }

  readonly isResponsive = (member: GroupMember): boolean =>
    member.status !== null && this.monotonicMs() - member.heardMs < SILENCE_MS;

  /** The voting nodes from which a term lacks an answer. */
  silentNodes({ voters, mode }: TermEntry): number[] {
    const responsive = this.members.filter(this.isResponsive);
    const isThere = (nodeId: number, id: string) =>
      responsive.some(({ status }) => status!.id === id) &&
      responsive.some((member) => member.nodeId === nodeId && member.status!.mode === mode);
    return allVotes(voters).flatMap(([nodeId, id]) => (isThere(nodeId, id) ? [] : nodeId));
  }

  /** Whether a member other than this one might take over its votes. */
  hasSuccessor({ mode }: TermEntry): boolean {
    const mayTakeOver = ({ lastStatus }: GroupMember) =>
      lastStatus === null || (lastStatus.mode === mode && !lastStatus.isLeaving);
    return this.members.some((member) => member !== this.self && mayTakeOver(member));
  }

  /** The voters that the next term should have, or null if those of `term` are right. Call it only while in sync. */
  wantedVoters({ id: termId, voters, mode }: TermEntry): Voters | null {
    const responsive = this.members.filter(this.isResponsive);
    const statusOf = (id: string) => responsive.find(({ status }) => status!.id === id)?.status;
    const candidates: Candidate[] = responsive
      .filter((member) => member.matchIndex > 0 || member === this.self)
      .filter(({ status }) => status!.mode === mode && !status!.isLeaving)
      .map(({ status, nodeId }) => ({ id: status!.id, nodeId }));
    // Nodes read a new configuration one after the other, so the list changes when a quorum has the same one.
    const agreed = responsive
      .flatMap(({ status }) => (status!.followsNodes ? [status!.nodes] : []))
      .find((nodes) => isQuorum(voters, (id) => follows(statusOf(id), nodes)));
    const requested = this.request?.termId === termId ? this.request.nodes : null;
    const current = voters.current.map(([nodeId]) => nodeId);
    // A node that is added before it has caught up would count as a failed voter. Like a learner in etcd, it waits.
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
