import { isAruComplete, OrfToken } from "../wire/orf-token.ts";
import { Timer } from "./deadlines.ts";
import type { RingCore } from "./ring-core.ts";
import { sequenceDistance } from "./sequence.ts";

/** Tells the membership policy when the ring makes progress, so that the policy can notice a stall (spec totem 6.8). */

/** After so many rotations without a message, a synchronization waits for something other than the ring. */
const IDLE_SYNC_ROTATIONS = 4;

/** Reports progress if this token visit shows that all members deliver messages, or have nothing to deliver. */
export function checkProgress(core: RingCore, token: DataView): void {
  const { rotation, hold } = core;
  const aru = token.getUint32(OrfToken.aruAt, true);
  const isComplete = isAruComplete(token);
  // The rotations of RECOVERY have no messages either, but say nothing about the synchronization.
  const ringRotations = sequenceDistance(rotation.installedTokenSeq, rotation.tokenSeq) / core.members.length;
  const hasProgressed = core.waitingTransAck
    ? isComplete && Math.min(rotation.seqUnchanged, ringRotations) >= IDLE_SYNC_ROTATIONS
    : isComplete || aru !== rotation.checkedAru;
  rotation.checkedAru = aru;
  if (hasProgressed) expectProgress(core, hold.mayBeHeld ? hold.waitMs : 0);
}

/** Begins to measure a stall, after the time for which the token may be held. */
export function expectProgress(core: RingCore, heldMs = 0): void {
  const stallAtMs = core.policy.progressMade(core.nowMs + heldMs, core.silenceLimitMs);
  if (stallAtMs !== null) core.deadlines.arm(Timer.stability, stallAtMs);
}
