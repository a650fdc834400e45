import type { Probation } from "@corosync/support";
import type { Join } from "../../wire/join.ts";
import { isPathFault, type PathFault, type PeerStatus, type Report } from "../../wire/merge-detect.ts";
import { LONG_AGO } from "../times.ts";
import type { Situation } from "./situation.ts";

/**
 * Which implementation a peer runs: `c` for C Corosync, `ours` for this implementation, or `unknown` if no join from
 * the peer has shown it yet.
 */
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
 * This node's own finding about the network path to a peer. Every state except `reachable` is called a *verdict*. A
 * verdict keeps the peer out of the ring, and reverts to `reachable` at `untilMs` unless it is renewed.
 *
 * | from        | to          | when                                                                       |
 * |-------------|-------------|----------------------------------------------------------------------------|
 * | `reachable` | `unheard`   | no ring could be formed with the peer, and the peer was not heard          |
 * | `reachable` | `oneWay`    | no ring could be formed, and the peer was heard but did not answer         |
 * | `reachable` | `oneWay`    | the peer is heard during its probation, but answers nothing                |
 * | any         | `unlisted`  | the peer is a candidate, but is not in the node list                       |
 * | `unlisted`  | `unheard`   | the peer is added to the node list                                         |
 * | `unheard`   | `oneWay`    | the peer is heard                                                          |
 * | `unheard`   | `reachable` | a join of the peer arrives, and does not report this node as unheard       |
 * | `oneWay`    | `unheard`   | the peer is no longer heard                                                |
 * | `oneWay`    | `reachable` | the peer answers: its hello or join shows that it receives this node       |
 */
export type PeerState =
  { readonly name: "reachable" } | { readonly name: PathFault; readonly untilMs: number };

export const REACHABLE: PeerState = { name: "reachable" };

/** What is known about a peer's part in the attempt to form the next ring. It is reset when a ring is installed. */
export class Attempt {
  /** The peer's latest join message since the last ring was installed, or null if there is none. */
  join: Join | null = null;
  /** Whether the peer is known to be forming a ring without this node. */
  excludesThisNode = false;
  /**
   * True if the peer is a member of this node's ring, but has since been in a later ring that lacked some of the
   * members. This happens after a restart, for example.
   */
  hasLeftRing = false;
  /**
   * True if this node's joins report the peer as unheard, to explain why the peer is on the failed list. The peer stays
   * on that list until the next ring, so the flag stays set even if the peer is heard again.
   */
  isReportedUnheard = false;
}

/** Everything that `Reachability` knows about another node and the network path to it. */
export class Peer {
  state = REACHABLE;
  /** When the peer's last join or packet from another ring arrived, and the peer's ring sequence at that time. */
  heardMs = LONG_AGO;
  ringSequence = 0;
  /**
   * When the peer last showed that it receives this node's packets. `LONG_AGO` if the peer has never shown that, or has
   * since indicated that it does not receive them.
   */
  answeredMs = LONG_AGO;
  /** When an attempt to merge with the peer last failed. */
  failedToMergeMs = LONG_AGO;
  /** What the peer has last reported about its paths to other nodes. The report expires at `reportUntilMs`. */
  report: Report = new Map();
  reportUntilMs = LONG_AGO;
  attempt = new Attempt();
  /**
   * The test that the path to the peer must pass before the peer may rejoin, or null if no test is needed. The
   * probation is created when a ring is installed without the peer while the peer is missing far more probes than other
   * nodes. It is removed when the peer becomes a member again.
   */
  probation: Probation | null = null;

  /**
   * @param kind which implementation the peer runs, as its joins show. Even a member can be `unknown`, because a ring
   * can form without any of that member's joins arriving here.
   */
  constructor(public kind: PeerKind = "unknown") {}

  /**
   * Records that the path to the peer has the fault `name`, replacing any earlier verdict. The verdict expires after
   * `lifetimeMs` unless it is renewed.
   */
  judge(name: PathFault, { nowMs, lifetimeMs }: Situation): void {
    this.state = { name, untilMs: nowMs + lifetimeMs };
  }

  /**
   * Restarts the lifetime of the verdict that the path to the peer is broken. Does nothing if the peer is reachable.
   */
  renew(now: Situation): void {
    if (this.state.name !== "reachable") this.judge(this.state.name, now);
  }

  /**
   * Stores what the peer reports about its paths, replacing its earlier report. The report expires after `lifetimeMs`.
   */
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

/** A read-only view of what this node knows about a peer. */
export type Observation = Readonly<Omit<Peer, "judge" | "renew" | "believe" | "attempt">> & {
  readonly attempt: Readonly<Attempt>;
};
