/**
 * Replaces the state of a running service with a backup.
 *
 * The problem: all members must switch to the backup at the same point, and a crash at any moment must leave either the
 * old state or the backup. A round already guarantees this for the copy that it chooses.
 *
 * The approach: the node that holds the backup begins a round, and announces the backup in place of its own copy. It
 * describes the backup as the newest copy with one more entry, so every rule of plan.ts prefers the backup. The node
 * then sends the backup as it would send its journal, and receives it as the other members do. No file changes before
 * that. The description carries a loss report, so each node keeps its former journal and tells its subscribers.
 *
 * Example: nodes 1, 2 and 3 have applied 70 entries of epoch E when the round ends. Node 2 announces the backup as 71
 * entries of E. The round chooses that copy, and all three nodes receive it from node 2.
 *
 * The description is right only while no member has a state that this node does not know. So the backup is announced
 * only in the round that directly follows, and only if that round has the same members.
 */

import type { Voters } from "@corosync/engine/internal";
import type { LocalReplica } from "../journal/local-replica.ts";
import { formatTime } from "../node-library.ts";
import { offsetOf } from "../plan/agreed-time.ts";
import { noteCommand } from "../plan/history.ts";
import type { Decision, Part } from "../plan/plan.ts";
import type { RoundFacts } from "../plan/round-facts.ts";
import { type AdminReply, type Respond, type RestoreRequest, resultOf } from "../protocol/admin-requests.ts";
import type { Announcement, Copy, Piece } from "../protocol/messages.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import type { Round } from "../rounds/round.ts";
import type { RoundOverride } from "../rounds/rounds.ts";
import type { Serving } from "../serving/serving.ts";
import { type TrialParts, tryLoading } from "./trial-load.ts";

export const HAS_DATA: AdminReply = {
  kind: "hasData",
  text: "The service has data, which the backup would replace.",
};
const INTERRUPTED: AdminReply = {
  kind: "notYet",
  text: "The service's members changed before the backup was sent.",
};
const UNKNOWN: AdminReply = {
  kind: "outcomeUnknown",
  text: "The service was interrupted while the nodes were loading the backup.",
};

/** A round has chosen the backup. A state descends from the backup if it has the loss report with the id `lossId`. */
interface Chosen {
  readonly name: "chosen";
  readonly round: RoundContext;
  readonly lossId: string | undefined;
}

export interface RestoreRules {
  /** Returns the ids of the absent nodes without which a serving round must not restore a backup. */
  nodesMissingForRestore(facts: RoundFacts, voters: Voters): number[];
  /** Returns true if the state that a round is serving is the backup. */
  isRestored(serving: Serving, chosen: Chosen): boolean;
}

export interface RestoreParts extends TrialParts {
  readonly rules: RestoreRules;
  readonly replica: Pick<LocalReplica, "copy" | "nowMs" | "keptFile">;
}

type Stage =
  /** A separate state machine is loading the backup as a trial, while the service keeps serving. */
  | { readonly name: "trying" }
  | { readonly name: "requested" }
  | { readonly name: "announcing"; readonly round: RoundContext }
  | { readonly name: "announced"; readonly round: RoundContext }
  | Chosen
  | { readonly name: "ended" };

export class Restoration implements RoundOverride {
  #stage: Stage = { name: "trying" };
  #stopTrial: (() => void) | null = null;

  /**
   * @param round the round in which the administrator has asked
   * @param forced if that round is waiting, the copy with which it would serve if it were forced
   */
  constructor(
    private readonly round: RoundContext,
    private readonly parts: RestoreParts,
    private readonly forced: Copy | null,
    private readonly request: RestoreRequest,
    private readonly pieces: Piece[],
    private readonly respond: Respond,
  ) {
    this.#try();
  }

  get hasEnded(): boolean {
    return this.#stage.name === "ended";
  }

  /** Returns true if `round` must not wait, because it starts from the backup. */
  isForcing({ context }: Round): boolean {
    return this.forced !== null && "round" in this.#stage && context === this.#stage.round;
  }

  /** Called when a round has begun, is waiting or is exchanging, and with null when the ring has ended. */
  roundChanged(round: Round | null): void {
    const { name } = this.#stage;
    const isNextRound = round?.state.name === "announcing" && hasSameMembers(round.context, this.round);
    if (name === "requested" && isNextRound) this.#stage = { name: "announcing", round: round.context };
    // A round that follows at once may still continue from a backup that has been chosen.
    else if (name !== "chosen" || round?.state.name === "waiting") this.interrupt();
  }

  /** Ends the restore, because no round that this node can observe will continue it. */
  interrupt(): void {
    this.#end(this.#stage.name === "chosen" ? UNKNOWN : INTERRUPTED);
  }

  /** Returns the fields that replace those of this node's announcement in `round`. */
  announcement({ context: round }: Round): Pick<Announcement, "copy" | "nowMs" | "isFromDisk"> | null {
    const { replica } = this.parts;
    if (this.#stage.name !== "announcing" || this.#stage.round !== round) return null;
    const newest = this.forced ?? replica.copy;
    if (newest === null || (newest.history.length > 0 && !this.request.replacesData)) {
      this.#end(newest === null ? INTERRUPTED : HAS_DATA);
      return null;
    }
    this.#stage = { name: "announced", round };
    const copy = describeBackup(newest, this.request, round.self.nodeId);
    // The backup's timers count the time since the backup, but the agreed time does not decrease.
    const nowMs = Math.max(0, copy.timeMs - offsetOf(copy));
    const ownMs = replica.copy === null ? 0 : replica.nowMs + offsetOf(replica.copy);
    return {
      copy: { ...copy, timeMs: Math.max(ownMs, newest.timeMs, copy.timeMs) },
      nowMs,
      isFromDisk: true,
    };
  }

  /** Returns the decision as this node must carry it out: the node sends the backup, but does not hold it as a state. */
  decided(decision: Decision): Decision {
    if (this.#stage.name !== "announced") return decision;
    const { round } = this.#stage;
    const isBackup = ({ sender, copy }: Part) => sender === round.self.nodeId && copy !== null;
    if (decision.type !== "serve" || !decision.parts.some(isBackup)) {
      const reason =
        decision.type === "serve" ? "Another backup was restored at the same time." : decision.reason;
      this.#end({ kind: "refused", text: reason });
      return decision;
    }
    this.#stage = { name: "chosen", round, lossId: decision.copy.loss?.epoch.id };
    const adapt = (part: Part): Part =>
      isBackup(part) ? { ...part, holders: [], backup: this.pieces.splice(0) } : part;
    const [first, ...others] = decision.parts;
    return { ...decision, parts: [adapt(first), ...others.map(adapt)] };
  }

  /**
   * Called when the start of a round is committed. Without `requireQuorum`, a member that has not stored the backup could
   * bring its old state back by a merge. So the restore is complete only when all members have stored the backup.
   */
  established(serving: Serving): void {
    const { replica, rules } = this.parts;
    if (this.#stage.name !== "chosen") return;
    if (rules.isRestored(serving, this.#stage))
      serving.commit.whenStoredByAll(() => this.#end(resultOf({ keptFile: replica.keptFile })));
    else this.#end(UNKNOWN);
  }

  /** Called when the administrator's connection has closed. A backup that has been announced is still restored. */
  abandon(): void {
    if (this.#stage.name === "trying") this.#end(INTERRUPTED);
  }

  /** A backup that the service's code cannot load is refused before any member stops serving. */
  #try(): void {
    const { members, send } = this.round;
    const { replica } = this.parts;
    const { epoch, release } = this.forced ?? replica.copy!;
    const view = { epochId: epoch.id, members: [...members.values()], operations: release.operations };
    const trial = { view, version: release.version, startMs: replica.nowMs, seed: "" };
    this.#stopTrial = tryLoading(this.parts, this.pieces, trial, (failure) => {
      if (failure !== null) {
        this.#end({ kind: "refused", text: failure });
        return;
      }
      this.#stage = { name: "requested" };
      replica.keptFile = null;
      send({ type: "nextRound" });
    });
  }

  #end(reply: AdminReply): void {
    this.#stopTrial?.();
    this.#stage = { name: "ended" };
    this.pieces.length = 0;
    this.respond(reply);
  }
}

function hasSameMembers(a: RoundContext, b: RoundContext): boolean {
  return a.tag.ring === b.tag.ring && [...a.members.keys()].join() === [...b.members.keys()].join();
}

/** Describes a backup as the `newest` copy with one more command, which only the node `nodeId` has applied. */
function describeBackup(newest: Copy, backup: RestoreRequest, nodeId: number): Copy {
  const { epoch, release, members } = newest;
  const history = newest.history.map((entry) => ({ ...entry }));
  noteCommand(history, epoch.id, members);
  const text = `An administrator has restored a backup from ${formatTime(backup.timeMs)} on node ${nodeId}, which takes back any later commands.`;
  return {
    ...newest,
    applied: newest.applied + 1,
    divergedOn: nodeId,
    history,
    release: { ...release, version: backup.version },
    timeMs: backup.timeMs,
    offsetMs: backup.offsetMs,
    hasTimers: backup.hasTimers,
    isRestored: false,
    isOutdated: false,
    // This epoch is later than that of every copy, and not later than that of the next round.
    loss: {
      epoch: { ...epoch, round: epoch.round + 1, id: `${epoch.id}/restore/${nodeId}` },
      text,
      isRestore: true,
    },
  };
}
