import { describe, expect, it } from "vitest";
import { type Datagram, decodeDatagram, encodeDatagram } from "../src/protocol/datagrams.ts";
import { type BankOptions, BankRing, turns, unite, watch } from "./bank-ring.ts";
import { resumeDisk } from "./direct-calls.ts";

/** How long a node waits for the answers to its question before it uses the ring. */
const DATAGRAM_WAIT_MS = 20;

/** Returns a ring with one line, whose nodes send datagrams from now on. */
async function ringWithDatagrams(options?: BankOptions): Promise<BankRing> {
  const ring = BankRing.of(options);
  await ring.teller(1).note("old");
  ring.sendsDatagrams = true;
  return ring;
}

/** Removes the datagrams of a type that are under way, and returns them. */
function take(ring: BankRing, type: Datagram["type"]): BankRing["datagrams"] {
  const taken = ring.datagrams.filter(({ bytes }) => decodeDatagram(bytes)!.type === type);
  for (const datagram of taken) ring.datagrams.splice(ring.datagrams.indexOf(datagram), 1);
  return taken;
}

async function deliver(ring: BankRing, datagrams: BankRing["datagrams"]): Promise<void> {
  for (const { from, to, bytes } of datagrams) ring.node(to).engines[0]!.datagram!(from, bytes);
  ring.settle();
  await turns();
}

/** Delivers the questions that are under way, and their answers. Returns the number of those questions. */
async function exchange(ring: BankRing): Promise<number> {
  const questions = take(ring, "question");
  await deliver(ring, questions);
  await deliver(ring, take(ring, "answer"));
  return questions.length;
}

async function ask(ring: BankRing, nodeId: number) {
  const query = watch(ring.teller(nodeId).all());
  await turns();
  return query;
}

/** Nodes 1 and 2 continue without node 3, which notices nothing, as if it were paused. */
async function leaveBehind(ring: BankRing): Promise<void> {
  ring.sendsDatagrams = false;
  ring.node(3).confirmsSafe = false;
  ring.form(1, 2);
  await ring.teller(1).note("new");
  ring.sendsDatagrams = true;
  expect(ring.status(3, "state")).toBe("serving");
}

describe("a node that was left behind", () => {
  it("does not answer from its old state", async () => {
    const ring = await ringWithDatagrams();
    await leaveBehind(ring);
    const query = await ask(ring, 3);
    expect(await exchange(ring)).toBe(2);
    ring.pass(DATAGRAM_WAIT_MS);
    await turns();
    expect([query, ring.messages(3, "confirm").length]).toEqual([{}, 1]);
    ring.sendsDatagrams = false;
    ring.form(1, 2, 3);
    await turns();
    expect(query.outcome).toEqual(["old", "new"]);
  });

  it("does not answer from its old state when it finds itself alone", async () => {
    const ring = await ringWithDatagrams();
    await leaveBehind(ring);
    const query = await ask(ring, 3);
    ring.form(3);
    await turns();
    expect(query).toEqual({});
  });

  it("gives a local answer without asking", async () => {
    const ring = await ringWithDatagrams();
    await leaveBehind(ring);
    expect(await ring.teller(3).all(undefined, { local: true })).toEqual(["old"]);
    expect([take(ring, "question"), ring.messages(3, "confirm")]).toEqual([[], []]);
  });
});

describe("a confirmation", () => {
  it("needs a majority, and no message on the ring", async () => {
    const ring = await ringWithDatagrams();
    const query = await ask(ring, 1);
    await deliver(ring, take(ring, "question"));
    expect(query).toEqual({});
    await deliver(ring, take(ring, "answer").slice(0, 1));
    ring.pass(DATAGRAM_WAIT_MS);
    expect([query.outcome, ring.messages(1, "confirm")]).toEqual([["old"], []]);
  });

  it("is shared by all queries that begin while another is under way, which is too early for them", async () => {
    const ring = await ringWithDatagrams();
    const first = await ask(ring, 1);
    const others = Array.from({ length: 20 }, () => watch(ring.teller(1).balance()));
    await turns();
    expect(await exchange(ring)).toBe(2);
    expect([first.outcome, others]).toEqual([["old"], others.map(() => ({}))]);
    expect(await exchange(ring)).toBe(2);
    expect(others).toEqual(others.map(() => ({ outcome: 100 })));
    expect(await exchange(ring)).toBe(0);
  });

  it("uses the ring if the datagrams are lost, and waits until all members have that message", async () => {
    const ring = await ringWithDatagrams();
    const query = await ask(ring, 1);
    ring.node(1).confirmsSafe = false;
    ring.pass(DATAGRAM_WAIT_MS - 1);
    expect(ring.messages(1, "confirm")).toEqual([]);
    ring.pass(1);
    await turns();
    expect([query, ring.messages(1, "confirm").length]).toEqual([{}, 1]);
    ring.node(1).confirmsSafe = true;
    await deliver(ring, []);
    expect(query.outcome).toEqual(["old"]);
  });

  it("uses the ring at once if the node cannot send datagrams", async () => {
    const ring = BankRing.of();
    expect(await ring.teller(2).balance()).toBe(100);
    expect(ring.messages(1, "confirm")).toMatchObject([{ sender: 2 }]);
  });

  it("is not given by another node's message with the same number", async () => {
    const ring = await ringWithDatagrams();
    const queries = [await ask(ring, 1), await ask(ring, 2)];
    ring.node(2).pass(DATAGRAM_WAIT_MS);
    await deliver(ring, []);
    expect(queries).toEqual([{}, { outcome: ["old"] }]);
  });

  it.each<[string, (answer: Datagram) => Partial<Datagram> & { from?: number }]>([
    ["to an earlier question", ({ number }) => ({ number: number - 1 })],
    ["from another round", ({ round }) => ({ round: round + 1 })],
    ["from another ring", ({ ring }) => ({ ring: ring - 4 })],
    ["to an earlier run of this node", ({ incarnation }) => ({ incarnation: incarnation + 1 })],
    ["from a node that is not a member", () => ({ from: 4 })],
    ["from this node itself", () => ({ from: 1 })],
  ])("does not count an answer %s", async (_title, change) => {
    const ring = await ringWithDatagrams();
    await ask(ring, 1);
    await exchange(ring);
    const query = await ask(ring, 1);
    await deliver(ring, take(ring, "question"));
    const [answer] = take(ring, "answer");
    const real = decodeDatagram(answer!.bytes)!;
    const { from = 2, ...changed } = change(real);
    await deliver(ring, [{ from, to: 1, bytes: encodeDatagram({ ...real, ...changed }) }]);
    expect(query).toEqual({});
    await deliver(ring, [answer!]);
    expect(query.outcome).toEqual(["old"]);
  });

  it("counts each member once", async () => {
    const ring = new BankRing(BankRing.of().service, [1, 2, 3, 4, 5]);
    ring.form(...ring.nodeIds);
    ring.sendsDatagrams = true;
    const query = await ask(ring, 1);
    await deliver(ring, take(ring, "question"));
    const [first, second] = take(ring, "answer");
    await deliver(ring, [first!, first!]);
    expect(query).toEqual({});
    await deliver(ring, [second!]);
    expect(query.outcome).toEqual([]);
  });

  it("is not made without requireQuorum", async () => {
    const ring = await ringWithDatagrams({ merge: unite });
    expect(await ring.teller(1).all()).toEqual(["old"]);
    expect([ring.datagrams, ring.messages(1, "confirm")]).toEqual([[], []]);
  });
});

describe.each([
  ["a linearizable query", {}],
  ["a local query", { local: true }],
])("%s", (_title, options) => {
  it("sees its caller's earlier commands, and not the later ones", async () => {
    const ring = BankRing.of();
    const teller = ring.teller(2);
    ring.flows = false;
    const answers = Promise.all([teller.note("a"), teller.all(undefined, options), teller.note("b")]);
    await turns();
    ring.settle();
    expect(await answers).toEqual([1, ["a"], 2]);
  });

  it("does not show a command before a majority has it on disk", async () => {
    const ring = BankRing.of();
    for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
    const command = watch(ring.teller(2).note("a"));
    await turns();
    const query = watch(ring.teller(1).all(undefined, options));
    await turns();
    expect([ring.linesOf(1), command, query]).toEqual([["a"], {}, {}]);
    resumeDisk(ring, 3);
    await turns();
    expect(query.outcome).toEqual(["a"]);
  });
});

it("a query whose round ends before its confirmation does not see its caller's later command", async () => {
  const ring = await ringWithDatagrams();
  const teller = ring.teller(1);
  const answers = Promise.all([teller.all(), teller.all(), teller.note("later")]);
  await turns();
  ring.sendsDatagrams = false;
  ring.form(1, 2);
  expect(await answers).toEqual([["old"], ["old"], 2]);
});
