import { type ByteSpan, CodecError } from "@corosync/codec";
import type { MessageHandler } from "@corosync/engine";
import { extraInformationMessage } from "../protocol/extra-information.ts";
import {
  DEVICE_FLAGS,
  DEVICE_NODE_ID,
  DEVICE_OPERATION,
  NODE_FLAG,
  NODE_STATE,
  RECONFIGURE,
} from "../protocol/message-ids.ts";
import {
  deviceReconfigure,
  deviceRegistration,
  type NodeInfo,
  nodeInfo,
  reconfigure,
} from "../protocol/ring-messages.ts";
import type { Decision } from "./decision.ts";
import type { Notifications } from "./notifications.ts";
import type { QuorumDevice } from "./quorum-device.ts";
import type { RingSender } from "./ring-sender.ts";
import type { Synchronization } from "./synchronization.ts";
import type { VoteState } from "./vote-state.ts";
import type { VoterRecord } from "./voter-record.ts";

interface Layout<T> {
  decodeSpan(message: ByteSpan): T;
}

/** The parts of the engine that deliveries use. */
export interface DeliveryParts {
  readonly state: VoteState;
  readonly sender: RingSender;
  readonly decision: Decision;
  readonly notifications: Notifications;
  readonly device: QuorumDevice;
  readonly synchronization: Synchronization;
}

/** Handles the messages of the ring (spec services-quorum-cmap-cfg 3.6). */
export class Deliveries {
  readonly #parts: DeliveryParts;

  constructor(parts: DeliveryParts) {
    this.#parts = parts;
  }

  /** Handlers by function. */
  handlers(): readonly MessageHandler[] {
    return [
      this.#handler(nodeInfo, (sender, info) => {
        if (info.nodeId === DEVICE_NODE_ID) this.#deviceInfo(sender, info.votes);
        else this.#nodeInfo(sender, info);
      }),
      this.#decoder(reconfigure, (sender, { parameter, nodeId, value }) => {
        // A change keeps its place in the agreed order. An older nodeinfo would otherwise undo it, but not on C members.
        this.#parts.state.forming.flush();
        this.#reconfigure(sender, parameter, nodeId, value);
      }),
      this.#handler(deviceRegistration, (sender, { operation, name }) =>
        this.#deviceRegistration(sender, operation, name),
      ),
      this.#handler(deviceReconfigure, (_, { oldName, newName }) => {
        const { state } = this.#parts;
        if (oldName === state.deviceName) state.deviceName = newName;
      }),
      this.#handler(extraInformationMessage, (sender, { information }) =>
        this.#extraInformation(sender, information),
      ),
    ];
  }

  /** Like `#decoder`, but holds the message back while a ring forms. */
  #handler<T>(layout: Layout<T>, handle: (sender: number, message: T) => void): MessageHandler {
    const { forming } = this.#parts.state;
    return this.#decoder(layout, (sender, fields) => forming.handle(sender, () => handle(sender, fields)));
  }

  #decoder<T>(layout: Layout<T>, handle: (sender: number, message: T) => void): MessageHandler {
    const { host } = this.#parts.state;
    return (sender: number, message: ByteSpan) => {
      let fields: T;
      try {
        fields = layout.decodeSpan(message);
      } catch (error) {
        if (!(error instanceof CodecError)) throw error;
        host.logRarely(
          "warning",
          `message ${sender}`,
          `Malformed message from node ${sender}: ${error.message}`,
        );
        return;
      }
      handle(sender, fields);
    };
  }

  #nodeInfo(sender: number, info: NodeInfo): void {
    const { state, decision } = this.#parts;
    const { host } = state;
    if (info.nodeId !== sender) {
      host.logRarely(
        "warning",
        `foreign ${sender}`,
        `Ignoring nodeinfo about node ${info.nodeId} that was sent by node ${sender}`,
      );
      return;
    }
    const known = state.find(info.nodeId);
    const node = known ?? state.nodes.add(info.nodeId);
    if (node === null) {
      host.logRarely(
        "crit",
        "memory",
        `The node table is full, so the votes of node ${info.nodeId} are ignored`,
      );
      return;
    }
    const before = {
      votes: node.votes,
      expectedVotes: node.expectedVotes,
      flags: node.flags,
      state: node.state,
    };
    const leaving = this.#take(node, info);
    const adopted = this.#adopt(info);
    const quorate = node.has(NODE_FLAG.quorate);
    const believed = quorate || state.options.trackExpectedVotes;
    node.expectedVotes = believed ? info.expectedVotes : state.us.expectedVotes;
    this.#checkLastManStanding(node);
    const changed =
      before.votes !== node.votes ||
      before.expectedVotes !== node.expectedVotes ||
      before.flags !== node.flags ||
      before.state !== node.state;
    if (known === null || node === state.us || node.has(NODE_FLAG.first) || changed)
      decision.recalculate({ allowDecrease: leaving || adopted, byCurrentNodes: leaving });
    // A quorate node that is no longer waiting proves that all nodes have been seen, so stop waiting too.
    if (state.options.waitForAll && quorate && !node.has(NODE_FLAG.waitForAllStatus))
      state.setWaitForAllStatus(false);
    if (node === state.us) this.#parts.sender.ownNodeInfoDelivered(info.flags);
  }

  /** @returns whether the node is leaving */
  #take(node: VoterRecord, info: NodeInfo): boolean {
    const { state } = this.#parts;
    // This node's own message may be older than what it knows about its device.
    const keptFlags = node === state.us ? DEVICE_FLAGS : 0;
    node.flags = ((info.flags & ~keptFlags) | (node.flags & keptFlags)) >>> 0;
    node.votes = info.votes;
    const leaving = node.has(NODE_FLAG.leaving);
    node.state = leaving ? NODE_STATE.leaving : NODE_STATE.member;
    return leaving;
  }

  /** Adopts a quorate node's expected votes if this node is not quorate. @returns whether it did */
  #adopt({ flags, expectedVotes }: NodeInfo): boolean {
    const { state } = this.#parts;
    if (state.counted || (flags & NODE_FLAG.quorate) === 0) return false;
    state.us.expectedVotes = expectedVotes;
    return true;
  }

  #checkLastManStanding({ votes }: VoterRecord): void {
    const { state, synchronization } = this.#parts;
    if (!state.options.lastManStanding || votes <= 1) return;
    state.host.log("warning", LAST_MAN_STANDING_OFF);
    state.options.lastManStanding = false;
    synchronization.closeWindow();
  }

  /** Handles the votes of the sender's quorum device. They count only if the sender has sent its own state. */
  #deviceInfo(sender: number, votes: number): void {
    const { state, decision } = this.#parts;
    const node = state.find(sender);
    if (node === null || sender === DEVICE_NODE_ID) {
      const text = `Ignoring quorum device votes from node ${sender}, which has not sent its nodeinfo`;
      state.host.logRarely("warning", `device ${sender}`, text);
      return;
    }
    const { device } = state;
    const before = device.votes;
    const believed = !state.counted && node.has(NODE_FLAG.quorate);
    device.votes = believed ? votes : Math.max(before, votes);
    if (device.votes !== before) decision.recalculate();
  }

  #reconfigure(sender: number, parameter: number, nodeId: number, value: number): void {
    const { state, decision, notifications } = this.#parts;
    if (parameter === RECONFIGURE.expectedVotes) {
      state.setExpectedOfMembers(value);
      notifications.notifyExpectedVotes();
      state.setExpectedVotesBarrier(value);
      if (state.options.trackExpectedVotes)
        state.us.expectedVotes = Math.max(state.us.expectedVotes, state.trackedExpectedVotes);
      decision.recalculate({ allowDecrease: true });
    } else if (parameter === RECONFIGURE.nodeVotes) {
      const node = state.find(nodeId);
      if (node === null) {
        this.#ignored(sender, `votes for unknown node ${nodeId}`);
        return;
      }
      node.votes = value;
      decision.recalculate({ allowDecrease: true });
    } else if (parameter === RECONFIGURE.cancelWaitForAll) {
      state.setWaitForAllStatus(false);
      state.host.log("info", `wait_for_all was cancelled on node ${nodeId}.`);
      decision.recalculate();
    } else this.#ignored(sender, `reconfiguration of unknown parameter ${parameter}`);
  }

  #deviceRegistration(sender: number, operation: number, name: string): void {
    const { state, device } = this.#parts;
    if (operation === DEVICE_OPERATION.register) {
      if (sender === state.us.id) device.registrationDelivered(name);
      else if (state.deviceName === "") state.deviceName = name;
    } else if (operation === DEVICE_OPERATION.unregister) {
      const used = state.nodes.members().some((node) => node.has(NODE_FLAG.deviceRegistered));
      if (!used) state.deviceName = "";
    } else this.#ignored(sender, `unknown quorum device operation ${operation}`);
  }

  /** As in C, the information belongs to the sender, whichever node the message names. */
  #extraInformation(sender: number, information: Uint8Array): void {
    const { state, notifications } = this.#parts;
    const node = state.nodes.find(sender);
    if (node === null) {
      this.#ignored(sender, "extra information that precedes the node's nodeinfo");
      return;
    }
    notifications.notifyExtraInformation(sender, information);
    // This node's own message may be older than what its device has set since.
    if (node === state.us) this.#parts.sender.ownExtraInformationDelivered(information);
    else node.extraInformation = information;
  }

  /** Logs an ignored message. C ignores it silently. */
  #ignored(sender: number, what: string): void {
    const text = `Ignoring message from node ${sender}: ${what}`;
    this.#parts.state.host.logRarely("warning", `message ${sender}`, text);
  }
}

const LAST_MAN_STANDING_OFF = "last_man_standing is now off, because it needs every node to have one vote.";
