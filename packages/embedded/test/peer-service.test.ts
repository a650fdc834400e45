import { ByteSpan } from "@corosync/codec";
import { CsError, requestHeader, responseHeader } from "@corosync/engine";
import { TestClient, TestNode } from "@corosync/engine/testing";
import type { MemberState } from "@corosync/replica/internal/link";
import { describe, expect, it, vi } from "vitest";
import { parsePeer } from "../src/peer-list.ts";
import { PEER_STATUS_ID, PEERS_REQUEST_ID, type PeersRequest, writeJson } from "../src/peer-messages.ts";
import { type PeerEnvironment, PeerService } from "../src/peer-service.ts";
import { PROBLEM_PREFIX, Problems } from "../src/problems.ts";

type Store = PeerEnvironment["store"];
type Term = MemberState["lastTerm"];

const ERRORS = ["CS_ERR_EXIST", "CS_ERR_TRY_AGAIN", "CS_ERR_INVALID_PARAM"] as const;

/** In place of a term, marks a member whose status has not arrived. */
const NO_STATUS = "no status";

/** Instances are letters, and "a" is the one under test. */
const namesOf = (letters: string) => [...letters].map((letter) => `${letter}:5405`);
const idsOf = (letters: string) => namesOf(letters).map((name) => parsePeer(name, "peers").nodeId);
const votesOf = (letters: string) => idsOf(letters).map((id, at) => [id, letters[at]!] as const);

interface TermOptions {
  readonly term?: number;
  readonly epoch?: number;
  /** The former voters, while they change. */
  readonly previous?: string;
}

function termOf(voters: string, { term = 1, epoch = 1, previous }: TermOptions = {}): Term {
  const lists = { current: votesOf(voters), previous: previous === undefined ? null : votesOf(previous) };
  return { id: 100 + term, term, epoch, voters: lists } as unknown as Term;
}

function instance(option = "abc", state: Partial<MemberState> = {}) {
  const node = new TestNode(idsOf("a")[0]!);
  const store = {
    state: { lastTerm: null, isOpen: false, readOnlyReason: null, members: [], records: [], ...state },
    stopped: new AbortController().signal,
    changed: () => undefined,
    setNodeList: vi.fn<Store["setNodeList"]>(),
    propose: vi.fn<Store["propose"]>(),
  };
  const discovery = { address: "192.0.2.1", hearsCluster: false, hasWaited: true, setOwn: vi.fn() };
  const requestRing = vi.fn();
  const readNodeList = vi.fn();
  const problems = new Problems(() => undefined);
  problems.publishIn(node.map);
  const later: PeerEnvironment["later"] = (work) =>
    work({ ring: { totem: { requestRing } }, votequorum: { readNodeList } } as never);
  const service = node.start(
    new PeerService({ self: "a:5405", option: namesOf(option), problems, store, discovery, later }),
  );
  const proposals = () =>
    store.propose.mock.calls.map(([command, isWrite, settle]) => ({ command, isWrite, settle }));
  const lastProposal = () => proposals().at(-1) ?? expect.unreachable("nothing was proposed");
  let sequence = 0;
  const report = (from: string, fields: object) => {
    const status = { ring: sequence, name: namesOf(from)[0], option: namesOf(option), term: null, ...fields };
    node.receive(idsOf(from)[0]!, PEER_STATUS_ID, writeJson(status, requestHeader.size));
  };
  let client = new TestClient(service);
  /** The answer to the last request. */
  const answer = () => {
    const response = client.responses[0] && Buffer.from(client.responses[0].copy());
    if (response === undefined) return "pending";
    if (response.length > responseHeader.size) return JSON.parse(`${response.subarray(responseHeader.size)}`);
    const { error } = responseHeader.decode(response);
    return ERRORS.find((code) => new CsError(code, "").number === error);
  };
  return {
    node,
    store,
    discovery,
    service,
    requestRing,
    readNodeList,
    report,
    answer,
    proposals,
    lastProposal,
    nodeList() {
      const [list] = store.setNodeList.mock.lastCall ?? expect.unreachable("the store has no node list");
      return list;
    },
    problems: () => [...node.map.keys(PROBLEM_PREFIX)].map((key) => key.split(".").at(-1)),
    /** Forms a ring with other instances, which report these terms. That of an instance without data is null. */
    ring(others: Record<string, Term | typeof NO_STATUS>) {
      const members = idsOf(`a${Object.keys(others).join("")}`);
      sequence++;
      service.init({ members, transitional: members, ringId: { representative: 1, sequence } });
      node.flush();
      for (const [from, term] of Object.entries(others)) if (term !== NO_STATUS) report(from, { term });
      service.synchronized();
    },
    change(changes: Partial<MemberState> = {}) {
      store.state = { ...store.state, ...changes };
      store.changed();
    },
    ask(request: PeersRequest) {
      client = new TestClient(service);
      service.requests[PEERS_REQUEST_ID]!.handle(
        client,
        new ByteSpan(writeJson(request, requestHeader.size)),
      );
      return answer();
    },
    /** The client of the last request. */
    client: () => client,
    /** Ends the last proposal. */
    settle({ isApplied }: { isApplied: boolean }) {
      lastProposal().settle(isApplied);
      store.changed();
    },
  };
}

describe("a cluster is founded", () => {
  it("only while every listed instance has said that it is empty, however long that takes", () => {
    const a = instance();
    a.ring({ b: null, d: null });
    expect(a.nodeList()).toMatchObject({ mayCreate: false, absent: idsOf("c") });
    expect(a.problems()).toMatchObject(["absent"]);
    a.ring({ b: null, c: NO_STATUS });
    expect(a.nodeList().mayCreate).toBe(false);
    a.discovery.hasWaited = false;
    a.ring({ b: null, c: null });
    expect(a.nodeList()).toMatchObject({ mayCreate: true, voters: idsOf("abc"), absent: [] });
    a.ring({ b: null });
    expect(a.nodeList().mayCreate).toBe(false);
  });

  it.each<[where: string, other: { isHeard: boolean; term: Term }]>([
    ["in the ring", { isHeard: false, term: termOf("abd") }],
    ["heard", { isHeard: true, term: null }],
  ])("neither automatically nor by command while an instance with data is %s", (_, { isHeard, term }) => {
    const a = instance("ab");
    a.discovery.hearsCluster = isHeard;
    a.ring({ b: null, d: term });
    expect(a.ask({ founds: true })).toEqual("CS_ERR_EXIST");
    expect(a.nodeList().mayCreate).toEqual(false);
  });

  it("by a list of one at once on loopback, and otherwise when others could have found it", () => {
    const a = instance("a");
    const mayCreate = (address: string, { hasWaited }: { hasWaited: boolean }) => {
      Object.assign(a.discovery, { address, hasWaited });
      a.ring({});
      return a.nodeList().mayCreate;
    };
    expect(mayCreate("127.0.0.1", { hasWaited: false })).toEqual(true);
    expect(mayCreate("192.0.2.1", { hasWaited: false })).toEqual(false);
    expect(mayCreate("192.0.2.1", { hasWaited: true })).toEqual(true);
  });

  it("by a command, which ends when another cluster is heard", () => {
    const a = instance();
    expect(a.ask({ founds: true })).toBe("CS_ERR_TRY_AGAIN");
    a.ring({ b: null });
    a.ask({ founds: true });
    expect(a.nodeList()).toMatchObject({ mayCreate: true, voters: idsOf("a"), request: { isForced: false } });
    for (const hearsCluster of [true, false]) {
      a.discovery.hearsCluster = hearsCluster;
      a.change();
      expect(a.nodeList()).toMatchObject({ mayCreate: false, voters: idsOf("abc") });
    }
  });
});

describe("a forced recovery", () => {
  it("holds until the store is open, and not for a later loss of the majority", () => {
    const a = instance("ab", { lastTerm: termOf("abc") });
    a.ask({});
    expect(a.nodeList().request?.isForced).toBe(false);
    a.ask({ isForced: true });
    a.change();
    expect(a.nodeList()).toMatchObject({ voters: idsOf("a"), request: { isForced: true } });
    a.change({ isOpen: true });
    a.change({ isOpen: false });
    expect(a.nodeList()).toMatchObject({ voters: idsOf("abc"), request: { isForced: false } });
  });

  it("is cancelled when its client has gone, but not when another one has", () => {
    const a = instance("abc", { lastTerm: termOf("abc") });
    a.ask({ isForced: true });
    const recovering = a.client();
    a.ask({});
    a.service.connectionClosed(a.client());
    expect(a.nodeList().request?.isForced).toBe(true);
    a.service.connectionClosed(recovering);
    expect(a.nodeList()).toMatchObject({ voters: idsOf("abc"), request: { isForced: false } });
  });

  it("leaves the store alone when its client goes after the store has opened or stopped", () => {
    const opened = instance("abc", { lastTerm: termOf("abc") });
    const stopped = instance("abc", { lastTerm: termOf("abc") });
    for (const a of [opened, stopped]) a.ask({ isForced: true });
    opened.change({ isOpen: true });
    stopped.store.stopped = AbortSignal.abort();
    for (const a of [opened, stopped]) {
      a.store.setNodeList.mockClear();
      a.service.connectionClosed(a.client());
      expect(a.store.setNodeList).not.toHaveBeenCalled();
    }
  });

  it.each([{}, { lastTerm: termOf("abc"), isOpen: true }])(
    "is ignored by an empty instance and an open one: %#",
    (state) => {
      const a = instance("abc", state);
      a.ask({ isForced: true });
      a.change({ lastTerm: termOf("abc"), isOpen: false });
      expect(a.nodeList().request?.isForced).toBe(false);
    },
  );
});

describe("the quorum of a ring", () => {
  it.each<{ other: Term | typeof NO_STATUS; isQuorate: boolean }>([
    { other: null, isQuorate: true },
    { other: NO_STATUS, isQuorate: false },
    { other: termOf("bde", { term: 1 }), isQuorate: true },
    { other: termOf("bde", { term: 3 }), isQuorate: false },
    { other: termOf("bde", { term: 1, epoch: 2 }), isQuorate: false },
  ])("needs all statuses, and a majority of the last term of each epoch: %#", ({ other, isQuorate }) => {
    const a = instance("abc", { lastTerm: termOf("abc", { term: 2 }) });
    a.ring({ b: other });
    expect(a.service.isQuorate).toEqual(isQuorate);
    expect(a.requestRing).not.toHaveBeenCalled();
  });

  it.each([
    { what: "of another ring", from: "b", fields: { ring: 7 } },
    { what: "of a stranger", from: "c", fields: {} },
    { what: "under another name", from: "b", fields: { name: "c:5405" } },
    { what: "that is malformed", from: "b", fields: { option: 1 } },
  ])("counts no status $what", ({ from, fields }) => {
    const a = instance("abc", { lastTerm: termOf("abc") });
    a.ring({ b: NO_STATUS });
    a.report(from, fields);
    expect(a.service.isQuorate).toBe(false);
  });

  it("waits for the last status, which may have a later term, although a majority has reported", () => {
    const a = instance("abc", { lastTerm: termOf("abc") });
    a.ring({ b: termOf("abc"), c: NO_STATUS });
    expect(a.service.isQuorate).toBe(false);
  });

  it.each([
    { lastTerm: termOf("abc"), next: null },
    { lastTerm: null, next: termOf("abc") },
    { lastTerm: termOf("abc"), next: termOf("abc", { epoch: 2 }) },
  ])("is decided anew, once, when the store has news: %#", ({ lastTerm, next }) => {
    const a = instance("abc", { lastTerm });
    a.ring({ b: null });
    expect(a.requestRing).not.toHaveBeenCalled();
    a.change({ lastTerm: next });
    a.change();
    expect(a.requestRing).toHaveBeenCalledOnce();
  });

  it("is decided anew when there was no room for the status", () => {
    const a = instance();
    a.node.room = 0;
    a.ring({});
    expect(a.requestRing).toHaveBeenCalledOnce();
  });
});

describe("a change of the voters", () => {
  it("is written once the store is open and the new voters run", () => {
    const a = instance("b", { lastTerm: termOf("b") });
    a.ring({ b: null });
    const names = namesOf("ab");
    expect(a.ask({ names })).toEqual("CS_ERR_TRY_AGAIN");
    expect(a.ask({ names: [] })).toEqual("CS_ERR_INVALID_PARAM");
    a.change({ isOpen: true });
    expect(a.ask({ names: namesOf("abc") })).toEqual("CS_ERR_TRY_AGAIN");
    expect(a.ask({ names })).toEqual("pending");
    expect(a.ask({ names, isFirstList: true })).toEqual("pending");
    const value = JSON.stringify({ epoch: 1, names });
    const written = a.proposals().map(({ command: [_head, text], isWrite }) => ({ text, isWrite }));
    expect(written).toEqual([
      { text: value, isWrite: true },
      { text: value, isWrite: false },
    ]);
    a.change({ records: [{ key: "voters", value }] });
    expect(a.nodeList().request).toMatchObject({ termId: 101, nodes: idsOf("ab") });
    a.change({ isOpen: false });
    expect(a.nodeList().request?.nodes).toBeNull();
  });

  it.each([
    { state: {}, isSettled: true },
    { state: { isOpen: false }, isSettled: false },
    { state: { members: ["a"] }, isSettled: false },
    { state: { lastTerm: termOf("cba", { previous: "a" }) }, isSettled: false },
  ])(
    "is settled when it is complete, and each voter in the ring holds its vote: %#",
    ({ state, isSettled }) => {
      const a = instance("abc", { lastTerm: termOf("cba"), isOpen: true, members: ["a", "b"], ...state });
      a.ring({ d: null, b: null });
      expect(a.ask({})).toMatchObject({ isSettled, voters: namesOf("abc"), members: namesOf("abd") });
    },
  );
});

it("reports the old and new voters of the highest term in its own epoch", () => {
  const a = instance("abc", { lastTerm: termOf("abc", { term: 2 }) });
  a.ring({ e: termOf("e", { term: 9, epoch: 2 }), d: termOf("ad", { term: 3, previous: "ab" }) });
  expect(a.ask({})).toMatchObject({ voters: namesOf("abc"), latestVoters: namesOf("abd") });
});

it.each([
  { address: "192.0.2.1", count: 0 },
  { address: "192.0.2.9", count: 1 },
])("records its address once, unless the store has it: $address", ({ address, count }) => {
  const a = instance("a", {
    lastTerm: termOf("a"),
    records: [{ key: "address a:5405", value: `"${address}"` }],
  });
  expect(a.store.propose).not.toHaveBeenCalled();
  a.change({ isOpen: true });
  a.change();
  expect(a.proposals().map(({ isWrite }) => isWrite)).toEqual(Array(count).fill(false));
});

it("looks for voters that its option lacks, but not for former ones", () => {
  const records = namesOf("bd").map((name) => ({ key: `address ${name}`, value: '"192.0.2.7"' }));
  const a = instance("ac", { lastTerm: termOf("ab"), records });
  expect(a.discovery.setOwn).toHaveBeenLastCalledWith(namesOf("abc"), true);
  expect([...a.nodeList().names.values()]).toEqual(namesOf("abc"));
  expect([...a.nodeList().addresses.values()]).toEqual([..."abc"]);
});

it("tells the discovery that it belongs to no cluster while it has no store", () => {
  const a = instance("a");
  expect(a.discovery.setOwn).toHaveBeenLastCalledWith(namesOf("a"), false);
});

it("publishes the voters and members when they change, but not during a synchronization", () => {
  const a = instance();
  const published = () => {
    const keys = [...a.node.map.keys("nodelist.node.")];
    const idKeys = keys.filter((key) => key.endsWith(".nodeid"));
    return { nodes: idKeys.length, times: a.readNodeList.mock.calls.length };
  };
  a.ring({});
  a.node.synchronizing = true;
  a.change({ lastTerm: termOf("ab") });
  expect(published()).toEqual({ nodes: 3, times: 1 });
  a.node.synchronizing = false;
  a.change();
  expect(published()).toEqual({ nodes: 2, times: 2 });
});

it("reports an option that is out of date only once the store has been in sync", () => {
  const a = instance();
  a.discovery.hasWaited = false;
  a.ring({});
  expect(a.problems()).toEqual([]);
  a.change({ lastTerm: termOf("ab") });
  expect(a.problems()).toEqual(["absent"]);
  a.change({ isOpen: true });
  a.change({ isOpen: false });
  expect(a.problems()).toEqual(["absent", "option"]);
});

describe("the advice to recover", () => {
  it("is given when most voters have said that they are empty", () => {
    const a = instance("abc", { lastTerm: termOf("abc") });
    a.ring({ b: null, c: null });
    expect(a.problems()).toEqual(["lost"]);
  });

  it("is not given while an absent voter could complete a majority of copies", () => {
    const a = instance("abc", { lastTerm: termOf("abc") });
    a.ring({ b: null });
    expect(a.problems()).toEqual(["absent"]);
  });
});

describe("the address of a voter", () => {
  it("is recorded under its name", () => {
    const { command } = instance("a", { lastTerm: termOf("a"), isOpen: true }).lastProposal();
    expect(command).toEqual([expect.stringContaining('"address a:5405"'), '"192.0.2.1"']);
  });

  it.each([
    { isApplied: true, proposals: 1 },
    { isApplied: false, proposals: 2 },
  ])("is proposed again only after an unknown outcome: %j", ({ isApplied, proposals }) => {
    const a = instance("a", { lastTerm: termOf("a"), isOpen: true });
    a.settle({ isApplied });
    expect(a.store.propose).toHaveBeenCalledTimes(proposals);
  });

  it("is proposed again when the store of another epoch lacks it", () => {
    const a = instance("a", { lastTerm: termOf("a"), isOpen: true });
    a.change({ lastTerm: termOf("ab", { epoch: 2 }) });
    expect(a.store.propose).toHaveBeenCalledTimes(2);
  });
});

it.each([
  { isApplied: true, answer: expect.objectContaining({ self: "a:5405" }) },
  { isApplied: false, answer: "CS_ERR_TRY_AGAIN" },
])(
  "answers a request for voters with the outcome of its write: applied $isApplied",
  ({ isApplied, answer }) => {
    const a = instance("b", { lastTerm: termOf("b"), isOpen: true });
    a.ring({ b: null });
    a.ask({ names: namesOf("ab") });
    a.settle({ isApplied });
    expect(a.answer()).toEqual(answer);
  },
);

it("knows a member of the ring that no list names", () => {
  const a = instance("ab");
  a.ring({ d: null });
  expect([...a.service.knownPeers.keys()]).toEqual(namesOf("abd"));
});

it("reports neither voters nor members before it has a store and a ring", () => {
  const a = instance();
  expect(a.ask({})).toMatchObject({ voters: [], members: [] });
});

it("publishes the node list before the first ring, although the node is synchronizing", () => {
  const a = instance();
  a.readNodeList.mockClear();
  a.node.synchronizing = true;
  a.change({ lastTerm: termOf("ab") });
  expect(a.readNodeList).toHaveBeenCalledOnce();
});

it("does not hold up a synchronization while statuses are missing", () => {
  const a = instance();
  a.ring({ b: NO_STATUS });
  expect(a.service.process()).toBe(true);
});

it("ignores the changes of a store that has stopped", () => {
  const a = instance();
  a.ring({ b: null, c: null });
  a.store.stopped = AbortSignal.abort();
  a.discovery.setOwn.mockClear();
  a.store.setNodeList.mockClear();
  a.change();
  expect(a.discovery.setOwn).not.toHaveBeenCalled();
  expect(a.store.setNodeList).not.toHaveBeenCalled();
});
