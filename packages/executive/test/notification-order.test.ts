import { readFileSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ByteSpan } from "@corosync/codec";
import { createCpgEngine } from "@corosync/cpg";
import { protocol as cpg } from "@corosync/cpg/internal";
import { Icmap } from "@corosync/icmap";
import type { ConnectionHandler, ServerConnection } from "@corosync/ipc";
import { createQuorumEngine } from "@corosync/quorum";
import { protocol as quorum } from "@corosync/quorum/internal";
import { encodeRequest, responseHeader } from "@corosync/service";
import { createVotequorumEngine } from "@corosync/votequorum";
import { protocol as votes } from "@corosync/votequorum/internal";
import { describe, expect, it, onTestFinished } from "vitest";
import { BusCluster } from "./bus-cluster.ts";

interface RecordedCallback {
  readonly cb?: string;
  readonly members?: readonly number[];
  readonly joined?: readonly number[];
  readonly left?: readonly number[];
  readonly quorate?: number;
  readonly view?: readonly number[];
  readonly nodes?: readonly number[];
  readonly node_states?: readonly (readonly [nodeId: number, state: number])[];
  readonly expected_votes?: number;
}

const file = new URL("vectors/callbacks.json", import.meta.url);
const runs: readonly { readonly run: string; readonly events: readonly RecordedCallback[] }[] = JSON.parse(
  readFileSync(file, "utf8"),
).runs;

/** The connections that a callback can come from; C defines the order only within one. */
const CONNECTIONS = ["quorum.v0", "quorum.v1", "votequorum"] as const;

/** Formats a callback in the test's notation. The ring id is omitted, because it differs between runs. */
function recordedText(event: RecordedCallback): string {
  const { cb, members, joined, left, quorate, view, nodes, node_states = [] } = event;
  if (cb === "quorum.v1.nodelist") return `members [${members}] +[${joined}] -[${left}]`;
  if (cb === "votequorum.nodelist") return `members [${nodes}]`;
  if (cb === "votequorum.expectedvotes") return `expected ${event.expected_votes}`;
  const states = node_states.map(([nodeId, state]) => `${nodeId}:${state}`);
  if (cb === "votequorum.quorum") return `quorum ${quorate} [${states}]`;
  return `quorum ${quorate} [${view}]`;
}

const JOIN = { name: new TextEncoder().encode("g"), pid: 7, flags: cpg.DELIVER_INITIAL_TOTEM_CONF };

/** The first two words of an event's text: its connection and its kind. */
const stepOf = (text: string) => text.split(" ", 2).join(" ");

let nextId = 1;

/** A client whose events go to a log that it shares with others, in the order in which they are written. */
class LoggingClient implements ServerConnection {
  readonly id = nextId++;
  readonly credentials = null;
  readonly open = true;

  constructor(
    readonly handler: ConnectionHandler,
    readonly describe: (event: Uint8Array) => string,
    readonly log: (() => string)[],
  ) {
    handler.connectionOpened(this);
  }

  respond(length: number): ByteSpan {
    return new ByteSpan(new Uint8Array(length));
  }

  event(length: number): ByteSpan {
    const span = new ByteSpan(new Uint8Array(length));
    this.log.push(() => this.describe(span.copy()));
    return span;
  }

  close(): void {
    this.handler.connectionClosed(this);
  }

  ask(bytes: Uint8Array): void {
    if (this.handler.request(this, new ByteSpan(bytes)) !== "done") throw new Error("put off");
  }
}

function quorumText(event: Uint8Array): string {
  const { id } = responseHeader.decode(event);
  if (id === quorum.EVENT_ID.nodeList) {
    const { members, joined, left } = quorum.decodeNodeList(event);
    return `quorum.v1 members [${members}] +[${joined}] -[${left}]`;
  }
  const isOld = id === quorum.EVENT_ID.notification;
  const { quorate, view } = isOld ? quorum.decodeModelZero(event) : quorum.decodeModelOne(event);
  const connection = isOld ? "quorum.v0" : "quorum.v1";
  return `${connection} quorum ${Number(quorate)} [${view}]`;
}

function votesText(event: Uint8Array): string {
  const { id } = responseHeader.decode(event);
  if (id === votes.EVENT_ID.nodeList)
    return `votequorum members [${votes.decodeNodeListEvent(event).nodeIds}]`;
  if (id === votes.EVENT_ID.expectedVotes)
    return `votequorum expected ${votes.decodeExpectedVotesEvent(event).expectedVotes}`;
  const { quorate, nodes } = votes.decodeQuorumEvent(event);
  const states = nodes.map(({ nodeId, state }) => `${nodeId}:${state}`);
  return `votequorum quorum ${Number(quorate)} [${states}]`;
}

function cpgText(event: Uint8Array): string {
  const { id } = responseHeader.decode(event);
  if (id === cpg.EVENT_ID.totemConfchg) return `cpg configuration ${cpg.decodeTotemConfchg(event).members}`;
  return id === cpg.EVENT_ID.confchg ? "cpg membership" : "cpg message";
}

/** Nodes of one vote each, and clients of node 1. */
class QuorumCluster extends BusCluster {
  #log: (() => string)[] = [];

  constructor(
    readonly nodeIds: readonly number[] = [1, 2, 3],
    readonly allowDownscale = false,
  ) {
    super();
    onTestFinished(() => {
      for (const nodeId of nodeIds) this.kill(nodeId);
    });
  }

  async start(nodeId: number): Promise<void> {
    const map = new Icmap();
    map.setString("quorum.provider", "corosync_votequorum");
    for (const id of this.nodeIds) map.setNumber(`nodelist.node.${id - 1}.nodeid`, "u32", id);
    if (this.allowDownscale) map.setNumber("quorum.allow_downscale", "u8", 1);
    map.setNumber("nodelist.local_node_pos", "u32", nodeId - 1);
    const providers = { corosync_votequorum: () => createVotequorumEngine() };
    this.add(nodeId, { services: [createCpgEngine(), createQuorumEngine({ providers })], map });
    await this.serve(nodeId);
    this.form([nodeId]);
  }

  /** Shuts a node down cleanly, so that it announces its leave. */
  async leave(nodeId: number): Promise<void> {
    const closed = this.executive(nodeId).close();
    this.bus.settle();
    await closed;
    this.kill(nodeId);
  }

  client(service: string, describe: (event: Uint8Array) => string): LoggingClient {
    return new LoggingClient(this.handler(1, service), describe, this.#log);
  }

  /** Returns the events written to all clients since the last call, in order. */
  take(): string[] {
    return this.#log.splice(0).map((text) => text());
  }
}

const trackQuorum = (client: LoggingClient, model: number) => {
  const { modelGetTypeRequest, REQUEST_ID, trackStartRequest } = quorum;
  client.ask(encodeRequest(REQUEST_ID.modelGetType, modelGetTypeRequest, { model }));
  client.ask(encodeRequest(REQUEST_ID.trackStart, trackStartRequest, { trackFlags: quorum.TRACK.changes }));
};
const trackVotes = (client: LoggingClient) => {
  const fields = { context: new Uint8Array(8), flags: votes.TRACK.changes };
  client.ask(encodeRequest(votes.REQUEST_ID.trackStart, votes.trackStartRequest, fields));
};

/** Adds trackers on node 1 for both quorum models and votequorum. Asking twice gives two notifications, as in C. */
function trackAll(cluster: QuorumCluster): LoggingClient {
  const old = cluster.client("quorum", quorumText);
  const voter = cluster.client("votequorum", votesText);
  trackQuorum(cluster.client("quorum", quorumText), quorum.MODEL.v1);
  for (let time = 0; time < 2; time++) {
    trackQuorum(old, quorum.MODEL.v0);
    trackVotes(voter);
  }
  return voter;
}

/** The changes of the first recorded run, after which every client was notified. */
async function* firstRun(cluster: QuorumCluster): AsyncGenerator<void> {
  await cluster.start(2);
  yield cluster.form([1, 2]);
  await cluster.start(3);
  yield cluster.form([1, 2, 3]);
  yield cluster.form([1], [2, 3]);
  yield cluster.form([1, 2, 3]);
  cluster.kill(3);
  yield cluster.form([1, 2]);
  cluster.kill(2);
  yield cluster.form([1]);
  await cluster.start(2);
  yield cluster.form([1, 2]);
  await cluster.start(3);
  yield cluster.form([1, 2, 3]);
}

/** Replays of the recorded runs, in order. The last run, with a quorum device, involves timers. */
const RUNS: readonly (() => Promise<QuorumCluster>)[] = [
  async () => {
    const cluster = new QuorumCluster();
    await cluster.start(1);
    trackAll(cluster);
    for await (const _ of firstRun(cluster));
    return cluster;
  },
  async () => {
    const cluster = new QuorumCluster();
    for (const nodeId of cluster.nodeIds) await cluster.start(nodeId);
    cluster.form([1, 2, 3]);
    const voter = trackAll(cluster);
    cluster.kill(3);
    cluster.form([1, 2]);
    await cluster.start(3);
    cluster.form([1, 2, 3]);
    for (const expectedVotes of [5, 3]) {
      voter.ask(encodeRequest(votes.REQUEST_ID.setExpected, votes.setExpectedRequest, { expectedVotes }));
      cluster.bus.settle();
    }
    cluster.form([1], [2, 3]);
    return cluster;
  },
  async () => {
    const cluster = new QuorumCluster([1, 2, 3, 4], true);
    for (const nodeId of cluster.nodeIds) await cluster.start(nodeId);
    cluster.form([1, 2, 3, 4]);
    cluster.kill(4);
    cluster.form([1, 2, 3]);
    trackAll(cluster);
    await cluster.leave(3);
    cluster.form([1, 2]);
    return cluster;
  },
];

describe("notifications of one change (spec services-quorum-cmap-cfg 2.5)", () => {
  it.each(RUNS.map((play, index) => ({ ...runs[index]!, play })))(
    "are on each connection those that a client of C got: $run",
    async ({ play, events }) => {
      const written = (await play()).take();
      for (const connection of CONNECTIONS) {
        const recorded = events.filter(({ cb }) => cb?.startsWith(connection)).map(recordedText);
        const ours = written
          .filter((line) => line.startsWith(`${connection} `))
          .map((line) => line.slice(connection.length + 1));
        expect(recorded.length).toBeGreaterThan(3);
        expect(ours).toEqual(recorded);
      }
    },
  );

  it("are written in one order, whichever client began to track first", async () => {
    for (const first of [true, false]) {
      const cluster = new QuorumCluster();
      await cluster.start(1);
      const clients = [
        () => trackQuorum(cluster.client("quorum", quorumText), quorum.MODEL.v1),
        () => trackVotes(cluster.client("votequorum", votesText)),
      ];
      const member = cluster.client("cpg", cpgText);
      member.ask(encodeRequest(cpg.REQUEST_ID.join, cpg.joinRequest, JOIN));
      for (const track of first ? clients : clients.reverse()) track();
      cluster.bus.settle();
      cluster.take();
      for await (const _ of firstRun(cluster)) {
        const steps = cluster.take().map(stepOf);
        expect(steps).toEqual([
          "cpg configuration",
          "quorum.v1 members",
          "votequorum members",
          "quorum.v1 quorum",
          "votequorum quorum",
        ]);
      }
    }
  });

  it("reach the clients step by step, while the services still synchronize", async () => {
    const cluster = new QuorumCluster();
    for (const nodeId of cluster.nodeIds) await cluster.start(nodeId);
    cluster.form([1, 2, 3]);
    const seen: string[] = [];
    const connected = async (service: string, describe: (event: Uint8Array) => string) => {
      const client = await cluster.transport(1, service).connect();
      client.onEvent = (event) => seen.push(stepOf(describe(event.copy())));
      return client;
    };
    const members = await connected("votequorum", votesText);
    const fields = { context: new Uint8Array(8), flags: votes.TRACK.changesOnly };
    await members.request(encodeRequest(votes.REQUEST_ID.trackStart, votes.trackStartRequest, fields));
    const decisions = await connected("quorum", quorumText);
    const { modelGetTypeRequest, REQUEST_ID, trackStartRequest } = quorum;
    await decisions.request(
      encodeRequest(REQUEST_ID.modelGetType, modelGetTypeRequest, { model: quorum.MODEL.v1 }),
    );
    await decisions.request(
      encodeRequest(REQUEST_ID.trackStart, trackStartRequest, { trackFlags: quorum.TRACK.changesOnly }),
    );
    const group = await connected("cpg", cpgText);
    await group.request(encodeRequest(cpg.REQUEST_ID.join, cpg.joinRequest, JOIN));
    cluster.bus.settle();
    await turnsOfTheLoop();
    seen.length = 0;
    cluster.kill(3);
    cluster.bus.install([1, 2]);
    const atStep: number[] = [];
    while (cluster.executive(1).synchronizing) {
      cluster.bus.rotate();
      await turnsOfTheLoop();
      atStep.push(seen.length);
    }
    expect(seen).toEqual([
      "cpg configuration",
      "quorum.v1 members",
      "votequorum members",
      "quorum.v1 quorum",
      "votequorum quorum",
    ]);
    expect(atStep).toEqual(expect.arrayContaining([1, 3, 5]));
  });
});

/** Waits enough turns for all written data to be read. */
async function turnsOfTheLoop(): Promise<void> {
  for (let turn = 0; turn < 20; turn++) await nextTurn();
}
