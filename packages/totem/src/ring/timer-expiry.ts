import { Timer, type TimerId } from "./deadlines.ts";
import { abandonRecovery, consensusExpired, joinTimerExpired, sendJoin } from "./gather.ts";
import { probeTimerExpired } from "./liveness.ts";
import { pauseTimerExpired } from "./pause.ts";
import { policyTimerExpired, sendMergeDetect } from "./policy-calls.ts";
import { GatherReason, type RingCore } from "./ring-core.ts";
import { statisticsTimerExpired } from "./statistics.ts";
import { logFailureTimeout } from "./timeout-mismatch.ts";
import { retransmitTimerExpired, sendTokenAgain } from "./token-timing.ts";

/** Handles a timer that has expired (spec totem section 5). */
export function timerExpired(core: RingCore, timer: TimerId): void {
  switch (timer) {
    case Timer.token:
      tokenLost(core);
      break;
    case Timer.heartbeat:
      core.log("debug", `The heartbeat timed out in state ${core.state}: the token counts as lost`);
      tokenLost(core);
      break;
    case Timer.tokenWarning:
      core.log(
        "notice",
        `Token has not been received in ${Math.round(core.nowMs - core.rotation.lastReceivedMs)} ms`,
      );
      if (core.config.tokenWarningPercent > 0)
        core.deadlines.arm(Timer.tokenWarning, core.nowMs + core.tokenWarningMs);
      break;
    case Timer.tokenRetransmit:
      retransmitTimerExpired(core);
      break;
    case Timer.hold:
      // A token that was released early has a retransmit timer of its own.
      if (core.behaviour.measureRotation && !core.hold.isHolding) break;
      if (core.state === "operational" || core.state === "recovery") sendTokenAgain(core);
      break;
    case Timer.probe:
      probeTimerExpired(core);
      break;
    case Timer.merge:
      mergeTimerExpired(core);
      break;
    case Timer.hello:
      policyTimerExpired(core, "hello");
      break;
    case Timer.stability:
      policyTimerExpired(core, "stability");
      break;
    case Timer.join:
      joinTimerExpired(core);
      break;
    case Timer.sendJoin:
      sendJoin(core);
      break;
    case Timer.consensus:
      consensusExpired(core);
      break;
    case Timer.statistics:
      statisticsTimerExpired(core);
      // That warning is delayed, and no liveness probe may arrive to trigger it once it is due.
      if (core.state === "operational") logFailureTimeout(core);
      break;
    case Timer.pause:
      pauseTimerExpired(core);
      break;
  }
}

/** Lets the representative of an idle ring announce it to other rings (spec totem section 5), unless hellos do that. */
function mergeTimerExpired(core: RingCore): void {
  if (core.state !== "operational" || !core.isRepresentative || core.deadlines.isArmed(Timer.hello)) return;
  sendMergeDetect(core, new Map());
}

/** Handles the token timeout in any state (spec totem section 12). */
export function tokenLost(core: RingCore): void {
  const { config, counters, transitions } = core;
  switch (core.state) {
    case "operational":
      core.log("debug", "token timeout in OPERATIONAL");
      core.log(
        "notice",
        `A processor failed, forming new configuration: token timed out (${config.tokenTimeoutMs}ms), waiting ${config.consensusMs}ms for consensus.`,
      );
      transitions.gather(GatherReason.tokenLostInOperational);
      counters.operational_token_lost++;
      break;
    case "gather":
      core.log("debug", `The nodes reached no consensus on the membership within ${config.consensusMs} ms`);
      consensusExpired(core);
      transitions.gather(GatherReason.consensusTimeoutExpired);
      counters.gather_token_lost++;
      break;
    case "commit":
      core.log("debug", "token timeout in COMMIT");
      transitions.gather(GatherReason.tokenLostInCommit);
      counters.commit_token_lost++;
      break;
    case "recovery":
      core.log("debug", "token timeout in RECOVERY");
      abandonRecovery(core);
      break;
  }
}
