import { StatisticsMap } from "@corosync/cmap/internal";
import { parseConfiguration } from "@corosync/config/internal";
import { SYSTEM_LOOP } from "@corosync/totem/internal";
import type { LeftKind } from "@corosync/virtual-synchrony";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { HistoryRecorder, type RecordedNode } from "./history-recorder.ts";
import type { HistoryStore, HostObserver } from "./platform.ts";

const DAY_MS = 86_400_000;
const NO_CARRIER = { link: 0, name: null, mtuBytes: 0, fault: "no-carrier", device: "eth0" };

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
      members: [{ nodeId: 1, addresses: ["192.0.2.1"] }],
      transport: {},
      totem: { silenceLimitMs: 3000 },
    },
    ringConfig: { tokenTimeoutMs: 3000, consensusMs: 3600 },
    host: { measure: () => ({ interfaces: [], pauses: [], ...measured }) },
    file: fileWith(["alpha", "beta"]),
  };
  const log = vi.fn();
  const loop = { ...SYSTEM_LOOP, now: () => Date.now() };
  const platform = { loop, log, time: () => new Date().toISOString(), ...(history && { history }) };
  const recorder = new HistoryRecorder(1, node as unknown as RecordedNode, new StatisticsMap(), platform);
  const records = (bytesMax = 60_000) =>
    new TextDecoder()
      .decode(recorder.encodeRecent(bytesMax))
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line));
  /** Forms a ring, which node 2 may have left, and returns its observations. */
  const form = (kind?: LeftKind) => {
    const facts = { by: [], ms: 0, text: "" };
    const left = kind === undefined ? [] : [{ ...facts, kind, nodeIds: [2] }];
    const reason = { cause: { ...facts, kind: "tokenLost" as const }, left, joined: [] };
    const ringId = { representative: 1, sequence: 4 };
    recorder.add({ kind: "regular", members: [1], left: [], joined: [], ringId, reason });
    return records().at(-1).observations;
  };
  form();
  vi.advanceTimersByTime(DAY_MS);
  return { node, recorder, form, records, log };
}

it("adds the interface, the pause and the closed port to a loss, and logs the interface", () => {
  const { recorder, form, log } = setUp({ interfaces: [NO_CARRIER], pauses: [{ agoMs: 100, ms: 9000 }] });
  recorder.portClosed(2);
  recorder.portClosed(3);
  expect(form("silent")).toMatchObject([
    { kind: "noCarrier", device: "eth0" },
    { kind: "paused", ms: 9000 },
    { kind: "portClosed", nodeIds: [2] },
  ]);
  expect(log.mock.calls).toEqual([["MAIN", "warning", expect.stringContaining("eth0 had no carrier")]]);
});

it("adds nothing to a shutdown", () => {
  expect(setUp({ interfaces: [NO_CARRIER] }).form("shutDown")).toBeUndefined();
});

it("ignores old evidence and short pauses", () => {
  const { recorder, form } = setUp({
    pauses: [
      { agoMs: 60_000, ms: 9000 },
      { agoMs: 100, ms: 350 },
    ],
  });
  recorder.portClosed(2);
  vi.advanceTimersByTime(60_000);
  expect(form("silent")).toBeUndefined();
});

it("ignores evidence from before the ring that has ended", () => {
  const { recorder, form } = setUp({ pauses: [{ agoMs: 100, ms: 9000 }] });
  recorder.portClosed(2);
  form();
  expect(form("silent")).toBeUndefined();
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
    expect(recorder.encodeRecent(bytesMax).length).toBeLessThanOrEqual(bytesMax);
    expect(records(bytesMax)[0].nodelist.clusterName).toBe("demo");
  }
});
