import { StatisticsMap } from "@corosync/cmap/internal";
import { parseConfiguration } from "@corosync/config/internal";
import { bigValue } from "@corosync/icmap/internal";
import { SYSTEM_LOOP } from "@corosync/totem/internal";
import type { LeftKind } from "@corosync/virtual-synchrony";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { HistoryRecorder, type RecordedNode } from "./history-recorder.ts";
import type { HistoryStore, HostObserver } from "./platform.ts";
import { encodeHistory } from "./survey-encoding.ts";

const DAY_MS = 86_400_000;
const NO_CARRIER = { link: 0, name: null, mtuBytes: 0, fault: "no-carrier", device: "eth0" };
const WORKING = { link: 0, name: "eth0", mtuBytes: 1500 };

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const STORE: HistoryStore = { earlier: new Promise(() => undefined), save: () => undefined };

/** A configuration whose nodes have these names, and ids from 1. */
function fileWith(names: readonly string[]) {
  const nodes = names.map(
    (name, at) => `node {\nnodeid: ${at + 1}\nname: ${name}\nring0_addr: 192.0.2.${at + 1}\n}`,
  );
  const content = new TextEncoder().encode(
    `totem {\ncluster_name: demo\n}\nnodelist {\n${nodes.join("\n")}\n}\n`,
  );
  const files = { main: { path: "corosync.conf", content }, uidgid: [] };
  return { cmap: parseConfiguration(files, { userId: () => 0, groupId: () => 0 }) };
}

/** Node 1, a day after its first ring. */
function setUp(measured: Partial<ReturnType<HostObserver["measure"]>> = {}, history?: HistoryStore) {
  const node = {
    ring: {
      members: [1, 2].map((nodeId) => ({ nodeId, addresses: [`192.0.2.${nodeId}`] })),
      transport: {},
      totem: { silenceLimitMs: 3000 },
    },
    ringConfig: { tokenTimeoutMs: 3000, consensusMs: 3600 },
    host: { measure: () => ({ interfaces: [], pauses: [], ...measured }), watchCarriers: vi.fn() },
    votequorum: { lacksDeviceVote: false },
    file: fileWith(["alpha", "beta"]),
  };
  const log = vi.fn();
  const loop = { ...SYSTEM_LOOP, now: () => performance.now() };
  const platform = { loop, log, time: () => new Date().toISOString(), ...(history && { history }) };
  const statistics = new StatisticsMap();
  const recorder = new HistoryRecorder(1, node as unknown as RecordedNode, statistics, platform);
  const records = (bytesMax = 60_000) =>
    new TextDecoder()
      .decode(encodeHistory(recorder.lines, new Date().toISOString(), bytesMax))
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line));
  /** Forms a ring, which node 2 may have left, and returns its observations. */
  const form = (kind?: LeftKind, members = [1]) => {
    const facts = { by: [], ms: 0, text: "" };
    const left = kind === undefined ? [] : [{ ...facts, kind, nodeIds: [2] }];
    const joined = members.includes(2) ? [{ ...facts, kind: "merged" as const, nodeIds: [2] }] : [];
    const reason = { cause: { ...facts, kind: "tokenLost" as const }, left, joined };
    const ringId = { representative: 1, sequence: 4 };
    recorder.add({ kind: "regular", members, left: [], joined: [], ringId, reason });
    return records().at(-1).observations;
  };
  form();
  vi.advanceTimersByTime(DAY_MS);
  return { node, recorder, form, records, log, statistics };
}

it("adds the interface and the closed port to a loss, and logs the interface", () => {
  const { recorder, form, log } = setUp({ interfaces: [NO_CARRIER] });
  recorder.carrierLost("192.0.2.1", "eth0");
  recorder.portClosed(2);
  recorder.portClosed(3);
  vi.advanceTimersByTime(7000);
  recorder.portClosed(2);
  expect(form("silent")).toMatchObject([
    { kind: "noCarrier", device: "eth0" },
    { kind: "portClosed", nodeIds: [2], ms: 7000 },
  ]);
  expect(log.mock.calls).toEqual([["MAIN", "warning", expect.stringContaining("eth0 had no carrier")]]);
});

it("adds a carrier that has returned, unless the address has moved to another device", () => {
  const { node, recorder, form } = setUp({ interfaces: [WORKING] });
  expect(node.host.watchCarriers).toHaveBeenCalledWith(["192.0.2.1"]);
  recorder.carrierLost("192.0.2.1", "eth0");
  vi.advanceTimersByTime(6000);
  expect(form("silent")).toMatchObject([{ kind: "carrierLost", device: "eth0", link: 0, ms: 6000 }]);
  recorder.carrierLost("192.0.2.1", "eth1");
  expect(form("silent")).toBeUndefined();
});

it.each([
  { lossPercent: 60, answers: true, failedAgoMs: DAY_MS, isNoted: true },
  { lossPercent: 60, answers: false, failedAgoMs: 5000, isNoted: true },
  { lossPercent: 60, answers: false, failedAgoMs: DAY_MS, isNoted: false },
  { lossPercent: 10, answers: true, failedAgoMs: DAY_MS, isNoted: false },
])("notes only a heavy and recent loss of pings: %o", ({ failedAgoMs, isNoted, ...state }) => {
  const { node, form } = setUp();
  const failuresMs = [performance.now() - failedAgoMs];
  const link = { number: 0, hostId: 2, lastingDelay: { latest: null }, failuresMs, ...state };
  node.ring.transport = { knet: { core: { hosts: new Map([[2, { links: [link] }]]) } } };
  expect(form("silent") ?? []).toMatchObject(
    isNoted ? [{ kind: "lossy", nodeIds: [2], link: 0, percent: 60 }] : [],
  );
});

it.each([
  { faulty: [2, 3], noted: [[2], [3], [2], [3]] },
  { faulty: [2], noted: [[2], [2]] },
  { faulty: [3], noted: [] },
])("notes loss and delay to a remaining member only beside those to a lost one: %o", ({ faulty, noted }) => {
  const { node, form } = setUp();
  const fault = {
    lossPercent: 60,
    answers: true,
    lastingDelay: { latest: { ms: 2000, endMs: performance.now() } },
  };
  const hosts = new Map(faulty.map((hostId) => [hostId, { links: [{ number: 0, hostId, ...fault }] }]));
  node.ring.transport = { knet: { core: { hosts } } };
  expect(form("silent", [1, 3]) ?? []).toMatchObject(noted.map((nodeIds) => ({ nodeIds })));
});

it("stores a long pause and a stalled disk at once, because the node may form no further ring", async () => {
  const save = vi.fn();
  const { recorder, records } = setUp({}, { earlier: Promise.resolve({ lines: [], exit: null }), save });
  await vi.runAllTimersAsync();
  save.mockClear();
  recorder.paused(350);
  recorder.paused(900);
  recorder.diskStalled();
  expect(records()[0].observations).toMatchObject([{ kind: "paused", ms: 900 }, { kind: "diskStalled" }]);
  expect(save).toHaveBeenCalledTimes(2);
});

it.each([
  { members: [1], packets: 30, notes: 1 },
  { members: [1], packets: 2, notes: 0 },
  { members: [1, 2], packets: 30, notes: 0 },
])(
  "notes a wrong key once, if the sender is no member and keeps sending: %o",
  ({ members, packets, notes }) => {
    const { recorder, form, records } = setUp();
    form(undefined, members);
    for (let sent = 0; sent < packets; sent++, vi.advanceTimersByTime(1000))
      recorder.undecryptable("192.0.2.2");
    expect(records().at(-1).observations ?? []).toMatchObject(
      Array(notes).fill({ kind: "undecryptable", nodeIds: [2] }),
    );
  },
);

it("adds nothing to a shutdown", () => {
  expect(setUp({ interfaces: [NO_CARRIER] }).form("shutDown")).toBeUndefined();
});

it("ignores old evidence", () => {
  const { recorder, form } = setUp({ interfaces: [WORKING] });
  recorder.carrierLost("192.0.2.1", "eth0");
  recorder.portClosed(2);
  vi.advanceTimersByTime(60_000);
  expect(form("silent")).toBeUndefined();
});

it("ignores evidence from before the ring that has ended", () => {
  const { recorder, form } = setUp({ interfaces: [WORKING] });
  recorder.carrierLost("192.0.2.1", "eth0");
  recorder.portClosed(2);
  vi.advanceTimersByTime(100);
  form();
  expect(form("silent")).toBeUndefined();
});

it("notes that the quorum device gave no vote, and that quorum returned unless a node had joined", () => {
  const { node, recorder, form, records } = setUp();
  node.votequorum.lacksDeviceVote = true;
  for (const isQuorate of [true, false, true, false]) recorder.quorumChanged(isQuorate);
  const lost = { kind: "quorumLost", withoutDeviceVote: true };
  expect(records()[0].observations).toMatchObject([lost, { kind: "quorumRegained" }, lost]);
  form(undefined, [1, 2]);
  recorder.quorumChanged(true);
  expect(records()[1].observations).toBeUndefined();
});

it.each([
  { exit: { code: null }, isUnclean: true },
  { exit: { code: 255 }, isUnclean: true },
  { exit: { code: 0 }, isUnclean: false },
  { exit: null, isUnclean: false },
])(
  "publishes the age of an unclean restart, by a clock that cannot be set: %o",
  async ({ exit, isUnclean }) => {
    const { statistics } = setUp({}, { ...STORE, earlier: Promise.resolve({ lines: [], exit }) });
    await vi.runAllTimersAsync();
    vi.setSystemTime(0);
    expect(statistics.get("stats.unclean_restart_age")).toEqual(
      isUnclean ? bigValue("u64", BigInt(DAY_MS)) : undefined,
    );
  },
);

it("has only the rings of this run for the status, with times that the clock does not affect", async () => {
  const lines = [JSON.stringify({ time: new Date(), reason: { cause: { kind: "tokenLost" } } })];
  const { recorder, records } = setUp({}, { ...STORE, earlier: Promise.resolve({ lines, exit: null }) });
  await vi.runAllTimersAsync();
  vi.setSystemTime(0);
  expect(records()).toHaveLength(2);
  expect(recorder.latestRings.map(({ formedMs }) => performance.now() - formedMs)).toEqual([DAY_MS]);
});

it("gives a survey the records before one that was made with a wrong clock", () => {
  const { form, records } = setUp();
  form("silent");
  const nowMs = Date.now();
  vi.setSystemTime(0);
  form();
  vi.setSystemTime(nowMs);
  expect(records()).toHaveLength(3);
});

it("notes the loss of quorum, but not its absence", () => {
  const { recorder, records } = setUp();
  for (const isQuorate of [false, true, false, false]) recorder.quorumChanged(isQuorate);
  expect(records()[0].observations).toMatchObject([{ kind: "quorumLost" }]);
});

it("notes why quorum was given up", () => {
  const { recorder, records } = setUp();
  const reason = { kind: "quorumExpired", nodeIds: [1], ms: 3000 } as const;
  recorder.quorumExpired(reason);
  expect(records()[0].observations).toMatchObject([reason]);
});

it("does not overwrite a stored history that has not been read yet", () => {
  const save = vi.fn();
  const { form, records } = setUp({}, { earlier: new Promise(() => undefined), save });
  form("silent");
  expect(records()).toHaveLength(2);
  expect(save).not.toHaveBeenCalled();
});

it("gives a survey the recent records and the one before them, as far as they fit", () => {
  const { form, records } = setUp();
  form();
  vi.advanceTimersByTime(30 * DAY_MS);
  form("silent");
  expect(records()).toHaveLength(2);
  expect(records(300)).toEqual(records().slice(-1));
});

it("records the nodelist at the start and when it changes, and a removed node until it has left", () => {
  const { node, form, records } = setUp({}, STORE);
  form();
  node.file = fileWith(["alpha"]);
  form("unlisted");
  form();
  node.file = fileWith(["alpha", "gamma"]);
  form();
  const [alpha, beta] = ["alpha", "beta"].map((name, at) => ({
    nodeId: at + 1,
    name,
    address: `192.0.2.${at + 1}`,
  }));
  expect(records().map(({ nodelist }) => nodelist)).toEqual([
    { clusterName: "demo", nodes: [alpha, beta] },
    undefined,
    undefined,
    { clusterName: "demo", nodes: [alpha] },
    { clusterName: "demo", nodes: [alpha, { ...beta, name: "gamma" }] },
  ]);
});

it("records no nodelist in a history that is not stored", () => {
  expect(setUp().records()[0].nodelist).toBeUndefined();
});

it("gives a survey the nodelist of its first record, within its limit", () => {
  const { recorder, form, records } = setUp({}, STORE);
  for (let ring = 0; ring < 10; ring++) form();
  for (let bytesMax = 400; bytesMax < 1000; bytesMax += 50) {
    expect(encodeHistory(recorder.lines, new Date().toISOString(), bytesMax).length).toBeLessThanOrEqual(
      bytesMax,
    );
    expect(records(bytesMax)[0].nodelist.clusterName).toBe("demo");
  }
});
