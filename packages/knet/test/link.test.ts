import { describe, expect, it } from "vitest";
import { count, type Link, LinkCounters, TICK_MS } from "../src/link.ts";
import { first, losePings, newLink, upLink } from "./single-link.ts";

function failedLink(): Link {
  const link = upLink();
  link.down(0);
  return link;
}

describe("a link comes up (spec knet 5)", () => {
  it.each([
    ["with more answers than the pong count", newLink, [1, 2, 3], 0, 3],
    ["with answers that take the whole timeout", newLink, [1, 2, 3], 2000, 3],
    ["not with slower ones", newLink, [1, 2, 3], 2001, undefined],
    ["not twice", upLink, [1, 2, 3], 0, undefined],
    ["after a failure, with one answer per interval", failedLink, [1000, 1700, 1701, 2401, 2402], 0, 2402],
  ])("%s", (_, create, pingsMs, rttMs, decisiveMs) => {
    const link = create();
    expect(pingsMs.find((sentMs) => link.answered(sentMs, sentMs + rttMs))).toBe(decisiveMs);
  });

  it.each([1, Number.NaN, Number.NEGATIVE_INFINITY])(
    "not by an answer with the impossible time %d",
    (sentMs) => {
      const link = newLink();
      expect(link.answered(sentMs, 0)).toBe(false);
      expect(link.answers).toBe(false);
      expect(() => link.up()).toThrow("the host has not answered a ping");
    },
  );

  it("with no fault, and a route to its host alone", () => {
    const link = newLink();
    expect(link).toMatchObject({ isRefused: false, isAvoided: false, isLossy: false });
    expect(upLink(0, link)).toMatchObject({ connected: true, answers: true });
    expect(link.route).toEqual({ link: 0, links: [link], hostIds: [2] });
  });
});

it("a link is on probation from a failure until it answers six pings in a row, or is up (spec knet 5.7)", () => {
  const link = newLink();
  link.down(0);
  expect(link.isOnProbation).toBe(false);
  upLink(0, link).down(0);
  const passes = (sentMs: number) => {
    link.checked(sentMs);
    if (sentMs !== 5) link.answered(sentMs, sentMs);
    return !link.isOnProbation;
  };
  expect(first(passes)).toBe(11);
  link.down(20);
  expect(link.isOnProbation).toBe(true);
  expect(upLink(0, link).isOnProbation).toBe(false);
});

describe("a link goes down", () => {
  it.each([
    ["after the timeout and two round trips", () => upLink(30), 2060],
    ["no sooner than after two ticks", () => upLink(0, newLink({ pongTimeoutMs: 1 })), 2 * TICK_MS],
    ["not twice", failedLink, null],
  ])("%s", (_, create, lostMs) => {
    const link = create();
    expect(first((nowMs) => link.isLost(nowMs))).toBe(lostMs);
  });

  it.each([
    [0, 2700],
    [990, 3000],
  ])("later after a pause of this process: last answer at %i ms, down at %i ms", (answeredMs, lostMs) => {
    const link = upLink();
    link.answered(answeredMs, answeredMs);
    link.extendTimeouts(700, 1000);
    expect(first((nowMs) => link.isLost(nowMs))).toBe(lostMs);
  });

  it("and records a bounded number of failures, but only if it was up", () => {
    const link = newLink();
    const timesMs = Array.from({ length: 40 }, (_, i) => i);
    for (const nowMs of timesMs) expect(upLink(0, link).down(nowMs)).toBe(true);
    expect(link.down(50)).toBe(false);
    expect(link.failuresMs).toEqual(timesMs.slice(-32));
    expect(link.counters).toMatchObject({ ups: 40, downs: 40 });
  });
});

describe("the next ping is due", () => {
  const INTERVAL = 900 - TICK_MS + 1;
  it.each([
    ["in the last tick of the interval", upLink, 0, true, INTERVAL],
    ["after two round trips without an answer", () => upLink(100), null, true, 201],
    ["no sooner than the window allows a repetition", upLink, null, true, 150],
    ["at the interval without repetitions", upLink, null, false, INTERVAL],
    ["at the interval while the link is down", newLink, null, true, INTERVAL],
    ["at once when a new link has answered", newLink, 0, true, 0],
    ["at the interval if that answer was too slow", () => newLink({ pongTimeoutMs: 5 }), 6, true, INTERVAL],
    ["at the interval when a link returns", failedLink, 0, true, INTERVAL],
  ])("%s", (_, create, rttMs, repeats, dueMs) => {
    const link = create();
    link.pinged(1000);
    if (rttMs !== null) link.answered(1000, 1000 + rttMs);
    expect(first((waitedMs) => link.isPingDue(1000 + waitedMs, repeats))).toBe(dueMs);
  });

  it.each([
    ["sooner before the link has been up", [], false, 500],
    ["sooner after its first failure", [0], false, 500],
    ["at the interval when it has returned", [0], true, 900],
    ["at the interval if it fails again within the timeout", [0, 1999], false, 900],
    ["sooner if it has lasted that long", [0, 0, 2000], false, 500],
  ])("with an interval for a link that is down: %s", (_, uptimesMs, isUp, intervalMs) => {
    const link = newLink({ downPingIntervalMs: 500 });
    for (const [i, uptimeMs] of uptimesMs.entries()) {
      const [sinceMs, untilMs] = [10_000 * i, 10_000 * i + uptimeMs];
      link.answered(sinceMs, sinceMs);
      link.up();
      link.answered(untilMs, untilMs);
      link.down(untilMs + 2000);
    }
    link.pinged(50_000);
    if (isUp) {
      link.answered(50_000, 50_000);
      link.up();
    }
    expect(first((waitedMs) => link.isPingDue(50_000 + waitedMs, false))).toBe(intervalMs - TICK_MS + 1);
  });
});

describe("a link on which the host pings us but does not answer", () => {
  const ignorePing = (link: Link, nowMs: number) => {
    link.pinged(nowMs);
    return link.pingReceived(nowMs);
  };

  it("is one-way until the host is silent for three intervals, or answers", () => {
    const link = newLink();
    expect(first(() => ignorePing(link, 100))).not.toBeNull();
    expect(first((silentMs) => !link.isOneWay(100 + silentMs))).toBe(3 * 900 + TICK_MS);
    expect(link.pongReceived()).toBe(true);
    expect(link.isOneWay(100)).toBe(false);
  });

  it("is not one-way after an outage that is shorter than three long intervals", () => {
    const link = newLink({ pingIntervalMs: 7500 });
    link.pingReceived(0);
    for (let ms = 1000; ms < 20_000; ms += 1000) link.pinged(ms);
    expect(link.pingReceived(20_000)).toBe(false);
  });

  it("is not one-way if the host is silent in between", () => {
    const link = newLink();
    expect(first((n) => ignorePing(link, 3000 * n))).toBeNull();
  });
});

describe("the loss of a link (spec knet 5.7)", () => {
  function afterLosing(pings: number): Link {
    const link = upLink();
    losePings(link, pings);
    link.checked(10);
    link.answered(10, 10);
    return link;
  }

  it("makes it lossy from four pings on, until one is left", () => {
    expect(afterLosing(3).measureLoss(10)).toBe(false);
    const link = afterLosing(4);
    expect(link.measureLoss(10)).toBe(true);
    expect(link).toMatchObject({ isLossy: true, lossPercent: 67 });
    const changes = [1, 2, 3].map((sentMs) => {
      link.answered(sentMs, 10);
      return link.measureLoss(10);
    });
    expect(changes).toEqual([false, false, true]);
  });

  it("is neither judged nor counted while it is down", () => {
    const link = afterLosing(4);
    link.down(10);
    expect(link.measureLoss(10)).toBe(false);
    losePings(link, 3);
    expect(link.loss.overdue(10)).toBe(4);
  });

  it.each(["down", "excuseSilence"] as const)("does not include the silence before %s", (event) => {
    const link = upLink();
    losePings(link, 4);
    link[event](10);
    expect(link.loss.overdue(10)).toBe(0);
  });

  it("has it avoided from when it is far worse than the best until it is about as good", () => {
    const link = upLink();
    const avoided = [9, 10, 5, 4, 9].map((overdue) => {
      link.compareOverdue(overdue, 3);
      link.judge([]);
      return link.isAvoided;
    });
    expect(avoided).toEqual([false, true, true, false, false]);
  });
});

it("a link trusts the connected socket only after an answer to it", () => {
  const link = upLink();
  expect(link.acceptsConnected).toBe(false);
  link.connectedPingAnswered();
  expect(link.acceptsConnected).toBe(true);
});

describe("the counters of a link", () => {
  it("average the recent round trips, and leave the link its own average when they are cleared", () => {
    const link = newLink();
    for (const [i, rttMs] of [10, 50, 20].entries()) link.answered(50 * i, 50 * i + rttMs);
    expect(link.counters).toMatchObject({
      latencyMinUs: 10_000,
      latencyMaxUs: 30_000,
      latencyMeanUs: 25_000,
    });
    link.counters.clear();
    expect(link.latencyUs).toBe(25_000);
  });

  it("count a pause of the host once, however many pings have waited for it", () => {
    const link = newLink({ latencySamples: 100 });
    for (let sentMs = 0; sentMs < 9; sentMs++) link.answered(sentMs, sentMs);
    for (const sentMs of [1000, 1010, 1200, 1500]) link.answered(sentMs, 2000);
    expect(link.counters.latencyMaxUs).toBe(100_000);
  });

  it("add up traffic until they are cleared", () => {
    const { counters } = failedLink();
    for (const traffic of [counters.tx.data, counters.tx.data, counters.rx.ping]) count(traffic, 100);
    counters.txErrors.ping++;
    expect(counters).toMatchObject({ tx: { data: { packets: 2, bytes: 200 } }, txErrors: { ping: 1 } });
    counters.clear();
    expect(counters).toEqual({ ...new LinkCounters(), configurations: 0, latencyMinUs: 0 });
  });
});
