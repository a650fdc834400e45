import { type EventLoop, SYSTEM_LOOP } from "@corosync/totem/internal";
import { OutOfBandChannel } from "@corosync/virtual-synchrony/internal";
import { afterEach, assert, beforeEach, expect, it, vi } from "vitest";
import { REPORT_BYTES_MAX, type SurveyedNode, Surveyor } from "./survey.ts";

const loop: EventLoop = { ...SYSTEM_LOOP, now: () => Date.now() };
const LATENCY_MS = 5;
const ASKING_NODE = 1;
const ANSWERING_NODE = 2;
const SILENT_NODE = 3;
const NODE_IDS = [ASKING_NODE, ANSWERING_NODE, SILENT_NODE];
/** The header of a request for a blob, or of a chunk of one (spec totem 2.11). */
const BLOB_HEADER = { bytes: 9, kindAt: 0, idAt: 1, countAt: 7 } as const;
const REPORT_KIND = 6;
const REPORTS_PER_SECOND_MAX = 4;

const addressOf = (nodeId: number) => `10.0.0.${nodeId}`;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Two nodes that answer, and one that ignores everything as C does. Each report differs from the last. */
function network(reportBytes: number, isLost: (datagramNumber: number) => boolean = () => false) {
  const sent: { readonly to: number; readonly datagram: Uint8Array }[] = [];
  let reports = 0;
  let reportDelayMs: number | null = null;
  const channels = new Map<number, OutOfBandChannel>();
  const startNode = (nodeId: number) => {
    const peers = NODE_IDS.filter((id) => id !== nodeId);
    const channel = new OutOfBandChannel({
      ...loop,
      datagramBytes: 1200,
      isPeer: (id) => peers.includes(id),
      send: (to, datagram) => {
        if (typeof to !== "number") throw new Error("a survey sends only to single nodes");
        sent.push({ to, datagram });
        if (isLost(sent.length)) return;
        setTimeout(() => channels.get(to)?.receive(nodeId, datagram, addressOf(nodeId)), LATENCY_MS);
      },
    });
    channels.set(nodeId, channel);
    const surveyor = new Surveyor({
      nodeId,
      loop,
      channel,
      pingLinks: () => undefined,
      peers: () => peers,
      history: (bytesMax) => new Uint8Array(bytesMax).fill(nodeId),
      report: (done) => {
        reports++;
        const report = new Uint8Array(reportBytes).fill(reports);
        if (reportDelayMs === null) done(report);
        else setTimeout(done, reportDelayMs, report);
      },
    });
    return { channel, surveyor };
  };
  const asking = startNode(ASKING_NODE);
  const answering = startNode(ANSWERING_NODE);
  /** Runs a survey, and returns its result for one node. */
  const survey = (nodeId: number): SurveyedNode => {
    const results: ReadonlyMap<number, SurveyedNode>[] = [];
    asking.surveyor.start((nodes) => results.push(nodes));
    vi.runAllTimers();
    expect(results).toHaveLength(1);
    const node = results[0]?.get(nodeId);
    assert(node);
    return node;
  };
  const delayReports = (ms: number) => {
    reportDelayMs = ms;
  };
  return { asking, answering, sent, survey, reports: () => reports, delayReports };
}

/** Cycles through the kinds up to a report, through requests and chunks, and through lengths up to a whole header. */
function arbitraryDatagram(number: number): Uint8Array {
  const bytes = Buffer.alloc(BLOB_HEADER.bytes);
  const kind = number % (REPORT_KIND + 1);
  const chunkCount = number % 2;
  // A period that is coprime to the other two yields every combination.
  const lengthPeriod = 11;
  bytes.writeUInt8(kind, BLOB_HEADER.kindAt);
  bytes.writeUInt32LE(number, BLOB_HEADER.idAt);
  bytes.writeUInt16LE(chunkCount, BLOB_HEADER.countAt);
  return bytes.subarray(0, number % lengthPeriod);
}

it("collects two whole reports and the round trips of a node", () => {
  const { first, last, echoes, roundTripsMs } = network(REPORT_BYTES_MAX).survey(ANSWERING_NODE);
  assert(first !== null && last !== null);
  for (const report of [first, last]) {
    expect(report.length).toEqual(REPORT_BYTES_MAX);
    expect(new Set(report).size).toBe(1);
  }
  expect(last[0]).toBeGreaterThan(first[0]!);
  expect(echoes).toBeGreaterThan(140);
  expect(roundTripsMs).toEqual(Array(echoes).fill(2 * LATENCY_MS));
});

it("collects a node's whole history", () => {
  const { history } = network(100).survey(ANSWERING_NODE);
  expect(history).toHaveLength(60_000);
  expect(new Set(history)).toEqual(new Set([ANSWERING_NODE]));
});

it("gets the reports of a node whose history does not arrive", () => {
  const { answering, survey } = network(100);
  answering.channel.serve("history", () => undefined);
  const { last, history } = survey(ANSWERING_NODE);
  expect(last).toHaveLength(100);
  expect(history).toBeUndefined();
});

it("sends no echo to a node that is silent", () => {
  const silent = network(REPORT_BYTES_MAX).survey(SILENT_NODE);
  expect(silent).toEqual({ first: null, last: null, echoes: 0, roundTripsMs: [] });
});

it("gets its reports over a lossy link, and measures the loss", () => {
  const lossy = network(9000, (number) => number % 7 === 0);
  const { first, last, echoes, roundTripsMs } = lossy.survey(ANSWERING_NODE);
  expect(first?.length).toBe(9000);
  expect(last?.length).toBe(9000);
  expect(roundTripsMs.length / echoes).toBeGreaterThan(0.6);
  expect(roundTripsMs.length / echoes).toBeLessThan(0.9);
});

it("limits what a flood of arbitrary datagrams makes a node do", () => {
  const { answering, sent, reports } = network(REPORT_BYTES_MAX);
  for (let i = 0; i < 3000; i++)
    answering.channel.receive(ASKING_NODE, arbitraryDatagram(i), addressOf(ASKING_NODE));
  expect(reports()).toBe(REPORTS_PER_SECOND_MAX);
  expect(sent.length).toBeLessThan(250);
});

it("leaves no timer behind when it is closed during a survey", () => {
  const { asking } = network(100, () => true);
  asking.surveyor.start(() => expect.unreachable());
  vi.advanceTimersByTime(500);
  asking.surveyor.close();
  expect(vi.getTimerCount()).toBe(0);
});

it("gives no results when it is closed while it makes its own last report", () => {
  const { asking, reports, delayReports } = network(100, () => true);
  const done = vi.fn();
  delayReports(100);
  asking.surveyor.start(done);
  while (reports() < 2) vi.advanceTimersToNextTimer();
  asking.surveyor.close();
  vi.runAllTimers();
  expect(done).not.toHaveBeenCalled();
});
