import type { ByteSpan } from "@corosync/codec";
import {
  type CommitEntry,
  type CommitToken,
  decodeCommitToken,
  encodeCommitToken,
} from "../wire/commit-token.ts";
import { sameRing } from "../wire/ring-id-field.ts";
import { Timer } from "./deadlines.ts";
import { proposedMembers, sameNodes } from "./node-set.ts";
import { applyActions, snapshot } from "./policy-calls.ts";
import { sendInitialToken } from "./recovery.ts";
import type { RingCore } from "./ring-core.ts";
import { sequenceAfter, sequenceLessThan } from "./sequence.ts";
import { awaitToken, tokenReturned } from "./token-timing.ts";

/** COMMIT: the commit token collects the old ring of every member (spec totem section 7). */

/** Handles a commit token in any state (spec totem 7.3). */
export function receiveCommitToken(core: RingCore, packet: ByteSpan): void {
  const token = decodeCommitToken(packet);
  core.log("debug", "The commit token has arrived");
  switch (core.state) {
    case "operational":
      return;
    case "gather": {
      const hasAgreedMembers = sameNodes(token.members, proposedMembers(core.gather));
      const isNewer = token.ringId.sequence > core.ringId.sequence;
      // Without this check a forged token with absent members would go round from this node to itself forever.
      const isOwnTurn = token.members[token.memberIndex] === core.nodeId;
      if (hasAgreedMembers && isNewer && isOwnTurn) core.transitions.commit(token);
      return;
    }
    case "commit":
      if (
        sameRing(token.ringId, core.ringId) &&
        token.memberIndex === token.members.length &&
        sameNodes(token.members, core.newMembers)
      ) {
        tokenReturned(core);
        core.transitions.recovery(token);
      }
      return;
    case "recovery":
      // A copy from the first rotation must not start the ring: the ORF token would replace the commit token
      // that this node may still have to send again.
      // Each member adds 1 to token_seq, so it exceeds their number only in the second rotation.
      if (core.behaviour.measureRotation && token.tokenSeq <= token.members.length) return;
      if (core.isRepresentative && sameRing(token.ringId, core.ringId)) sendInitialToken(core);
      return;
  }
}

/** Enters COMMIT with a token just made or received (spec totem 7.2). */
export function enterCommit(core: RingCore, token: CommitToken): void {
  core.becomeCommit(token.ringId, token.members);
  applyActions(core, core.policy.ringAdvanced("committed", snapshot(core)));
  fillEntry(core, token);
  core.watchNodes(token.members);
  core.savedToken.target = token.members[token.memberIndex % token.members.length]!;
  core.deadlines.cancel(Timer.join);
  core.deadlines.cancel(Timer.sendJoin);
  core.deadlines.cancel(Timer.consensus);
  // Store the sequence before sending the token, so that it is not reused after a crash (spec totem Q5).
  core.environment.persistRingSequence(token.ringId.sequence);
  // The environment stops the ring if it cannot store the sequence.
  if (!core.started) return;
  core.log("debug", "Now in COMMIT");
  core.counters.commit_entered++;
  core.counters.continuous_gather = 0;
  core.flow.transmitCount = 0;
  core.flow.previousBacklog = 0;
  forwardCommitToken(core, token);
  core.armTokenTimers();
}

/** Sends a commit token to the successor and keeps it for retransmission. */
export function forwardCommitToken(core: RingCore, token: CommitToken): void {
  token.tokenSeq = sequenceAfter(token.tokenSeq);
  core.savedToken.set(encodeCommitToken(token, core.nodeId));
  core.counters.memb_commit_token_tx++;
  const isSent = core.sendSavedToken();
  if (!isSent) {
    core.log("warning", `Commit token not sent: node ${core.savedToken.target} is not a configured member`);
  }
  awaitToken(core);
}

/**
 * Fills this node's entry, and advances `memberIndex` to the successor. It also clears the received flag of members
 * whose aru lags in the same old ring.
 */
function fillEntry(core: RingCore, token: CommitToken): void {
  const { id, aru, highSeqReceived } = core.oldRing;
  const own: CommitEntry = {
    ringId: id,
    aru,
    highDelivered: core.messages.highDelivered,
    received: aru === highSeqReceived,
  };
  token.entries[token.memberIndex] = own;
  const sameOldRing = token.entries
    .slice(0, token.memberIndex + 1)
    .filter((entry) => sameRing(entry.ringId, own.ringId));
  let highest = own.aru;
  for (const entry of sameOldRing) {
    if (sequenceLessThan(highest, entry.aru)) highest = entry.aru;
  }
  for (const entry of sameOldRing) {
    if (sequenceLessThan(entry.aru, highest)) entry.received = false;
  }
  token.memberIndex++;
}
