import type { EventLoop } from "@corosync/totem";
import { SYSTEM_LOOP } from "@corosync/totem/internal";
import { OutOfBandChannel } from "@corosync/virtual-synchrony/internal";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { REPORT_BYTES_MAX, type SurveyedNode, Surveyor } from "./survey.ts";

const loop: EventLoop = { ...SYSTEM_LOOP, now: () => Date.now() };
const LATENCY_MS = 5;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Nodes 1 and 2, which answer, and node 3, which ignores everything as C does. Each report differs from the last. */
function network(reportBytes: number, isLost: (datagramNumber: number) => boolean = () => false) {
  const sent: { readonly to: number; readonly datagram: Uint8Array }[] = [];
  let reports = 0;
  const channels = [1, 2].map((nodeId): OutOfBandChannel => {
    return new OutOfBandChannel({
      ...loop,
      datagramBytes: 1200,
      isPeer: (id) => id !== nodeId && id <= 3,
      send: (to, datagram) => {
        if (typeof to !== "number") throw new Error("a survey sends only to single nodes");
        sent.push({ to, datagram });
        if (isLost(sent.length)) return;
        setTimeout(() => channels[to - 1]?.receive(nodeId, datagram, ""), LATENCY_MS);
      },
    });
  });
  const nodes = [1, 2].map((nodeId) => {
    return new Surveyor({
      nodeId,
      loop,
      channel: channels[nodeId - 1]!,
      pingLinks: () => undefined,
      peers: () => [1, 2, 3].filter((id) => id !== nodeId),
      report: (done) => done(new Uint8Array(reportBytes).fill(++reports)),
    });
  });
  const survey = () => {
    const done = vi.fn<(nodes: ReadonlyMap<number, SurveyedNode>) => void>();
    nodes[0]!.start(done);
    vi.runAllTimers();
    expect(done).toHaveBeenCalledOnce();
    return done.mock.calls[0]![0];
  };
  return { nodes, channels, sent, survey, reports: () => reports };
}

it("collects two whole reports and the round trips of a node", () => {
  const nodes = network(REPORT_BYTES_MAX).survey();
  const { first, last, echoes, roundTripsMs } = nodes.get(2)!;
  for (const report of [first!, last!]) {
    expect(report.length).toEqual(REPORT_BYTES_MAX);
    expect(new Set(report).size).toBe(1);
  }
  expect(last![0]).toBeGreaterThan(first![0]!);
  expect(echoes).toBeGreaterThan(140);
  expect(roundTripsMs).toEqual(Array(echoes).fill(2 * LATENCY_MS));
});

it("sends no echo to a node that is silent", () => {
  const nodes = network(REPORT_BYTES_MAX).survey();
  expect(nodes.get(3)).toEqual({ first: null, last: null, echoes: 0, roundTripsMs: [] });
});

it("gets its reports over a lossy link, and measures the loss", () => {
  const { first, last, echoes, roundTripsMs } = network(9000, (number) => number % 7 === 0)
    .survey()
    .get(2)!;
  expect(first?.length).toBe(9000);
  expect(last?.length).toBe(9000);
  expect(roundTripsMs.length / echoes).toBeGreaterThan(0.6);
  expect(roundTripsMs.length / echoes).toBeLessThan(0.9);
});

it("limits what a flood of arbitrary datagrams makes a node do", () => {
  const { channels, sent, reports } = network(REPORT_BYTES_MAX);
  for (let i = 0; i < 3000; i++) {
    const bytes = Uint8Array.of(i % 7, i, i >> 8, 0, 0, 0, 0, i % 2, 0);
    const truncated = bytes.subarray(0, i % 11);
    channels[1]!.receive(1, truncated, "");
  }
  expect(reports()).toBe(4);
  expect(sent.length).toBeLessThan(250);
});

it("leaves no timer behind when it is closed during a survey", () => {
  const { nodes } = network(100, () => true);
  nodes[0]!.start(() => expect.unreachable());
  vi.advanceTimersByTime(500);
  nodes[0]!.close();
  expect(vi.getTimerCount()).toBe(0);
});
