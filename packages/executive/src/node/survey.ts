import type { EventLoop } from "@corosync/totem/internal";
import { type BlobFetch, blobBytesMax, type OutOfBandChannel } from "@corosync/virtual-synchrony/internal";

/** The size limit of a report, which is low enough for a report to be published as one value of the map. */
export const REPORT_BYTES_MAX = blobBytesMax("report");

/** An echo is a u32, which its reply repeats. The echoes of a survey count up from a random number. */
const ECHO_BYTES = 4;
const ECHO_COUNT = 150;
const ECHO_INTERVAL_MS = 12;
/** The wait for late replies after the last echo. */
const LATE_REPLIES_MS = 1000;
/** The longest wait for the last reports and the histories of the nodes that have answered. */
const LAST_REPORTS_MS = 1500;

/** What a survey uses of its node. */
export interface SurveyHost {
  readonly nodeId: number;
  readonly loop: EventLoop;
  readonly channel: OutOfBandChannel;
  /** The other configured nodes. */
  peers(): readonly number[];
  /** Makes the transport ping a node on all its links, so that the links' counters show their loss. */
  pingLinks(nodeId: number): void;
  /** Calls `done` with this node's report, of at most `REPORT_BYTES_MAX` bytes. */
  report(done: (report: Uint8Array) => void): void;
  /** Returns the latest part of this node's membership history. */
  history(bytesMax: number): Uint8Array;
}

/** What a survey has learnt about one node. */
export interface SurveyedNode {
  /** The reports from the start and from the end of the survey, or null where none arrived. */
  readonly first: Uint8Array | null;
  readonly last: Uint8Array | null;
  /** The membership history of another node, if it arrived. */
  readonly history?: Uint8Array;
  /** The number of echoes sent. A node gets none until it has answered, and C never does. */
  readonly echoes: number;
  readonly roundTripsMs: readonly number[];
}

type Round = "first" | "last";

interface Peer {
  /** The first and the last report and the history, as far as they have arrived. */
  readonly reports: Record<Round, Uint8Array | null> & { history?: Uint8Array };
  /** The requests for these, the oldest first. Only the last can be under way. */
  readonly fetches: BlobFetch[];
  /** The times of the unanswered echoes, by their number. */
  readonly sentMs: Map<number, number>;
  echoes: number;
  readonly roundTripsMs: number[];
}

interface RunningSurvey {
  readonly name: "running";
  readonly peers: ReadonlyMap<number, Peer>;
  readonly done: (nodes: ReadonlyMap<number, SurveyedNode>) => void;
}

type State = { readonly name: "idle" | "closed" } | RunningSurvey;

/**
 * Runs this node's surveys, and answers those of the others. A survey collects the reports of all configured nodes,
 * measures the path to each, and collects the reports again, so that counters can be compared. It uses the channel
 * beside the ring. Nodes send nothing unless a survey asks them.
 */
export class Surveyor {
  readonly #host: SurveyHost;
  #state: State = { name: "idle" };
  #cancelTimer: () => void = () => undefined;

  constructor(host: SurveyHost) {
    this.#host = host;
    const { channel } = host;
    channel.serve("report", (done) => {
      if (this.#state.name !== "closed") host.report(done);
    });
    channel.serve("history", (done) => done(host.history(blobBytesMax("history"))));
    channel.on("echo", (nodeId, echo) => {
      if (echo.length === ECHO_BYTES) channel.send(nodeId, "echoReply", echo);
    });
    channel.on("echoReply", (nodeId, echo) => this.#replied(nodeId, echo));
  }

  /** Starts a survey, unless one is running. After 3 to 5 s, `done` gets the results by node id, this node included. */
  start(done: (nodes: ReadonlyMap<number, SurveyedNode>) => void): void {
    if (this.#state.name !== "idle") return;
    const host = this.#host;
    const peers = new Map<number, Peer>();
    for (const nodeId of host.peers())
      peers.set(nodeId, {
        reports: { first: null, last: null },
        fetches: [],
        sentMs: new Map(),
        echoes: 0,
        roundTripsMs: [],
      });
    const survey: RunningSurvey = { name: "running", peers, done };
    this.#state = survey;
    const firstEcho = host.loop.random(2 ** 32 - ECHO_COUNT);
    this.#fetchReports(peers, "first");
    this.#ownReport((first) => {
      this.#echo(peers, firstEcho, ECHO_COUNT, () => this.#collectLastReports(survey, first));
    });
  }

  /** Abandons a running survey, and stops making reports. */
  close(): void {
    this.#end("closed");
  }

  #collectLastReports(survey: RunningSurvey, first: Uint8Array): void {
    this.#fetchReports(survey.peers, "last");
    this.#ownReport((last) => {
      const endMs = this.#host.loop.now() + LAST_REPORTS_MS;
      this.#awaitReports(survey.peers, endMs, () => this.#finish(survey, first, last));
    });
  }

  #finish({ peers, done }: RunningSurvey, first: Uint8Array, last: Uint8Array): void {
    this.#end("idle");
    const nodes = new Map<number, SurveyedNode>();
    nodes.set(this.#host.nodeId, { first, last, echoes: 0, roundTripsMs: [] });
    for (const [nodeId, { reports, echoes, roundTripsMs }] of peers)
      nodes.set(nodeId, { ...reports, echoes, roundTripsMs });
    done(nodes);
  }

  /** Unlike a timer or a fetch, a report cannot be cancelled, so it may arrive after `close`. */
  #ownReport(next: (report: Uint8Array) => void): void {
    this.#host.report((report) => {
      if (this.#state.name === "running") next(report);
    });
  }

  #fetchReports(peers: ReadonlyMap<number, Peer>, round: Round): void {
    for (const [nodeId, peer] of peers) {
      const { fetches, reports } = peer;
      fetches.at(-1)?.cancel();
      const fetch = this.#host.channel.fetch(nodeId, "report", (report) => {
        reports[round] = report;
        if (round === "last" && report !== null) this.#fetchHistory(nodeId, peer);
      });
      fetches.push(fetch);
    }
  }

  /** The history is fetched after the last report, so that a long history can neither disturb the measurement nor hold up the report. */
  #fetchHistory(nodeId: number, { fetches, reports }: Peer): void {
    const fetch = this.#host.channel.fetch(nodeId, "history", (history) => {
      if (history !== null) reports.history = history;
    });
    fetches.push(fetch);
  }

  /** Sends `remaining` echoes to each node, numbered from `number`, and calls `done` after the wait for late replies. */
  #echo(peers: ReadonlyMap<number, Peer>, number: number, remaining: number, done: () => void): void {
    const echo = new Uint8Array(ECHO_BYTES);
    new DataView(echo.buffer).setUint32(0, number, true);
    for (const [nodeId, peer] of peers) {
      this.#host.pingLinks(nodeId);
      if (!hasAnswered(peer)) continue;
      peer.echoes++;
      peer.sentMs.set(number, this.#host.loop.now());
      this.#host.channel.send(nodeId, "echo", echo);
    }
    if (remaining > 1)
      this.#after(ECHO_INTERVAL_MS, () => this.#echo(peers, number + 1, remaining - 1, done));
    else this.#after(LATE_REPLIES_MS, done);
  }

  #replied(nodeId: number, echo: Uint8Array): void {
    if (this.#state.name !== "running") return;
    const peer = this.#state.peers.get(nodeId);
    if (peer === undefined || echo.length !== ECHO_BYTES) return;
    const number = new DataView(echo.buffer, echo.byteOffset).getUint32(0, true);
    const sentMs = peer.sentMs.get(number);
    if (sentMs === undefined) return;
    peer.sentMs.delete(number);
    peer.roundTripsMs.push(this.#host.loop.now() - sentMs);
  }

  /** Polls until `endMs`, or until each node that has answered has sent its history, and so also its last report. */
  #awaitReports(peers: ReadonlyMap<number, Peer>, endMs: number, done: () => void): void {
    const isAwaited = (peer: Peer) => hasAnswered(peer) && peer.reports.history === undefined;
    const isAnyAwaited = [...peers.values()].some(isAwaited);
    if (this.#host.loop.now() >= endMs || !isAnyAwaited) done();
    else this.#after(ECHO_INTERVAL_MS, () => this.#awaitReports(peers, endMs, done));
  }

  #after(delayMs: number, task: () => void): void {
    this.#cancelTimer = this.#host.loop.setTimer(delayMs, task);
  }

  #end(next: "idle" | "closed"): void {
    this.#cancelTimer();
    if (this.#state.name === "running")
      for (const { fetches } of this.#state.peers.values()) fetches.at(-1)?.cancel();
    this.#state = { name: next };
  }
}

function hasAnswered({ fetches }: Peer): boolean {
  return fetches.some(({ hasBegun }) => hasBegun);
}
