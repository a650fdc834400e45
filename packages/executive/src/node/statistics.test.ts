import { readFileSync } from "node:fs";
import { ClientStatistics, protocol, ScheduleMisses, StatisticsMap } from "@corosync/cmap/internal";
import { ByteSpan } from "@corosync/codec";
import { protocol as cpg } from "@corosync/cpg/internal";
import { numberValue, plainValue } from "@corosync/icmap/internal";
import type { ServerConnection } from "@corosync/ipc";
import { FlowControl, newConnectionCounters } from "@corosync/ipc/internal";
import type { RingCounters } from "@corosync/totem/internal";
import { assert, describe, expect, it } from "vitest";
import { addReplayStatistics, addRingStatistics } from "./ring-statistics.ts";

const vector = readFileSync(new URL("../../test/vectors/cmap-stats-udpu.txt", import.meta.url), "utf8");
/** The client in the recording. C identifies a connection by its address in memory. */
const RECORDED_CONNECTION_ID = 0x555dcf76f8c0;
const RECORDED_PID = 22876;

const keys = (statistics: StatisticsMap) => statistics.keys("");

function read(statistics: StatisticsMap, key: string): string | number {
  const found = statistics.get(key);
  assert(found, `${key} is missing`);
  const value = plainValue(found);
  return typeof value === "string" ? value : Number(value);
}

function connection(
  id: number,
  pid: number | null,
): ServerConnection & { counters: ReturnType<typeof newConnectionCounters> } {
  return {
    id,
    credentials: pid === null ? null : { pid, uid: 0, gid: 0 },
    open: true,
    counters: newConnectionCounters(),
    respond: (length) => new ByteSpan(new Uint8Array(length)),
    event: (length) => new ByteSpan(new Uint8Array(length)),
    close: () => {},
  };
}

/** Each counter is the length of its name, plus a fraction. */
const counters = new Proxy({} as RingCounters, { get: (_target, name) => String(name).length + 0.7 });

function ringStatistics(clear = () => {}): StatisticsMap {
  const statistics = new StatisticsMap();
  const groupCounters = () => ({ msg_queue_avail: 3, msg_reserved: 4 });
  addRingStatistics(statistics, { counters: () => counters, groupCounters, clear });
  return statistics;
}

describe("the map of statistics", () => {
  it("has the keys and types of a C node of one client, transport udpu, and our counters (spec quorum 5.2)", () => {
    const statistics = ringStatistics();
    const clients = new ClientStatistics(statistics, (pid) => `p${pid}`);
    clients.opened(protocol.CMAP_SERVICE_ID, connection(RECORDED_CONNECTION_ID, RECORDED_PID));
    const ours = keys(statistics).map((key) => `${key} (${statistics.get(key)?.type})`);
    const lines = vector.split("\n").filter((line) => line.startsWith("stats."));
    const theirs = lines.map((line) => line.slice(0, line.indexOf(" =")));
    expect(ours).toEqual(
      [
        ...theirs,
        "stats.srp.assembly_abandoned (u64)",
        "stats.srp.assembly_dropped (u64)",
        "stats.srp.token_retx (u64)",
      ].sort(),
    );
  });

  it("lists and tracks a family that C lacks only if the prefix names it (spec quorum 5.2)", () => {
    const statistics = ringStatistics();
    const ofC = keys(statistics);
    const { add, delete: remove, prefix } = protocol.TRACK;
    const reported: string[] = [];
    for (const tracked of [null, "stats.", "stats.replay"])
      statistics.track(tracked, add | remove | prefix, ({ key }) => reported.push(`${tracked}: ${key}`));
    addReplayStatistics(statistics, { packets: 7 });
    const others = ["stats.quarantines", "stats.unclean_restart_age", "stats.srp_future.x"];
    for (const key of others) statistics.add(key, { type: "u8", read: () => numberValue("u8", 1) });
    for (const whole of ["", "stats", "stats."]) expect(statistics.keys(whole)).toEqual(ofC);
    expect(reported).toEqual(["stats.replay: stats.replay.rx_refused"]);
    for (const key of others) expect(statistics.keys(key)).toEqual([key]);
    expect(statistics.keys("stats.replay")).toEqual(["stats.replay.rx_refused"]);
    expect(read(statistics, "stats.replay.rx_refused")).toBe(7);
  });

  it("shows what the ring counts, whole numbers only", () => {
    const statistics = ringStatistics();
    expect(statistics.get("stats.srp.mcast_tx")).toEqual({
      type: "u64",
      bytes: Uint8Array.of(8, 0, 0, 0, 0, 0, 0, 0),
    });
    expect(read(statistics, "stats.pg.msg_reserved")).toBe(4);
  });

  it("clears the ring's counters for stats.clear.knet, but not for stats.clear.ipc", () => {
    let cleared = 0;
    const statistics = ringStatistics(() => cleared++);
    statistics.set("stats.clear.knet");
    statistics.set("stats.clear.ipc");
    expect(cleared).toBe(1);
  });

  it("counts what clients do, until it is cleared", () => {
    const statistics = new StatisticsMap();
    const clients = new ClientStatistics(statistics, () => "name");
    const one = connection(1, 7);
    clients.opened(cpg.CPG_SERVICE_ID, one);
    clients.opened(cpg.CPG_SERVICE_ID, connection(2, null));
    const counted = {
      requests: 5,
      eventsWaiting: 3,
      flowControl: FlowControl.offForBulk,
      flowControlCount: 4,
    };
    const others = { invalidRequests: 6, deferred: 7, eventsDelivered: 8, responses: 9, events: 10 };
    Object.assign(one.counters, counted, others);
    const value = (name: string) => read(statistics, `stats.ipcs.service2.7.0x1.${name}`);
    const current = { procname: "name", queueing: 1, queued: 3, flow_control: 1 };
    const totals = {
      requests: 5,
      flow_control_count: 4,
      invalid_request: 6,
      overload: 7,
      sent: 8,
      responses: 9,
      dispatched: 10,
    };
    for (const [name, expected] of Object.entries({ ...current, ...totals }))
      expect(value(name), name).toBe(expected);
    statistics.set("stats.clear.ipc");
    for (const [name, expected] of Object.entries(current)) expect(value(name), name).toBe(expected);
    for (const name of Object.keys(totals)) expect(value(name), name).toBe(0);
  });

  it("removes the keys of a client that has gone, and counts it once as closed", () => {
    const statistics = new StatisticsMap();
    const clients = new ClientStatistics(statistics, () => "name");
    const one = connection(1, 7);
    clients.opened(cpg.CPG_SERVICE_ID, one);
    clients.opened(cpg.CPG_SERVICE_ID, connection(2, null));
    clients.closed(one);
    clients.closed(one);
    expect(keys(statistics).filter((key) => key.includes("service2.7."))).toEqual([]);
    expect(read(statistics, "stats.ipcs.global.active")).toBe(1);
    expect(read(statistics, "stats.ipcs.global.closed")).toBe(1);
  });

  it("keeps the ten latest scheduling misses", () => {
    const statistics = new StatisticsMap();
    const misses = new ScheduleMisses(statistics);
    for (let i = 1; i <= 12; i++) misses.add(1000 + i, i);
    const delays = keys(statistics).filter((key) => key.endsWith(".delay"));
    expect(delays.map((key) => read(statistics, key))).toEqual([12, 11, 10, 9, 8, 7, 6, 5, 4, 3]);
    expect(read(statistics, "stats.schedmiss.0.timestamp")).toBe(1012);
  });

  it("forgets the scheduling misses when they are cleared", () => {
    const statistics = new StatisticsMap();
    const misses = new ScheduleMisses(statistics);
    misses.add(1000, 1);
    statistics.set("stats.clear.schedmiss");
    expect(keys(statistics)).toEqual([]);
    misses.add(1, 2);
    expect(keys(statistics)).toEqual(["stats.schedmiss.0.delay", "stats.schedmiss.0.timestamp"]);
  });

  it("notifies each tracker only of its own added and deleted keys", () => {
    const statistics = new StatisticsMap();
    const { add, delete: remove, prefix } = protocol.TRACK;
    const reported: string[] = [];
    const track = (key: string, type: number) =>
      statistics.track(key, type, (change) => reported.push(`${key}: ${change.event} ${change.key}`));
    track("stats.a", add | remove | prefix);
    track("stats.b", add | remove | prefix);
    track("stats.b.2", add | remove);
    for (const key of ["stats.a.1", "stats.b.1", "stats.b.2"]) {
      statistics.add(key, { type: "u8", read: () => numberValue("u8", 1) });
      statistics.remove(key);
    }
    expect(reported).toEqual([
      "stats.a: add stats.a.1",
      "stats.a: delete stats.a.1",
      "stats.b: add stats.b.1",
      "stats.b: delete stats.b.1",
      "stats.b.2: add stats.b.2",
      "stats.b: add stats.b.2",
      "stats.b.2: delete stats.b.2",
      "stats.b: delete stats.b.2",
    ]);
  });
});
