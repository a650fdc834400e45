import type { ClusterSettings } from "../node/configuration-text.ts";
import { type QuorumSettings, votesOf } from "../node/quorum-settings.ts";
import { Violation } from "./violation.ts";

/** The parts of a node that the checker inspects when quiescent. */
export interface VotingNode {
  readonly nodeId: number;
  readonly executive: { readonly quorum: { readonly quorate: boolean; readonly view: readonly number[] } };
}

/** The state of quorum as a node reports it. */
interface Report {
  readonly view: string;
  readonly quorate: boolean;
  /** Whether the node was quorate when it entered this view. */
  readonly cameQuorate: boolean;
}

/**
 * Checks the guarantees of votequorum (spec services-quorum-cmap-cfg 3 and 8). It uses only the configuration and the
 * reports of the nodes, not the engine's internal state.
 *
 * - V1: when quiescent the view is the ring, and the members of a ring agree whether they are quorate.
 * - V2: when quiescent at most one partition is quorate.
 * - V3: where only votes decide, a ring is quorate if and only if it has a majority of the expected votes. The whole
 *   cluster is quorate.
 * - V4: with wait_for_all, a waiting node becomes quorate only when it sees all nodes or meets a quorate one. Seeing
 *   fewer nodes never ends the wait.
 * - V5: when the whole cluster splits in half, only the side with the tie breaker stays quorate. With two_node both
 *   nodes do.
 *
 * The checks are weaker where Corosync's own rules guarantee less (see `Guarantees`).
 */
export class VoteChecker {
  readonly #settings: QuorumSettings;
  readonly #nodeIds: readonly number[];
  readonly #guarantees: Guarantees;
  readonly #expectedVotes: number;
  /** The latest report of each node in its present incarnation. */
  readonly #reports = new Map<number, Report>();
  /** Whether all nodes were in one ring at the last check, and none has restarted since. */
  #whole = false;
  #isExact = true;
  readonly #mostVotes = new Map<number, number>();
  #leastExpected = Number.POSITIVE_INFINITY;

  constructor(settings: QuorumSettings, nodeIds: readonly number[]) {
    this.#settings = settings;
    this.#nodeIds = nodeIds;
    this.#guarantees = guaranteesOf(settings, nodeIds);
    const isTracked = settings.switches.has("expected_votes_tracking");
    // The tracked value replaces the key, and there is none at the first start (3.3).
    this.#expectedVotes = (!isTracked && settings.expectedVotes) || votesOf(settings, nodeIds);
  }

  /**
   * Records a new configuration file. Nodes may now run with different files, so the decisions of partitions are no
   * longer checked exactly. A quorate ring must still have a majority when the highest votes and the lowest expected
   * votes of all files are used.
   */
  fileWritten({ quorum, nodeIds }: Pick<ClusterSettings, "quorum" | "nodeIds">): void {
    this.#isExact = false;
    const expected = quorum.switches.has("two_node") ? 1 : quorum.expectedVotes || votesOf(quorum, nodeIds);
    this.#leastExpected = Math.min(this.#leastExpected, expected);
    for (const id of nodeIds)
      this.#mostVotes.set(id, Math.max(this.#mostVotes.get(id) ?? 0, votesOf(quorum, [id])));
  }

  /** Resets the state of a node that starts a new incarnation. */
  begin(nodeId: number): void {
    this.#reports.set(nodeId, { view: "", quorate: false, cameQuorate: false });
    this.#whole = false;
  }

  /** Checks a node's report of whether it is quorate in a view. */
  reported(nodeId: number, view: readonly number[], quorate: boolean): void {
    const before = this.#reports.get(nodeId);
    const ring = view.join();
    if (!this.#isExact && quorate) {
      const most = view.reduce((sum, id) => sum + (this.#mostVotes.get(id) ?? 0), 0);
      if (most * 2 <= this.#leastExpected)
        throw new Violation(
          "V3",
          `node ${nodeId} is quorate with ${view}, which no configuration file allows`,
        );
    }
    if (this.#isExact && quorate && before?.quorate !== true && this.#guarantees.waitsForAll) {
      const metAll = votesOf(this.#settings, view) >= this.#expectedVotes;
      if (!metAll && !view.some((id) => this.#cameQuorate(id, ring)))
        throw new Violation("V4", `node ${nodeId} does not wait for all: quorate with ${view}`);
    }
    this.#reports.set(nodeId, { view: ring, quorate, cameQuorate: this.#cameQuorate(nodeId, ring) });
  }

  /** Whether the node was quorate when it entered this view, even if it has reported in the view since. */
  #cameQuorate(nodeId: number, view: string): boolean {
    const report = this.#reports.get(nodeId);
    return report !== undefined && (report.view === view ? report.cameQuorate : report.quorate);
  }

  /** Checks the quiescent cluster, when each component is one ring and there are no other rings. */
  settled(nodes: readonly VotingNode[], components: readonly (readonly number[])[]): void {
    if (!this.#isExact) return;
    const quorate = components.map((ids) => this.#checkRing(nodes, ids));
    if (quorate.filter(Boolean).length > 1 && !this.#guarantees.allowsSplitBrain(this.#whole))
      throw new Violation("V2", `more than one partition is quorate: ${describe(components, quorate)}`);
    if (this.#whole && components.length > 1) this.#checkHalves(components, quorate);
    this.#whole = components.length === 1 && components[0]!.length === this.#nodeIds.length;
  }

  /** Whether any member of the ring is quorate. */
  #checkRing(nodes: readonly VotingNode[], ids: readonly number[]): boolean {
    const members = nodes.filter(({ nodeId }) => ids.includes(nodeId));
    for (const { nodeId, executive } of members) {
      const { view } = executive.quorum;
      if (view.join() !== ids.join())
        throw new Violation("V1", `the view of node ${nodeId} is ${view} in a ring of ${ids}`);
    }
    const reports = members.map(({ executive }) => executive.quorum.quorate);
    if (this.#guarantees.agree && reports.includes(true) && reports.includes(false))
      throw new Violation("V1", `members of the ring ${ids} disagree: ${reports}`);
    this.#checkVotes(ids, reports);
    return reports.includes(true);
  }

  #checkVotes(ids: readonly number[], reports: readonly boolean[]): void {
    const votes = votesOf(this.#settings, ids);
    const majority = votes * 2 > this.#expectedVotes;
    const text = `the ring ${ids} has ${votes} of ${this.#expectedVotes} votes`;
    if (this.#guarantees.majorityRules && reports.some((quorate) => quorate !== majority))
      throw new Violation("V3", `${text} and reports quorate = ${reports}`);
    if (!majority && this.#guarantees.needsMajority && reports.includes(true))
      throw new Violation("V3", `${text} and is quorate`);
    const complete = votes >= this.#expectedVotes || !this.#guarantees.waits;
    const isWhole = ids.length === this.#nodeIds.length;
    if (isWhole && this.#guarantees.wholeIsQuorate && complete && reports.includes(false))
      throw new Violation("V3", `${text}, which are all, and reports quorate = ${reports}`);
  }

  #checkHalves(components: readonly (readonly number[])[], quorate: readonly boolean[]): void {
    const { switches } = this.#settings;
    const text = describe(components, quorate);
    // If more votes are expected than exist, both nodes have been waiting for all from the start.
    const hadAll = votesOf(this.#settings, this.#nodeIds) >= this.#expectedVotes;
    if (switches.has("two_node") && hadAll && quorate.includes(false))
      throw new Violation("V5", `two_node is set, but not both nodes stay quorate: ${text}`);
    const winner = this.#guarantees.tieWinner;
    if (winner === null) return;
    components.forEach((ids, i) => {
      if (ids.length * 2 !== this.#nodeIds.length) return;
      if (quorate[i] !== ids.includes(winner))
        throw new Violation("V5", `the tie is broken for node ${winner}, but: ${text}`);
    });
  }
}

/** The guarantees that Corosync's rules give for a configuration. */
interface Guarantees {
  /** All members of a ring come to one decision. */
  readonly agree: boolean;
  /** Nothing but the majority decides. */
  readonly majorityRules: boolean;
  /** Less than a majority never suffices. */
  readonly needsMajority: boolean;
  /** Nodes wait for all the others after they start. */
  readonly waits: boolean;
  /** The wait lasts until the configured expected votes are present. */
  readonly waitsForAll: boolean;
  /** All nodes together are quorate, if they have the votes. */
  readonly wholeIsQuorate: boolean;
  /** The node whose half stays quorate in an even split, or null if that cannot be predicted. */
  readonly tieWinner: number | null;
  /** Whether several partitions may be quorate at once, given whether they were one whole cluster before. */
  allowsSplitBrain(wereWhole: boolean): boolean;
}

/**
 * Returns the guarantees for a configuration. Every exception must be stated in votequorum's README.
 * - A node counts a new member only once its message arrives, so a ring in which one member replaces another may
 *   briefly seem to lose quorum. With wait_for_all, message order then decides whether the node waits again.
 * - last_man_standing and allow_downscale lower the expected votes only on quorate nodes, and a tie breaker depends on
 *   each node's history (3.5, 3.9). Nodes that come from different rings may therefore disagree.
 * - A tie breaker list uses only the previous ring, which may have been short-lived; the manual asks for wait_for_all.
 *
 * last_man_standing uses the number of members as the expected votes, and all nodes may be back when its
 * window ends (3.8). If that number exceeds the total of all votes, wait_for_all waits for ever.
 */
function guaranteesOf(settings: QuorumSettings, nodeIds: readonly number[]): Guarantees {
  const { switches, tieBreakerNode, votes, expectedVotes } = settings;
  const shrinks = switches.has("last_man_standing") || switches.has("allow_downscale");
  const ties = switches.has("auto_tie_breaker");
  const twoNode = switches.has("two_node");
  const waits = switches.has("wait_for_all") || twoNode;
  const list = tieBreakerNode !== null && tieBreakerNode !== "lowest" && tieBreakerNode !== "highest";
  const even = nodeIds.length % 2 === 0;
  const plainTie = ties && !shrinks && !list && votes.size === 0 && expectedVotes === 0 && even;
  return {
    agree: !shrinks && !ties && !waits,
    // Tracking keeps the highest expected votes, which do not change here.
    majorityRules: [...switches].every((name) => name === "expected_votes_tracking"),
    needsMajority: !shrinks && !ties && !twoNode,
    waits,
    waitsForAll: waits && !shrinks,
    wholeIsQuorate:
      !(waits && switches.has("last_man_standing")) || nodeIds.length <= votesOf(settings, nodeIds),
    tieWinner: !plainTie ? null : tieBreakerNode === "highest" ? Math.max(...nodeIds) : Math.min(...nodeIds),
    allowsSplitBrain: (wereWhole) => twoNode || (wereWhole ? list && !waits : ties || shrinks),
  };
}

function describe(components: readonly (readonly number[])[], quorate: readonly boolean[]): string {
  return components.map((ids, i) => `${ids.join("+")} ${quorate[i] === true ? "is" : "is not"}`).join(", ");
}
