import type { ByteSpan } from "@corosync/codec";
import { multicastAll, type OutgoingMessage, type SyncCallbacks, type SyncStart } from "@corosync/engine";
import { REASON, RING_FN } from "../protocol/message-ids.ts";
import {
  decodeDownlist,
  encodeDownlist,
  encodeJoinlist,
  joinlistCapacity,
} from "../protocol/ring-messages.ts";
import { decodeOrWarn } from "./decode-or-warn.ts";
import type { Process } from "./group.ts";
import { Joinlists } from "./joinlists.ts";
import type { GroupMembership } from "./membership.ts";

/**
 * Exchanges the members of all groups between the nodes in a synchronization, and applies the result (spec
 * services-cpg-sam 4.6).
 */
export class Synchronization implements SyncCallbacks {
  /** The nodes of the ring that is being synchronized. */
  #members: readonly number[] = [];
  /** The nodes of the last synchronized ring that are not in the transitional configuration. */
  #leftNodes: readonly number[] = [];
  readonly #joinlists = new Joinlists();
  /** The number of completed synchronizations, for comparison with `Process.listedIn`. */
  #syncNumber = 0;
  /** Messages of this node's state that are not multicast yet; null before they are made. */
  #unsent: OutgoingMessage[] | null = null;

  constructor(readonly membership: GroupMembership) {}

  get joinlistLength(): number {
    return this.#joinlists.length;
  }

  init(start: SyncStart): void {
    this.#members = start.members;
    this.membership.ringId = start.ringId;
    const old = this.membership.viewMembers;
    this.#leftNodes = old.filter((nodeId) => !start.transitional.includes(nodeId));
    this.#unsent = null;
    // An aborted synchronization may have left entries (spec services-cpg-sam 11, D5).
    this.#joinlists.clear();
  }

  process(): boolean {
    this.#unsent ??= this.#stateMessages();
    return multicastAll(this.membership.host, this.#unsent);
  }

  /** Builds the downlist and, if there are local processes, the joinlist, which may take several messages. */
  #stateMessages(): OutgoingMessage[] {
    const { host, viewMembers, processes } = this.membership;
    const downlist = encodeDownlist({ oldMembers: viewMembers.length, left: this.#leftNodes });
    const messages: OutgoingMessage[] = [{ fn: RING_FN.downlist, message: () => downlist }];
    const own = processes.ofNode(host.nodeId).map(({ pid, group }) => ({ pid, name: group.name }));
    const capacity = joinlistCapacity(host.maxMessageBytes);
    for (let from = 0; from < own.length; from += capacity) {
      const message = () => encodeJoinlist(own.slice(from, from + capacity));
      messages.push({ fn: RING_FN.joinlist, message });
    }
    return messages;
  }

  activate(): void {
    const { membership } = this;
    const left = this.#leftNodes;
    this.#syncNumber++;
    membership.viewMembers = this.#members;
    membership.removeTogether(
      membership.processes.all.filter((process) => left.includes(process.nodeId)),
      REASON.nodeDown,
    );
    this.#takeJoinlists();
    const own = membership.host.nodeId;
    // A process that its node no longer lists has ended without this node hearing of it.
    const unlisted = membership.processes.all.filter(
      (process) => process.nodeId !== own && process.listedIn !== this.#syncNumber,
    );
    // Each of them gets an event of its own, as in C.
    for (const process of unlisted) membership.removeTogether([process], REASON.procDown);
    this.#joinlists.clear();
    membership.sendConfigurationToAll();
  }

  /** Adds the unknown processes of the joinlists, latest delivery first, and marks all that they name. */
  #takeJoinlists(): void {
    const { host, groups, processes } = this.membership;
    const joined: Process[] = [];
    this.#joinlists.forEachLatestFirst(host.nodeId, (nodeId, pid, message, nameAt) => {
      const group = groups.obtainAt(message, nameAt);
      let process = processes.find(nodeId, pid, group);
      if (process === null) {
        process = processes.add(nodeId, pid, group);
        joined.push(process);
      }
      process.listedIn = this.#syncNumber;
    });
    this.membership.announceTogether(joined, REASON.nodeUp);
  }

  abort(): void {
    this.#joinlists.clear();
    this.#unsent = null;
  }

  joinlistDelivered(nodeId: number, message: ByteSpan): void {
    const { host } = this.membership;
    decodeOrWarn(host, "state", nodeId, () => {
      const isStored = this.#joinlists.add(nodeId, message);
      if (!isStored)
        host.logRarely(
          "warning",
          "joinlist",
          `Node ${nodeId} sent too many joinlist entries (group members) during the synchronization`,
        );
    });
  }

  /** Only logs the downlist, because every node works out for itself which nodes have left. */
  downlistDelivered(nodeId: number, message: ByteSpan): void {
    const { host } = this.membership;
    const downlist = decodeOrWarn(host, "state", nodeId, () => decodeDownlist(message));
    if (downlist === null) return;
    const { oldMembers, left } = downlist;
    host.log("debug", `downlist of node ${nodeId}: left_list:${left.length} old_members:${oldMembers}`);
  }

  /** Keeps a joinlist from restoring a process that left after the list was sent. */
  dropFromJoinlist(nodeId: number, pid: number, name: Uint8Array): void {
    if (this.membership.behaviour.leaveDropsJoinlistEntry) this.#joinlists.drop(nodeId, pid, name);
  }
}
