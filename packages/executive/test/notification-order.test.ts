import { readFileSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { createCpgEngine } from "@corosync/cpg";
import { protocol as cpg } from "@corosync/cpg/internal";
import { encodeRequest, responseHeader } from "@corosync/engine";
import { TestClient } from "@corosync/engine/testing";
import { Icmap } from "@corosync/icmap";
import { createQuorumEngine } from "@corosync/quorum";
import { protocol as quorum } from "@corosync/quorum/internal";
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

/** An event that a client gets. The ring id is omitted, because it differs between runs. */
interface Notification {
  readonly connection: (typeof CONNECTIONS)[number] | "cpg";
  readonly kind: "members" | "quorum" | "expectedVotes" | "configuration" | "membership" | "message";
  readonly fields?: Readonly<Record<string, unknown>>;
}

type DecodeEvent = (event: Uint8Array) => Notification;

/** Converts an entry of the recording. Returns null if it is not a callback. */
function recordedNotification(event: RecordedCallback): Notification | null {
  const { cb, members, joined, left, quorate, view, nodes, node_states = [] } = event;
  switch (cb) {
    case "quorum.v0":
      return { connection: "quorum.v0", kind: "quorum", fields: { quorate, view } };
    case "quorum.v1.quorum":
      return { connection: "quorum.v1", kind: "quorum", fields: { quorate, view } };
    case "quorum.v1.nodelist":
      return { connection: "quorum.v1", kind: "members", fields: { members, joined, left } };
    case "votequorum.nodelist":
      return { connection: "votequorum", kind: "members", fields: { nodeIds: nodes } };
    case "votequorum.expectedvotes":
      return {
        connection: "votequorum",
        kind: "expectedVotes",
        fields: { expectedVotes: event.expected_votes },
      };
    case "votequorum.quorum": {
      const states = node_states.map(([nodeId, state]) => ({ nodeId, state }));
      return { connection: "votequorum", kind: "quorum", fields: { quorate, states } };
    }
    default:
      return null;
  }
}

const JOIN = { name: new TextEncoder().encode("g"), pid: 7, flags: cpg.DELIVER_INITIAL_TOTEM_CONF };

const stepOf = ({ connection, kind }: Notification) => `${connection} ${kind}`;

function quorumNotification(event: Uint8Array): Notification {
  const { id } = responseHeader.decode(event);
  if (id === quorum.EVENT_ID.nodeList) {
    const { members, joined, left } = quorum.decodeNodeList(event);
    return { connection: "quorum.v1", kind: "members", fields: { members, joined, left } };
  }
  const isOld = id === quorum.EVENT_ID.notification;
  const { quorate, view } = isOld ? quorum.decodeModelZero(event) : quorum.decodeModelOne(event);
  const connection = isOld ? "quorum.v0" : "quorum.v1";
  return { connection, kind: "quorum", fields: { quorate: Number(quorate), view } };
}

function votesNotification(event: Uint8Array): Notification {
  const { id } = responseHeader.decode(event);
  const connection = "votequorum";
  if (id === votes.EVENT_ID.nodeList) {
    const { nodeIds } = votes.decodeNodeListEvent(event);
    return { connection, kind: "members", fields: { nodeIds } };
  }
  if (id === votes.EVENT_ID.expectedVotes) {
    const { expectedVotes } = votes.decodeExpectedVotesEvent(event);
    return { connection, kind: "expectedVotes", fields: { expectedVotes } };
  }
  const { quorate, nodes } = votes.decodeQuorumEvent(event);
  return { connection, kind: "quorum", fields: { quorate: Number(quorate), states: nodes } };
}

function cpgNotification(event: Uint8Array): Notification {
  const { id } = responseHeader.decode(event);
  if (id === cpg.EVENT_ID.totemConfchg) return { connection: "cpg", kind: "configuration" };
  return { connection: "cpg", kind: id === cpg.EVENT_ID.confchg ? "membership" : "message" };
}

/** Nodes of one vote each, and clients of node 1. */
class QuorumCluster extends BusCluster {
  #log: (() => Notification)[] = [];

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

  client(service: string, decode: DecodeEvent): TestClient {
    const client = new TestClient(this.handler(1, service));
    client.onEvent = (event) => this.#log.push(() => decode(event.copy()));
    return client;
  }

  /** Returns the events written to all clients since the last call, in order. */
  take(): Notification[] {
    return this.#log.splice(0).map((decode) => decode());
  }
}

const trackQuorum = (client: TestClient, model: number) => {
  const { modelGetTypeRequest, REQUEST_ID, trackStartRequest } = quorum;
  client.responseTo(encodeRequest(REQUEST_ID.modelGetType, modelGetTypeRequest, { model }));
  client.responseTo(
    encodeRequest(REQUEST_ID.trackStart, trackStartRequest, { trackFlags: quorum.TRACK.changes }),
  );
};
const trackVotes = (client: TestClient) => {
  const fields = { context: new Uint8Array(8), flags: votes.TRACK.changes };
  client.responseTo(encodeRequest(votes.REQUEST_ID.trackStart, votes.trackStartRequest, fields));
};

/** Adds trackers on node 1 for both quorum models and votequorum. Asking twice gives two notifications, as in C. */
function trackAll(cluster: QuorumCluster): TestClient {
  const old = cluster.client("quorum", quorumNotification);
  const voter = cluster.client("votequorum", votesNotification);
  trackQuorum(cluster.client("quorum", quorumNotification), quorum.MODEL.v1);
  for (let time = 0; time < 2; time++) {
    trackQuorum(old, quorum.MODEL.v0);
    trackVotes(voter);
  }
  return voter;
}

/** Replays the membership changes of the first recorded run, and yields after each. */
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

/** Replays of the recorded runs, in order. The last run is left out, because its quorum device needs timers. */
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
      voter.responseTo(
        encodeRequest(votes.REQUEST_ID.setExpected, votes.setExpectedRequest, { expectedVotes }),
      );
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
      const cluster = await play();
      const written = cluster.take();
      const callbacks = events.map(recordedNotification);
      for (const connection of CONNECTIONS) {
        const recorded = callbacks.filter((one) => one?.connection === connection);
        const ours = written.filter((one) => one.connection === connection);
        expect(recorded.length).toBeGreaterThan(3);
        expect(ours).toEqual(recorded);
      }
    },
  );

  it("are written in one order, whichever client began to track first", async () => {
    for (const isQuorumFirst of [true, false]) {
      const cluster = new QuorumCluster();
      await cluster.start(1);
      const clients = [
        () => trackQuorum(cluster.client("quorum", quorumNotification), quorum.MODEL.v1),
        () => trackVotes(cluster.client("votequorum", votesNotification)),
      ];
      const member = cluster.client("cpg", cpgNotification);
      member.responseTo(encodeRequest(cpg.REQUEST_ID.join, cpg.joinRequest, JOIN));
      if (!isQuorumFirst) clients.reverse();
      for (const track of clients) track();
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
    const connected = async (service: string, decode: DecodeEvent) => {
      const client = await cluster.transport(1, service).connect();
      client.onEvent = (event) => {
        const notification = decode(event.copy());
        seen.push(stepOf(notification));
      };
      return client;
    };
    const members = await connected("votequorum", votesNotification);
    const fields = { context: new Uint8Array(8), flags: votes.TRACK.changesOnly };
    await members.request(encodeRequest(votes.REQUEST_ID.trackStart, votes.trackStartRequest, fields));
    const decisions = await connected("quorum", quorumNotification);
    const { modelGetTypeRequest, REQUEST_ID, trackStartRequest } = quorum;
    await decisions.request(
      encodeRequest(REQUEST_ID.modelGetType, modelGetTypeRequest, { model: quorum.MODEL.v1 }),
    );
    await decisions.request(
      encodeRequest(REQUEST_ID.trackStart, trackStartRequest, { trackFlags: quorum.TRACK.changesOnly }),
    );
    const group = await connected("cpg", cpgNotification);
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
