import type { ByteSpan } from "@corosync/codec";
import { encodeJoin } from "../wire/join.ts";
import { Mcast } from "../wire/mcast.ts";
import { encodeMergeDetect, type Report } from "../wire/merge-detect.ts";
import { decodeStabilityProbe, encodeStabilityProbe } from "../wire/stability-probe.ts";
import { Timer } from "./deadlines.ts";
import { joinSpacingMs } from "./join-pacing.ts";
import type { Action, PolicyTimer, RingSnapshot } from "./policy/membership-policy.ts";
import { separationCause } from "./reasons.ts";
import { GatherReason, type RingCore } from "./ring-core.ts";

/** The ring's side of the membership policy: the snapshot that goes in, and the actions that come out. */

/** Describes the present state of the ring. Take a new snapshot for each call to the policy. */
export function snapshot(core: RingCore): RingSnapshot {
  const { nowMs, health } = core;
  const { processors, failed, leavers, startedMs, enteredMs } = core.gather;
  const { answering, silent } = core.detector.status(nowMs);
  return {
    nowMs,
    config: core.config,
    state: core.state,
    ringId: core.ringId,
    newMembers: core.newMembers,
    members: core.members,
    gather: { processors, failed, leavers, startedMs, enteredMs },
    isBeingInstalled: core.isBeingInstalled,
    isSynchronized: !core.waitingTransAck,
    isHelloTimerArmed: core.deadlines.isArmed(Timer.hello),
    silenceLimitMs: core.silenceLimitMs,
    joinSpacingMs: joinSpacingMs(core),
    mcastBytesMax: core.netMtuBytes + Mcast.payloadAt,
    defersJudgement: health.defersJudgement(nowMs),
    isOverloaded: health.isOverloaded(nowMs),
    answering,
    silent,
  };
}

/** Carries out the actions that the policy has returned, in order. */
export function applyActions(core: RingCore, actions: readonly Action[]): void {
  for (const action of actions) applyAction(core, action);
}

function applyAction(core: RingCore, action: Action): void {
  const { environment } = core;
  switch (action.type) {
    case "ignore":
      core.separations = action.separations;
      for (const id of action.separations.keys()) core.gather.consensus.delete(id);
      return;
    case "enterGather":
      core.gather.cause ??= separationCause(core);
      core.transitions.gather(GatherReason.nodeFailed);
      return;
    case "sendHello":
      sendMergeDetect(core, action.report);
      return;
    case "sendJoin": {
      const packet = encodeJoin(action.join);
      core.counters.memb_join_tx++;
      environment.sendToken(action.to, packet, packet.length);
      return;
    }
    case "sendProbe": {
      const packet = encodeStabilityProbe(action.probe, action.paddedBytes);
      if (action.to === "all") environment.multicastProbe(packet);
      else for (const id of action.to) environment.sendToken(id, packet, packet.length);
      return;
    }
    case "setTimer":
      core.deadlines.arm(Timer[action.timer], action.atMs);
      return;
    case "log":
      core.log(action.level, action.text);
      return;
    case "reportQuarantine":
      environment.quarantineChanged?.(action.event);
      return;
    default:
      action satisfies never;
  }
}

/** Announces this ring to the nodes outside it (spec totem 2.5). With a report that is not empty, the packet is a hello. */
export function sendMergeDetect(core: RingCore, report: Report): void {
  core.counters.memb_merge_detect_tx++;
  core.environment.multicastControl(
    encodeMergeDetect({ systemFrom: core.nodeId, ringId: core.ringId, report }),
  );
}

/** Handles a stability probe or an answer, in any state. */
export function receiveStabilityProbe(core: RingCore, packet: ByteSpan): void {
  applyActions(core, core.policy.probeReceived(decodeStabilityProbe(packet), packet.length, snapshot(core)));
  applyActions(core, core.policy.probesToSend(snapshot(core)));
}

export function policyTimerExpired(core: RingCore, timer: PolicyTimer): void {
  applyActions(core, core.policy.timerExpired(timer, snapshot(core)));
  applyActions(core, core.policy.probesToSend(snapshot(core)));
}
