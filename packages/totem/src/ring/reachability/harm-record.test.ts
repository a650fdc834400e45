import { describe, expect, it } from "vitest";
import { FAILOVER_MS, QUARANTINE_MS, START_MS, situation } from "../../../test/situation.ts";
import { HarmRecord, type Interval } from "./harm-record.ts";

const REPEATED_LIMIT_MS = (9 / 8) * FAILOVER_MS;
const SINGLE_LIMIT_MS = 3 * FAILOVER_MS;

/** The record of a node that has just joined, with a clock. */
class Node extends HarmRecord {
  nowMs = START_MS;

  constructor() {
    super();
    this.join();
  }

  pass(elapsedMs: number, interval: Partial<Interval> = {}): this {
    this.nowMs += elapsedMs;
    const { nowMs } = this;
    this.record(
      { elapsedMs, stalledMs: 0, isFaulty: false, misses: 0, heardMs: nowMs, ...interval },
      situation({ nowMs }),
    );
    return this;
  }

  stall(ms: number): this {
    return this.pass(ms, { stalledMs: ms, isFaulty: true });
  }

  staySilent(ms: number, heardMs = 0): this {
    return this.pass(ms, { isFaulty: true, heardMs });
  }

  answer(): this {
    this.answered();
    return this;
  }

  join(): this {
    this.joined(this.nowMs);
    return this;
  }

  fail(lastTokenMs = this.nowMs): this {
    this.left(situation());
    this.failed(lastTokenMs, situation({ nowMs: this.nowMs }));
    return this;
  }
}

describe("the penalty for stalls (spec totem 6.8)", () => {
  it("leads to an accusation at three failovers in a single outage", () => {
    const node = new Node()
      .answer()
      .stall(1000)
      .stall(SINGLE_LIMIT_MS - 1001);
    expect(node.accusation).toBeNull();
    expect(node.stall(1).accusation).toBe("stalls");
  });

  it("leads to an accusation at 9/8 of a failover in repeated outages", () => {
    const node = new Node()
      .stall(1000)
      .answer()
      .stall(REPEATED_LIMIT_MS - 1001);
    expect(node.accusation).toBeNull();
    expect(node.answer().pass(1, { stalledMs: 1 }).accusation).toBe("stalls");
  });

  it("does not take a stall before or after the only fault for another outage", () => {
    const node = new Node().pass(1, { stalledMs: 1 }).answer().stall(REPEATED_LIMIT_MS);
    expect(node.answer().pass(1, { stalledMs: 1 }).accusation).toBeNull();
  });

  it("falls by a tenth of the time without a stall", () => {
    const node = new Node().stall(1000);
    expect(node.pass(9990).isClear).toBe(false);
    expect(node.pass(20).isClear).toBe(true);
  });

  it("forgets earlier outages once it is zero", () => {
    const node = new Node().stall(1000).answer().pass(10_000);
    expect(node.stall(REPEATED_LIMIT_MS).accusation).toBeNull();
  });

  it("does not grow through loss that stalls nothing", () => {
    expect(new Node().pass(SINGLE_LIMIT_MS, { isFaulty: true }).isClear).toBe(true);
  });

  it("is cut to half a failover by a first failure, which leaves time to rejoin", () => {
    const node = new Node().stall(FAILOVER_MS).fail().answer();
    expect(node.stall(REPEATED_LIMIT_MS - FAILOVER_MS / 2 - 1).accusation).toBeNull();
    expect(node.stall(1).accusation).toBe("stalls");
  });

  it("is not cut by a failure that follows repeated outages", () => {
    const node = new Node()
      .stall(1)
      .answer()
      .stall(REPEATED_LIMIT_MS - 2);
    expect(node.fail().stall(1).accusation).toBe("stalls");
  });

  it("asserts that no time is negative", () => {
    expect(() => new Node().pass(-1)).toThrow("-1 ms");
    expect(() => new Node().pass(1, { stalledMs: -1 })).toThrow("-1 ms");
    expect(() => new Node().pass(0)).not.toThrow();
  });
});

describe("a failure (spec totem 6.8)", () => {
  const returned = () => new Node().fail().join();

  it("is no harm the first time, however often it is reported", () => {
    expect(new Node().fail().fail(0).isClear).toBe(true);
  });

  it("leads to an accusation within the quarantine time of the return from another one", () => {
    expect(returned().fail(START_MS + QUARANTINE_MS - 1).accusation).toBe("failures");
    expect(returned().fail(START_MS + QUARANTINE_MS).accusation).toBeNull();
  });

  it("is measured from the node's return, and not from a later ring", () => {
    expect(returned().pass(QUARANTINE_MS).join().fail().accusation).toBeNull();
  });

  it("begins a new series after a stable time", () => {
    expect(returned().pass(QUARANTINE_MS).fail().join().fail().accusation).toBe("failures");
  });
});

describe("an accusation (spec totem 6.8)", () => {
  const accused = () => new Node().stall(SINGLE_LIMIT_MS);

  it("ends one quarantine time after the last fault, and leaves no penalty", () => {
    const node = accused().pass(1000, { isFaulty: true });
    expect(node.pass(QUARANTINE_MS - 1)).toMatchObject({ accusation: "stalls", isClear: false });
    expect(node.pass(1)).toMatchObject({ accusation: null, isClear: true });
  });

  it("ends with a pardon, which leaves a penalty of half a failover", () => {
    const node = accused();
    node.pardon(situation());
    expect(node.stall(SINGLE_LIMIT_MS - FAILOVER_MS / 2 - 1).accusation).toBeNull();
    expect(node.stall(1).accusation).toBe("stalls");
  });

  it("is prolonged only by at least half of the worst loss", () => {
    const lossy = () => accused().pass(1, { isFaulty: true, misses: 20 });
    expect(lossy().pass(QUARANTINE_MS, { isFaulty: true, misses: 10 }).accusation).toBe("stalls");
    expect(lossy().pass(QUARANTINE_MS, { isFaulty: true, misses: 9 }).accusation).toBeNull();
  });

  it("keeps its first reason", () => {
    expect(accused().fail().join().fail().accusation).toBe("stalls");
  });

  it("ends one quarantine time after the node was last heard", () => {
    const node = accused().pass(1000);
    const heardMs = node.nowMs;
    expect(node.staySilent(QUARANTINE_MS - 1, heardMs).accusation).toBe("stalls");
    expect(node.staySilent(1, heardMs).accusation).toBeNull();
  });

  it.each([
    { failures: 2, times: 1 },
    { failures: 3, times: 2 },
    { failures: 7, times: 4 },
  ])("of $failures failures ends after a silence of $times quarantine times", ({ failures, times }) => {
    const node = new Node();
    for (let i = 0; i < failures; i++) node.join().fail();
    expect(node.staySilent(times * QUARANTINE_MS - 1).accusation).toBe("failures");
    expect(node.staySilent(1).accusation).toBeNull();
  });
});
