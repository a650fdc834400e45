import type { Probation } from "@corosync/support";
import type { Join } from "../../wire/join.ts";
import { isPathFault, type PathFault, type PeerStatus, type Report } from "../../wire/merge-detect.ts";
import { LONG_AGO } from "../times.ts";
import type { Situation } from "./situation.ts";

/** Which implementation a peer runs: C Corosync, or this one. */
export type PeerKind = "unknown" | "c" | "ours";

/** Whether this status in a report means that the reporter would not form a ring with the peer. */
export function keepsOut(status: PeerStatus | undefined): boolean {
  return status === "refused" || isPathFault(status);
}

/** Whether this status in a report means that the reporter receives the peer's packets. */
export function showsHearing(status: PeerStatus | undefined): boolean {
  return status !== undefined && status !== "unheard" && status !== "unlisted";
}

/**
 * This node's own finding about the path to a peer. Every state except `reachable` is a verdict: it keeps the peer out,
 * and returns to `reachable` at `untilMs` unless it is renewed.
 *
 * | from        | to          | when                                                             |
 * |-------------|-------------|------------------------------------------------------------------|
 * | `reachable` | `unheard`   | a ring could not be formed with it, and it was not heard         |
 * | `reachable` | `oneWay`    | the same, but it was heard and did not answer                    |
 * | `reachable` | `oneWay`    | it is heard during its probation, but answers nothing            |
 * | any         | `unlisted`  | it is a candidate, but not in the node list                      |
 * | `unlisted`  | `unheard`   | it is added to the node list                                     |
 * | `unheard`   | `oneWay`    | it is heard                                                      |
 * | `unheard`   | `reachable` | one of its joins is heard, which does not name this node unheard |
 * | `oneWay`    | `unheard`   | it is no longer heard                                            |
 * | `oneWay`    | `reachable` | it answers: its hello or join shows that it hears this node      |
 */
export type PeerState =
  | { readonly name: "reachable" }
  | { readonly name: PathFault; readonly untilMs: number };

export const REACHABLE: PeerState = { name: "reachable" };

/** What is known about a peer's part in the attempt to form the next ring. It is reset when a ring is installed. */
export class Attempt {
  /** The peer's latest join. */
  join: Join | null = null;
  /** Whether the peer is known to be forming a ring without this node. */
  excludesThisNode = false;
  /** Whether the peer is a member, but has since been in a later ring without some members, as after a restart. */
  hasLeftRing = false;
  /**
   * Whether this node's joins report the peer as unheard, to explain why it is on the failed list. The peer stays on
   * that list until the next ring, so the explanation stays too, even if the verdict ends.
   */
  isReportedUnheard = false;
}

/** What `Reachability` knows about another node. */
export class Peer {
  state = REACHABLE;
  /** When the peer's last join or packet from another ring arrived, and the peer's ring sequence at that time. */
  heardMs = LONG_AGO;
  ringSequence = 0;
  /** When the peer last showed that it hears this node, or `LONG_AGO` if it has since indicated that it does not. */
  answeredMs = LONG_AGO;
  /** When an attempt to merge with the peer last failed. */
  failedToMergeMs = LONG_AGO;
  /** The peer's latest report, and when that report expires. */
  report: Report = new Map();
  reportUntilMs = LONG_AGO;
  attempt = new Attempt();
  /**
   * The peer's probation, or null. It is created when a ring is installed without the peer while the peer is a suspect,
   * and is removed when the peer becomes a member again.
   */
  probation: Probation | null = null;

  /**
   * @param kind which implementation the peer runs, as its joins show. Even a member can be `unknown`, because a ring
   * can form without any of that member's joins arriving here.
   */
  constructor(public kind: PeerKind = "unknown") {}

  /** Makes a verdict, or replaces it. */
  judge(name: PathFault, { nowMs, lifetimeMs }: Situation): void {
    this.state = { name, untilMs: nowMs + lifetimeMs };
  }

  /** Renews the verdict, if there is one. */
  renew(now: Situation): void {
    if (this.state.name !== "reachable") this.judge(this.state.name, now);
  }

  /** Replaces the report. */
  believe(report: Report, { nowMs, lifetimeMs }: Situation): void {
    this.report = report;
    this.reportUntilMs = nowMs + lifetimeMs;
  }

  /** Whether the peer has reported that it keeps the given node out, for whatever reason. */
  refuses(nodeId: number): boolean {
    return keepsOut(this.report.get(nodeId));
  }

  isHeard({ nowMs, lifetimeMs }: Situation): boolean {
    return this.heardMs > nowMs - lifetimeMs;
  }
}

/** A view of a peer that cannot change it. */
export type Observation = Readonly<Omit<Peer, "judge" | "renew" | "believe" | "attempt">> & {
  readonly attempt: Readonly<Attempt>;
};
