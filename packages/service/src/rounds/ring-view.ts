import type { ServiceOutline } from "../definition/definition.ts";
import type { Member } from "../protocol/caller.ts";
import type { Message, RoundTag } from "../protocol/messages.ts";

/** A placeholder ring sequence number, lower than that of any real ring. */
export const BEFORE_FIRST_RING = 0;

/**
 * What this node knows about the service in the current ring. The node keeps this view up to date even while it takes
 * no part in the rounds.
 */
export class RingView {
  /**
   * The ring's stage. It is `forming` until the synchronization ends, then `running`, and `ended` from the next
   * transitional configuration on.
   */
  stage: "forming" | "running" | "ended" = "forming";
  /** The ring members that run the same service, by node id, whether or not they can currently take part in rounds. */
  readonly peers = new Map<number, Member>();
  /** The peers that currently take part in the service's rounds, by node id. */
  readonly members = new Map<number, Member>();
  /** The ids of the ring members from which no message of this service arrived during the synchronization. */
  readonly withoutService: Set<number>;
  /** The ids of the ring members whose messages of this service have another format. */
  readonly withOtherFormat = new Set<number>();
  /** The ids of the members that have reported a full backlog. No node sends commands while this set is not empty. */
  readonly congested = new Set<number>();
  /**
   * Messages that explain why other nodes that use this service id cannot take part, for example because they run a
   * different service.
   */
  readonly conflicts = new Set<string>();
  /**
   * The message that explains why nodes were excluded for a version conflict. Null if none were, or if a later round
   * has decided to serve.
   */
  exclusionReason: string | null = null;
  /** True if an administrator has forced the service to continue with the current members. */
  isForced = false;
  /** The number of the peers' messages that this ring has delivered since the synchronization. */
  position = 0;
  /** The number of the last round in which this node took part. */
  round = 0;
  tag: RoundTag;

  constructor(
    readonly sequence: number,
    readonly nodeIds: readonly number[],
  ) {
    this.withoutService = new Set(nodeIds);
    this.tag = { ring: low32Bits(sequence), round: 0 };
  }

  /** False until the node's first ring has formed. */
  get hasFormed(): boolean {
    return this.sequence !== BEFORE_FIRST_RING;
  }

  /**
   * Notes that a node has a service with this id. Returns false if that was already known, or if it is too late because
   * the synchronization has ended.
   */
  noteHasService(nodeId: number): boolean {
    return this.stage === "forming" && this.withoutService.delete(nodeId);
  }

  noteIntroduction(
    nodeId: number,
    introduction: Extract<Message, { type: "hello" }>,
    { name, requireQuorum }: Pick<ServiceOutline, "name" | "requireQuorum">,
  ): void {
    if (introduction.name !== name)
      this.#noteConflict(
        nodeId,
        `Node ${nodeId} runs the service ${introduction.name} with the same id as the service ${name}. Give one of the two services another id.`,
      );
    else if (introduction.requireQuorum !== requireQuorum)
      this.#noteConflict(
        nodeId,
        `Node ${nodeId} keeps a separate state, because its requireQuorum differs from this node's.`,
      );
    else if (this.noteHasService(nodeId)) {
      const peer = { nodeId, incarnation: introduction.incarnation };
      this.peers.set(nodeId, peer);
      if (!introduction.hasStopped) this.members.set(nodeId, peer);
    }
  }

  noteWithdrawal(nodeId: number): void {
    this.members.delete(nodeId);
    this.congested.delete(nodeId);
    // Cancel a forced start. The departing member may take a copy with it, and the administrator has not accepted the
    // loss of that copy.
    this.isForced = false;
  }

  noteOtherFormat(nodeId: number, reason: string): void {
    if (this.stage === "forming") this.withOtherFormat.add(nodeId);
    this.#noteConflict(nodeId, `${reason} That node counts as absent.`);
  }

  /**
   * Notes that another node has a service with this id but cannot take part, for the given `reason`. That node counts
   * as absent.
   */
  #noteConflict(nodeId: number, reason: string): void {
    const isFirstSign = this.noteHasService(nodeId);
    if (isFirstSign) this.conflicts.add(reason);
  }

  /**
   * Sets the number of a new round. The number is derived from the current position in the ring's total order, so a
   * node that has missed earlier rounds computes the same number as the other members.
   */
  beginRound(): void {
    this.round = this.position + 1;
    this.tag = { ...this.tag, round: low32Bits(this.round) };
  }
}

export function low32Bits(value: number): number {
  return value >>> 0;
}
