import type { SyncCallbacks, SyncStart } from "@corosync/engine";
import { invariantViolated } from "@corosync/support";
import { DEVICE_OPERATION, NODE_FLAG, NODE_STATE } from "../protocol/message-ids.ts";
import type { Decision } from "./decision.ts";
import type { Notifications } from "./notifications.ts";
import type { QuorumDevice } from "./quorum-device.ts";
import type { QuorumExpiry } from "./quorum-expiry.ts";
import type { RingSender } from "./ring-sender.ts";
import { includesSigned, TIE_BREAKER } from "./tie-breaker.ts";
import type { VoteState } from "./vote-state.ts";

/** The parts of the engine that synchronizations use. */
export interface SynchronizationParts {
  readonly state: VoteState;
  readonly decision: Decision;
  readonly notifications: Notifications;
  readonly sender: RingSender;
  readonly device: QuorumDevice;
  readonly expiry: QuorumExpiry;
}

/** Handles changes of membership (spec services-quorum-cmap-cfg 3.7), and last_man_standing (3.8). */
export class Synchronization implements SyncCallbacks {
  readonly #parts: SynchronizationParts;
  #stateSent = false;
  #cancelWindow: (() => void) | null = null;

  constructor(parts: SynchronizationParts) {
    this.#parts = parts;
  }

  init({ members, ringId }: SyncStart): void {
    const { state, device, sender, expiry } = this.#parts;
    state.synchronizing = true;
    // The ring may wait long for a quorum device, whose registration must not be held back meanwhile.
    state.forming.begin(members, !state.options.hasDevice);
    sender.ringChanged();
    this.#stateSent = false;
    if (members.length > 1) state.us.setFlag(NODE_FLAG.first, false);
    const left = state.members.filter((nodeId) => !members.includes(nodeId));
    for (const nodeId of left) {
      const node = state.find(nodeId);
      if (node !== null) node.state = NODE_STATE.dead;
    }
    this.#openWindow(members.length, left.length > 0);
    device.syncStarted();
    expiry.installed(members);
    state.previousMembers = state.members;
    state.members = members;
    state.ringId = ringId;
  }

  process(): boolean {
    const { state, sender, notifications, device } = this.#parts;
    if (!this.#stateSent) {
      this.#stateSent = true;
      sender.introduce();
      if (state.deviceName !== "") sender.deviceRegistration(DEVICE_OPERATION.register, state.deviceName);
      notifications.notifyNodeList();
    }
    if (!sender.isEmpty) return false;
    return !(device.registered && device.awaitsPoll);
  }

  activate(): void {
    const { state, decision, expiry } = this.#parts;
    if (!state.synchronizing) invariantViolated(`ring ${state.ringId.sequence} is activated without an init`);
    state.forming.complete();
    decision.recalculate();
    // A barrier that is recovered from a ring that has ended must not bring back a quorum that has expired since.
    if (expiry.hasRingEnded && state.host.quorum.suspended) return;
    decision.report();
    state.synchronizing = false;
  }

  /** The next `init` follows; until then nothing is reported. */
  abort(): void {
    this.#stateSent = false;
  }

  /** Cancels the timer of last_man_standing. */
  closeWindow(): void {
    this.#cancelWindow?.();
    this.#cancelWindow = null;
  }

  /** Starts or restarts the timer of last_man_standing if its condition holds. A returning node does not cancel it. */
  #openWindow(memberCount: number, someLeft: boolean): void {
    const { state, decision } = this.#parts;
    const { options, quorum, nodes, lowestId } = state;
    if (!options.lastManStanding) return;
    const shrinking = memberCount >= quorum && someLeft;
    const memberIds = nodes.members().map(({ id }) => id);
    const breaksTie =
      memberCount <= quorum &&
      options.tieBreaker.type !== TIE_BREAKER.none &&
      includesSigned(memberIds, lowestId);
    if (!shrinking && !breaksTie) return;
    this.closeWindow();
    this.#cancelWindow = state.host.setTimer(options.lastManStandingWindowMs, () => {
      this.#cancelWindow = null;
      if (state.quorate) decision.recalculate({ allowDecrease: true, byCurrentNodes: true });
    });
  }
}
