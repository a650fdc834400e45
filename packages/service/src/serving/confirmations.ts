/**
 * Makes the queries of a service with `requireQuorum` linearizable.
 *
 * The problem: a member has received every command that its round has acknowledged (commit.ts). But the other nodes may
 * have begun a later round without this node, for example while this node was paused. A lease would not help, because
 * the clock of a paused machine may stop.
 *
 * The approach is that of Raft's ReadIndex. After a query has arrived, the node asks the members whether they are still
 * in this round. If a majority says so, no later round had acknowledged a command when the query arrived, because such
 * a round needs a majority too. The query runs meanwhile, and only its answer waits.
 *
 * The question and the answers are datagrams, which do not wait for the token. If they are lost, the node multicasts a
 * `confirm` message instead, and waits until all members have received that message.
 *
 * Example: node 3 resumes after a pause, and finds a query. Nodes 1 and 2 are in a later round, and do not answer. Node
 * 3 notices that its ring has ended, and defers the query until it has the new state.
 */

import type { ServiceHost } from "@corosync/engine";
import { invariantViolated } from "@corosync/support";
import type { LocalReplica } from "../journal/local-replica.ts";
import { encodeDatagram } from "../protocol/datagrams.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import type { Commit } from "./commit.ts";

/** How long the node waits for the datagrams before it uses the ring. */
const DATAGRAM_WAIT_MS = 20;

/** The number of a `confirm` message that only marks a point in the total order. Questions have numbers from 1 on. */
const MARKER = 0;

interface Question {
  readonly number: number;
  /** The members that have answered, including this node. */
  readonly nodeIds: number[];
  readonly waiting: readonly (() => void)[];
  cancelTimer?: () => void;
}

export interface ConfirmationParts {
  readonly host: Pick<ServiceHost, "setTimer" | "whenSafe" | "sendDatagram">;
  readonly replica: Pick<LocalReplica, "withhold">;
}

export class Confirmations {
  #open: Question | null = null;
  #lastNumber = 0;
  /** The functions that wait for this node's markers, in order. */
  readonly #afterMarkers: (() => void)[] = [];
  /** The queries that have arrived after the open question was sent. They share the next question. */
  #next: (() => void)[] = [];

  constructor(
    private readonly round: RoundContext,
    private readonly parts: ConfirmationParts,
    private readonly commit: Pick<Commit, "isEnough">,
  ) {}

  /** Calls `confirmed` once this round is known to have been the latest one at the time of this call, if it was. */
  confirm(confirmed: () => void): void {
    this.#next.push(confirmed);
    if (this.#open === null) this.#ask();
  }

  /** Calls `work` when this node has received every command that any member had acknowledged before this call. */
  afterEarlierCommands(work: () => void): void {
    this.#afterMarkers.push(work);
    this.round.send({ type: "confirm", number: MARKER });
  }

  /** Called when a member has answered a question in a datagram. */
  answered(nodeId: number, number: number): void {
    const open = this.#open;
    if (open?.number !== number || open.nodeIds.includes(nodeId)) return;
    open.nodeIds.push(nodeId);
    if (this.commit.isEnough(open.nodeIds)) this.#settle(open);
  }

  /** Called when the ring has delivered this node's own `confirm` message. */
  delivered(number: number): void {
    if (number === MARKER) this.#afterMarkers.shift()?.();
    else
      this.parts.host.whenSafe(
        (isSafe) => isSafe && this.#open?.number === number && this.#settle(this.#open),
      );
  }

  /**
   * A later round that continues from this node's copy confirms the waiting queries, because no other round can have
   * acknowledged a command in between. A query that ran again instead would see its caller's later commands.
   */
  end(): void {
    for (const confirmed of [...(this.#open?.waiting ?? []), ...this.#next])
      this.parts.replica.withhold(confirmed);
    this.#open?.cancelTimer?.();
    this.#open = null;
    this.#next = [];
  }

  #ask(): void {
    const { members, self, tag, send } = this.round;
    const { host } = this.parts;
    if (this.#open !== null)
      invariantViolated(`a question is asked while question ${this.#open.number} is open`);
    const number = ++this.#lastNumber;
    const open: Question = { number, nodeIds: [self.nodeId], waiting: this.#next };
    this.#open = open;
    this.#next = [];
    if (this.commit.isEnough(open.nodeIds)) {
      this.#settle(open);
      return;
    }
    const datagram = encodeDatagram({ type: "question", ...tag, incarnation: self.incarnation, number });
    let isSent = true;
    for (const nodeId of members.keys())
      if (nodeId !== self.nodeId) isSent &&= host.sendDatagram(nodeId, datagram);
    if (isSent) open.cancelTimer = host.setTimer(DATAGRAM_WAIT_MS, () => send({ type: "confirm", number }));
    else send({ type: "confirm", number });
  }

  #settle(open: Question): void {
    if (open !== this.#open) invariantViolated(`question ${open.number} is confirmed, but is not open`);
    open.cancelTimer?.();
    this.#open = null;
    if (this.#next.length > 0) this.#ask();
    for (const confirmed of open.waiting) confirmed();
  }
}
