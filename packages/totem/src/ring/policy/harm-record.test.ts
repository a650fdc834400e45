import { describe, expect, it } from "vitest";
import { type Facts, QUARANTINE_MS, START_MS, situation } from "../../../test/situation.ts";
import { HarmRecord, type Interval } from "./harm-record.ts";

/** The penalty at which a peer is accused: a failover of 8 s plus the margin of 8 s, minus the allowed pause of 3 s. */
const LIMIT_MS = 13_000;
const CLEAN = { misses: 0, isDown: false, hasMissedLast: false, hasRecovered: true };
const missed = (misses: number) => ({ ...CLEAN, misses, hasMissedLast: true, hasRecovered: false });

class Record extends HarmRecord {
  #nowMs = START_MS;

  after(ms: number, interval: Partial<Interval> = {}, facts: Facts = {}): this {
    this.#nowMs += ms;
    const now = situation({ nowMs: this.#nowMs, ...facts });
    this.record({ excessMs: 0, deliveredMs: 0, isSuspect: true, probes: CLEAN, ...interval }, now);
    return this;
  }

  stall(excessMs: number, facts: Facts = {}): this {
    return this.after(excessMs, { excessMs, probes: missed(10) }, facts);
  }

  deliver(deliveredMs: number): this {
    return this.after(deliveredMs, { deliveredMs });
  }
}

describe("a penalty (spec totem 6.8)", () => {
  it.each([
    { facts: {}, limitMs: LIMIT_MS },
    { facts: { failoverMs: 66_000, allowedPauseMs: 30_000 }, limitMs: 44_000 },
  ])("leads to an accusation at $limitMs ms with $facts", ({ facts, limitMs }) => {
    const record = new Record().stall(limitMs - 1, facts);
    expect(record.isAccused).toBe(false);
    expect(record.stall(1, facts).isAccused).toBe(true);
  });

  it("falls by a second for each second of delivery, and at no other time", () => {
    const record = new Record().stall(4000).after(60_000).deliver(3999);
    expect(record.isClear).toBe(false);
    expect(record.deliver(1).isClear).toBe(true);
  });

  it("is not forgiven in advance", () => {
    expect(new Record().deliver(60_000).stall(LIMIT_MS).isAccused).toBe(true);
  });

  it.each([{ excessMs: -1 }, { deliveredMs: -1 }])("asserts against %o", (interval) => {
    expect(() => new Record().after(0, interval)).toThrow("a probe interval has an invalid duration");
  });
});

describe("an accusation (spec totem 6.8)", () => {
  const accused = () => new Record().stall(LIMIT_MS);

  it("ends after the quarantine time without a fault, and leaves no penalty", () => {
    const record = accused().after(QUARANTINE_MS - 1);
    expect(record.isClear).toBe(false);
    expect(record.after(1).isClear).toBe(true);
  });

  it("does not end before five probes in a row have been answered", () => {
    expect(accused().after(QUARANTINE_MS, { probes: { ...CLEAN, hasRecovered: false } }).isAccused).toBe(
      true,
    );
  });

  it.each([
    { what: "half the loss", interval: { probes: missed(5) }, stays: true },
    { what: "a lighter loss", interval: { probes: missed(4) }, stays: false },
    { what: "a short outage", interval: { probes: { ...missed(15), isDown: true } }, stays: false },
    { what: "a long outage", interval: { probes: { ...missed(16), isDown: true } }, stays: true },
    { what: "old misses", interval: { probes: { ...CLEAN, misses: 10 } }, stays: false },
    { what: "a loss that all paths have", interval: { probes: missed(10), isSuspect: false }, stays: false },
  ])("is renewed by $what: $stays", ({ interval, stays }) => {
    expect(
      accused()
        .after(1, interval)
        .after(QUARANTINE_MS - 1).isAccused,
    ).toBe(stays);
  });
});
