import type { ServiceHost } from "@corosync/engine";
import { invariantViolated } from "@corosync/support";
import type { ConfigurationChange } from "@corosync/virtual-synchrony";
import { NOT_ACCEPTED, type RolloutEnvironment, refusalToTransfer } from "./environment.ts";
import {
  boundedCheck,
  type MemberStatus,
  type NodeVote,
  type Proposal,
  type RingMessage,
  type RolloutOutcome,
  supersedes,
} from "./messages.ts";
import { describeRolloutReasons, type RolloutReason } from "./reasons.ts";
import { countVotes, prepareVote } from "./votes.ts";

/** The time for a step that needs the ring, a disk or a name server. */
const STEP_TIMEOUT_MS = 10_000;
/** The interval at which a node looks again whether the ring has settled. */
const SETTLE_POLL_MS = 50;
/** A node cannot return to the old key until the ring has finished with the new one, so it tries for a while. */
const RESTORE_INTERVAL_MS = 1000;
const RESTORE_ATTEMPTS = 120;

type Phase = "voting" | "trial" | "held" | "confirmed" | "committed" | "finishing";
type Result = RolloutOutcome["result"];
type Report = (outcome: RolloutOutcome) => void;

/** The change that this node takes part in. */
interface Change {
  readonly id: string;
  readonly proposal: Proposal;
  /** The members of the ring at the proposal, and those of them that run this service. */
  readonly members: readonly number[];
  readonly participants: readonly number[];
  /** Receives the outcome on the proposing node; null on the others. */
  readonly report: Report | null;
  phase: Phase;
  /** The vote that this node has sent. It counts in place of one that is delivered under this node's id. */
  ownVote: NodeVote | null;
  readonly votes: Map<number, NodeVote>;
  readonly held: Set<number>;
  readonly confirmed: Set<number>;
  /** The nodes that have written the file, each with its error or null. */
  readonly installed: Map<number, string | null>;
  /** The members that the new file does not list. It is known once all have voted. */
  removed: readonly number[];
  /** Whether this node has been told to load the new file. */
  isLoaded: boolean;
  cancelDeadline: () => void;
  cancelHold: () => void;
}

/**
 * Changes corosync.conf on all members or on none. It is a two-phase commit without a coordinator: every node multicasts
 * each of its steps, and takes the next when it has delivered that step from all participants.
 *
 * 1. `vote`: the node has checked the file and written it beside corosync.conf.
 * 2. `held`: it has loaded the file, from memory, and the ring has held for `holdMs`.
 * 3. `confirm`: it has seen that the ring carries messages with the new file on all nodes.
 * 4. `installed`: it has committed, by renaming the file to corosync.conf.
 *
 * Until it commits, a node returns to the old file when a member is lost, the ring breaks or a deadline passes; and a
 * node that crashes starts with the old file. No node can commit without the `confirm` of all, so a node that gives up
 * before sending its own knows that the file is rolled back everywhere. One that gives up after it cannot know. If
 * another has committed, `CatchUp` brings it the file when they meet. That window lasts one rotation of the token.
 *
 * A new authkey takes the same steps as its file. `CatchUp` cannot repair that window for it, since nodes with different
 * keys do not hear each other: the administrator must then copy the key.
 *
 * A file that removes a running member is committed without step 2, because the member cannot be brought back once it
 * has stopped. The others load the file when it has left, so that the ring does not wait for it and keeps its quorum.
 */
export class Rollout {
  #change: Change | null = null;
  /** This node's proposal, until it is delivered. */
  #request: { readonly id: string; readonly report: Report; readonly cancelTimer: () => void } | null = null;
  #requestCount = 0;
  /** The sequence of the synchronized ring, or 0 while the members change. */
  #ring = 0;
  #members: readonly number[] = [];
  #participants: readonly number[] = [];
  readonly #host: ServiceHost;
  readonly #environment: RolloutEnvironment;
  readonly #send: (message: RingMessage) => void;
  readonly #catchUp: { readonly isBusy: boolean; committed(): void };

  /**
   * @param send multicasts a message, as soon as the ring allows it
   * @param catchUp is notified of each committed file, and no change begins while it is busy
   */
  constructor(
    host: ServiceHost,
    environment: RolloutEnvironment,
    send: (message: RingMessage) => void,
    catchUp: { readonly isBusy: boolean; committed(): void },
  ) {
    this.#host = host;
    this.#environment = environment;
    this.#send = send;
    this.#catchUp = catchUp;
  }

  /** The id of the change that this node takes part in, or null. */
  get changeId(): string | null {
    return this.#change?.id ?? null;
  }

  /** The ring for which a change can be proposed now. Its sequence is 0 if none can. */
  get view() {
    const isBusy = this.#change !== null || this.#request !== null || this.#catchUp.isBusy;
    return { ring: isBusy ? 0 : this.#ring, members: this.#members, participants: this.#participants };
  }

  /** Proposes a change. It goes on to its end whether or not anybody still waits for `report`. */
  propose(proposal: Proposal, report: Report): void {
    const refusal = refusalToTransfer(this.#environment, proposal.text);
    if (refusal !== null) report({ result: "refused", reasons: [refusal], votes: [] });
    else if (proposal.ring === 0 || proposal.ring !== this.view.ring) report(busy({ code: "overtaken" }));
    else {
      const id = `${this.#ring}.${this.#host.nodeId}.${++this.#requestCount}`;
      const cancelTimer = this.#host.setTimer(STEP_TIMEOUT_MS, () =>
        this.#takeRequest(id)?.(busy({ code: "ringStalled" })),
      );
      this.#request = { id, report, cancelTimer };
      this.#send({ type: "propose", id, ...proposal });
    }
  }

  delivered(nodeId: number, message: Exclude<RingMessage, { type: "status" }>): void {
    if (message.type === "propose") {
      this.#proposed(nodeId, message.id, message);
      return;
    }
    const change = this.#change;
    if (change?.id !== message.id || !change.participants.includes(nodeId)) return;
    if (message.type === "abort") this.#aborted(change, message.result, message.reason);
    else if (message.type === "vote") {
      const isOwn = nodeId === this.#host.nodeId;
      const vote = isOwn ? change.ownVote : { ...message.check, nodeId, running: message.running };
      if (vote !== null) change.votes.set(nodeId, vote);
    } else if (message.type === "installed") change.installed.set(nodeId, message.error);
    else if (message.type === "held") change.held.add(nodeId);
    else change.confirmed.add(nodeId);
    this.#advance(change);
  }

  configurationChanged({ kind, members, joined }: ConfigurationChange): void {
    this.#ring = 0;
    if (kind !== "regular") return;
    this.#members = members;
    const change = this.#change;
    if (change === null) return;
    const lost = change.members.filter((id) => !members.includes(id) && !change.removed.includes(id));
    if (lost.length > 0) this.#giveUp(change, { code: "lost", nodeIds: lost });
    else if (change.isLoaded && joined.length === 0) this.#giveUp(change, { code: "ringBroke" });
  }

  /** Called when a ring has synchronized, with the status of each member that runs this service. */
  synchronized(ring: number, statuses: ReadonlyMap<number, MemberStatus>): void {
    this.#ring = ring;
    this.#participants = this.#members.filter((id) => statuses.has(id));
    const change = this.#change;
    if (change === null) return;
    const gone = change.participants.filter((id) => statuses.get(id)?.change !== change.id);
    if (gone.length > 0) this.#giveUp(change, { code: "gaveUp", nodeIds: gone });
    this.#advance(change);
  }

  #takeRequest(id: string): Report | null {
    const request = this.#request;
    if (request?.id !== id) return null;
    request.cancelTimer();
    this.#request = null;
    return request.report;
  }

  #proposed(proposer: number, id: string, proposal: Proposal): void {
    const host = this.#host;
    const environment = this.#environment;
    const isOwn = proposer === host.nodeId;
    const report = isOwn ? this.#takeRequest(id) : null;
    const { stamp } = environment.store.running;
    let busyReason: RolloutReason | null = null;
    if (proposal.ring !== this.#ring || this.#ring === 0) busyReason = { code: "membersChanged" };
    else if (this.#change !== null || this.#catchUp.isBusy) busyReason = { code: "inProgress" };
    else if (isOwn && report === null) busyReason = { code: "timedOut" };
    else if (isOwn ? stamp.digest !== proposal.base.digest : supersedes(stamp, proposal.base))
      busyReason = { code: "newerFile", nodeIds: [host.nodeId] };
    if (busyReason !== null) {
      this.#send({ type: "abort", id, result: "busy", reason: busyReason });
      report?.(busy(busyReason));
      return;
    }
    const change: Change = {
      id,
      proposal,
      members: this.#members,
      participants: this.#participants,
      report,
      phase: "voting",
      ownVote: null,
      votes: new Map(),
      held: new Set(),
      confirmed: new Set(),
      installed: new Map(),
      removed: [],
      isLoaded: false,
      cancelDeadline: () => undefined,
      cancelHold: () => undefined,
    };
    this.#change = change;
    if (!proposal.isDryRun) host.log("notice", `Node ${proposer} proposes a new corosync.conf`);
    this.#enter(change, "voting");
    this.#vote(change);
  }

  #vote(change: Change): void {
    const running = this.#environment.store.running.stamp;
    const isVoting = () => change.phase === "voting";
    prepareVote(this.#environment, change.proposal, isVoting, (found) => {
      if (!isVoting()) return;
      const check = boundedCheck(found);
      change.ownVote = { ...check, nodeId: this.#host.nodeId, running };
      this.#send({ type: "vote", id: change.id, check, running });
    });
  }

  /** Takes every step for which the messages of all participants have been delivered. */
  #advance(change: Change): void {
    if (this.#awaited(change).length > 0) return;
    if (change.phase === "voting") this.#voted(change);
    else if (change.phase === "held") this.#confirm(change);
    else if (change.phase === "confirmed") this.#commit(change);
    else if (change.phase === "committed") this.#finish(change);
  }

  /** The nodes that this one waits for in the present phase. */
  #awaited({ phase, participants, votes, held, confirmed, installed, removed }: Change): readonly number[] {
    if (phase === "voting") return participants.filter((id) => !votes.has(id));
    // A node that has installed the file has seen the confirmations of all, including any that this node missed.
    if (phase === "confirmed")
      return installed.size > 0 ? [] : participants.filter((id) => !confirmed.has(id));
    if (phase !== "committed") return participants.filter((id) => !held.has(id));
    if (this.#ring === 0) return participants;
    const stays = !removed.includes(this.#host.nodeId);
    const present = participants.filter((id) => this.#members.includes(id));
    return present.filter((id) => !installed.has(id) || (stays && removed.includes(id)));
  }

  #voted(change: Change): void {
    const { removed, refusal } = countVotes(sortedVotes(change), change.members);
    change.removed = removed;
    if (refusal !== null) this.#end(change, "refused", [refusal]);
    else if (change.proposal.isDryRun) this.#end(change, "checked", []);
    else if (change.removed.length > 0) this.#confirm(change);
    else this.#try(change);
  }

  #try(change: Change): void {
    this.#enter(change, "trial");
    change.isLoaded = true;
    this.#environment.store.load(change.proposal.text, (error) => {
      if (change.phase !== "trial") return;
      if (error === null) this.#hold(change, change.proposal.holdMs);
      else this.#giveUp(change, { code: "loadFailed", nodeIds: [this.#host.nodeId], error });
    });
  }

  #hold(change: Change, ms: number): void {
    const host = this.#host;
    change.cancelHold = host.setTimer(ms, () => {
      if (host.synchronizing || this.#environment.isKeyChanging()) this.#hold(change, SETTLE_POLL_MS);
      else if (change.proposal.needsQuorum && !host.quorum.quorate)
        this.#giveUp(change, { code: "notQuorate", nodeIds: [host.nodeId] });
      else {
        // The deadline of the trial goes on.
        change.phase = "held";
        this.#send({ type: "held", id: change.id });
      }
    });
  }

  #confirm(change: Change): void {
    this.#enter(change, "confirmed");
    this.#send({ type: "confirm", id: change.id });
  }

  #commit(change: Change): void {
    const { store } = this.#environment;
    const { text, base, ring } = change.proposal;
    const own = change.ownVote;
    if (own?.error !== null)
      invariantViolated(`change ${change.id} is committed without this node's vote for it`);
    this.#enter(change, "committed");
    const sequence = Math.max(ring, base.sequence);
    const stamp = { version: own.version, digest: store.digest(text), sequence };
    store.install({ text, stamp }, base.digest, (error) => {
      if (error === null)
        this.#host.log("notice", `Installed ${store.path} with config_version ${stamp.version}`);
      else
        this.#host.log(
          "error",
          `Could not install ${store.path} with config_version ${stamp.version}: ${error}`,
        );
      this.#send({ type: "installed", id: change.id, error });
    });
  }

  #finish(change: Change): void {
    const host = this.#host;
    const environment = this.#environment;
    const failures = change.participants.flatMap((id): RolloutReason[] => {
      const error = change.installed.get(id);
      if (error === undefined) return [{ code: "writeUnconfirmed", nodeIds: [id] }];
      return error === null ? [] : [{ code: "writeFailed", nodeIds: [id], error }];
    });
    const done = (error: string | null) => {
      if (error !== null) failures.push({ code: "loadFailed", nodeIds: [host.nodeId], error });
      this.#release(change, "committed", failures);
    };
    this.#enter(change, "finishing");
    if (change.removed.includes(host.nodeId)) {
      host.log("notice", "This node has been removed from the cluster, and is stopping");
      done(null);
      environment.stop();
      return;
    }
    if (change.isLoaded) done(null);
    else environment.store.load(change.proposal.text, done);
    this.#catchUp.committed();
  }

  #enter(change: Change, phase: Phase): void {
    change.phase = phase;
    change.cancelDeadline();
    change.cancelHold();
    if (phase === "finishing") return;
    const timeoutMs = STEP_TIMEOUT_MS + (phase === "trial" ? change.proposal.holdMs : 0);
    change.cancelDeadline = this.#host.setTimer(timeoutMs, () => {
      if (change.phase === "committed") this.#finish(change);
      else if (change.phase === "trial" && this.#environment.isKeyChanging())
        this.#giveUp(change, { code: "keysDiffer" });
      else this.#giveUp(change, { code: "noAnswer", nodeIds: this.#awaited(change), ms: timeoutMs });
    });
  }

  #giveUp(change: Change, reason: RolloutReason): void {
    if (isDecided(change)) return;
    const result = change.phase === "confirmed" ? "unknown" : "rolled-back";
    this.#send({ type: "abort", id: change.id, result, reason });
    this.#end(change, result, [reason]);
  }

  /** Another node has given up. If either it or this node has not confirmed, nobody can commit. */
  #aborted(change: Change, result: Result, reason: RolloutReason): void {
    if (isDecided(change)) return;
    this.#end(change, result === "unknown" && change.phase !== "confirmed" ? "rolled-back" : result, [
      reason,
    ]);
  }

  /** Ends a change that this node has not committed. */
  #end(change: Change, result: Result, reasons: readonly RolloutReason[]): void {
    if (isDecided(change))
      invariantViolated(`change ${change.id} ends as ${result} in phase ${change.phase}`);
    this.#enter(change, "finishing");
    if (!change.proposal.isDryRun) {
      this.#host.log(
        "warning",
        `The new corosync.conf was not installed, because ${describeRolloutReasons(reasons)}`,
      );
      // The staged file is this node's consent to take the file from a node that has committed it.
      // A node that accepts no files has staged none, and lets no other node delete anything.
      if (result !== "unknown" && change.ownVote?.error !== NOT_ACCEPTED) this.#environment.store.discard();
    }
    if (change.isLoaded) this.#restore(RESTORE_ATTEMPTS, () => this.#release(change, result, reasons));
    else this.#release(change, result, reasons);
  }

  #restore(attempts: number, done: () => void): void {
    const host = this.#host;
    const { store } = this.#environment;
    store.load(store.running.text, (error) => {
      if (error !== null && attempts > 1) {
        host.setTimer(RESTORE_INTERVAL_MS, () => this.#restore(attempts - 1, done));
        return;
      }
      if (error === null) host.log("notice", `Rolled back to config_version ${store.running.stamp.version}`);
      else host.log("crit", `Could not roll back to the old corosync.conf: ${error}`);
      done();
    });
  }

  #release(change: Change, result: Result, reasons: readonly RolloutReason[]): void {
    this.#change = null;
    change.report?.({ result, reasons, votes: sortedVotes(change) });
  }
}

function sortedVotes({ votes }: Change): NodeVote[] {
  return [...votes.values()].sort((a, b) => a.nodeId - b.nodeId);
}

function isDecided({ phase }: Change): boolean {
  return phase === "committed" || phase === "finishing";
}

function busy(reason: RolloutReason): RolloutOutcome {
  return { result: "busy", reasons: [reason], votes: [] };
}
