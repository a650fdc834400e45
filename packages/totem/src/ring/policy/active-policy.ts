import type { Join } from "../../wire/join.ts";
import type { PathFault } from "../../wire/merge-detect.ts";
import type { StabilityProbe } from "../../wire/stability-probe.ts";
import { proposedMembers } from "../node-set.ts";
import { LONG_AGO } from "../times.ts";
import { NO_QUARANTINE } from "../totem-config.ts";
import type { Action, PolicyTimer } from "./action.ts";
import {
  helloTimerExpired,
  isRemoved,
  judgeUnlisted,
  mayAdmit,
  noteJoin,
  noteRecovered,
  noteRingPacket,
  type RingPacket,
  recordJoinReport,
  scheduleHello,
} from "./admission.ts";
import { type PolicyEnvironment, PolicyState } from "./policy-state.ts";
import type { RingSnapshot } from "./ring-snapshot.ts";
import {
  decideSeparations,
  expectProgress,
  formOwnRing,
  neededNodes,
  noteJoinIfFromC,
  noteProbe,
  sendDueProbes,
  stabilityTimerExpired,
  withCandidates,
} from "./stability.ts";

/**
 * The membership policy with all rules enabled. The interface `MembershipPolicy` in membership-policy.ts documents the
 * methods, and that file checks that this class implements them. Each method passes its event to the rules for broken
 * paths (admission.ts) and for unstable nodes (stability.ts).
 */
export class ActivePolicy {
  protected readonly state: PolicyState;

  constructor(nodeId: number, environment: PolicyEnvironment) {
    this.state = new PolicyState(nodeId, environment);
  }

  nodeHeard(packet: RingPacket, ring: RingSnapshot): readonly Action[] {
    noteRingPacket(this.state, packet, ring);
    return this.state.takeActions();
  }

  joinReceived(join: Join, age: "current" | "overtaken", ring: RingSnapshot): readonly Action[] {
    const { state } = this;
    noteJoinIfFromC(state, join, ring);
    const isIgnored = state.ignores(join.systemFrom) && !join.leave;
    if (!isIgnored && age === "current") noteJoin(state, join, ring);
    return state.takeActions();
  }

  probeReceived(probe: StabilityProbe, lengthBytes: number, ring: RingSnapshot): readonly Action[] {
    noteProbe(this.state, probe, lengthBytes, ring);
    return this.state.takeActions();
  }

  progressMade(nextDueMs: number, silenceLimitMs: number): number | null {
    return expectProgress(this.state, nextDueMs, silenceLimitMs);
  }

  timedOut(nodeIds: readonly number[], timeout: "consensus" | "failure", ring: RingSnapshot): void {
    // An overloaded node reads joins late, so its consensus timeout is no evidence of a broken path (spec totem 6.9). A
    // failure timeout still counts, because the failure detector allows for such delays.
    if (timeout === "consensus" && ring.defersJudgement) return;
    const { state } = this;
    const judged = nodeIds.filter((id) => id !== state.nodeId && !state.ignores(id));
    state.reachability.timedOut(judged, state.situation(ring));
  }

  ringAdvanced(stage: "committed" | "recovered" | "installed", ring: RingSnapshot): readonly Action[] {
    const { state } = this;
    switch (stage) {
      case "committed":
        state.quarantine.committed(ring.newMembers);
        decideSeparations(state, ring);
        break;
      case "recovered":
        noteRecovered(state, ring);
        break;
      case "installed":
        scheduleHello(state, ring);
        decideSeparations(state, ring);
        break;
    }
    return state.takeActions();
  }

  timerExpired(timer: PolicyTimer, ring: RingSnapshot): readonly Action[] {
    if (timer === "hello") helloTimerExpired(this.state, ring);
    else stabilityTimerExpired(this.state, ring);
    return this.state.takeActions();
  }

  ownRingRequested(ring: RingSnapshot): readonly Action[] {
    formOwnRing(this.state, ring);
    return this.state.takeActions();
  }

  reconfigured(ring: RingSnapshot): readonly Action[] {
    const { state } = this;
    if (ring.config.quarantineMs === NO_QUARANTINE) {
      // With `quarantine_time: 0`, the policy never decides again which nodes to ignore. Without this reset, the nodes
      // that are ignored now would be ignored forever.
      state.resetQuarantine();
      state.request({ type: "ignore", separations: state.quarantine.separations });
    }
    state.admissionLog.separationsChanged(state.quarantine.separations, state.situation(ring));
    return state.takeActions();
  }

  mayAdmit(nodeId: number, join: Join | null, ring: RingSnapshot): boolean {
    return mayAdmit(this.state, nodeId, join, ring);
  }

  reviewCandidates(ring: RingSnapshot) {
    const { state } = this;
    const needed = neededNodes(state, ring);
    judgeUnlisted(state, withCandidates(ring, needed));
    return { needed, actions: state.takeActions() };
  }

  exclusions(ring: RingSnapshot) {
    const { state } = this;
    const now = state.situation(ring);
    return {
      separated: state.quarantine.exclusions(now),
      unreachable: state.reachability.exclusions(now),
      removed: proposedMembers(ring.gather).filter((id) => isRemoved(state, id, ring)),
    };
  }

  joinReport(ring: RingSnapshot): Pick<Join, "unlisted" | "unheard"> {
    return recordJoinReport(this.state, ring);
  }

  probesToSend(ring: RingSnapshot): readonly Action[] {
    sendDueProbes(this.state, ring);
    return this.state.takeActions();
  }

  observe(nodeId: number) {
    const { kind, state, heardMs, answeredMs, attempt, report } = this.state.reachability.observe(nodeId);
    return {
      kind,
      isListed: this.state.isListed(nodeId),
      verdict: state.name === "reachable" ? null : state.name,
      heardMs,
      hearsThisNode: answeredMs !== LONG_AGO,
      latestJoin: attempt.join,
      report,
      isFailing: this.state.quarantine.blame.probesOf(nodeId).isFailing,
    };
  }

  get verdicts(): ReadonlyMap<number, PathFault> {
    return this.state.reachability.verdicts;
  }
}
