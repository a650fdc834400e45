import { describe, expect, it } from "vitest";
import { Host, type LinkPolicy } from "../src/host.ts";
import { QueueDelay } from "../src/queue-delay.ts";
import { first, losePings, newLink, upLink } from "./single-link.ts";

interface Condition {
  readonly priority?: number;
  readonly rttMs?: number;
  readonly lost?: number;
  readonly is?: "down" | "refused" | "slow";
}

/** A host with links 1, 2, … in these conditions. Link 0 is not configured. */
function hostWith(conditions: readonly Condition[] = [{}], policy: LinkPolicy = "passive"): Host {
  const host = new Host(2);
  const prompt = new QueueDelay();
  prompt.answered(0, 0, [], false);
  for (const [i, { priority = 1, rttMs = 0, lost = 0, is }] of conditions.entries()) {
    const link = upLink(rttMs, newLink({ priority }, i + 1));
    host.links[link.number] = link;
    losePings(link, lost);
    if (is === "slow") link.queue.answered(0, 500, [prompt], true);
    else if (is !== undefined) link[is](0);
  }
  host.compareLinks(500);
  host.choose(policy);
  return host;
}

const DOWN: Condition = { is: "down" };
const REFUSED: Condition = { is: "refused" };
const SLOW: Condition = { is: "slow" };
const LOSSY: Condition = { lost: 4 };

describe("the choice of links (spec knet 5.6, 5.7)", () => {
  it.each<[LinkPolicy, string, Condition[], number[]]>([
    ["passive", "takes the first of the highest priority", [{}, { priority: 5 }, { priority: 5 }], [2]],
    ["passive", "puts soundness before priority", [{ ...LOSSY, priority: 5 }, {}], [2]],
    ["passive", "prefers loss to refusal", [REFUSED, LOSSY], [2]],
    ["passive", "keeps a link if all refuse", [REFUSED, REFUSED], [1]],
    ["passive", "does not compare with a link that is down", [LOSSY, { lost: 3 }, DOWN], [1]],
    ["passive", "leaves a lossy link for one about as long", [{ ...LOSSY, rttMs: 80 }, { rttMs: 92 }], [2]],
    ["passive", "does not leave it for a longer one", [{ ...LOSSY, rttMs: 80 }, { rttMs: 93 }], [1]],
    ["passive", "does not leave a slow link for a longer one", [SLOW, { rttMs: 30 }], [1]],
    ["rr", "prefers slow links to a lossy one", [LOSSY, SLOW, SLOW], [2, 3]],
    ["rr", "uses all sound links", [DOWN, REFUSED, SLOW, LOSSY, {}, {}], [5, 6]],
    ["active", "uses all that are up", [DOWN, REFUSED, SLOW, LOSSY, {}], [2, 3, 4, 5]],
  ])("%s %s", (policy, _, conditions, numbers) => {
    expect(hostWith(conditions, policy).active.map(({ number }) => number)).toEqual(numbers);
  });

  it("marks only the chosen link as used", () => {
    expect(hostWith([{}, {}]).links.flatMap((link) => link!.queue.wasUsed)).toEqual([true, false]);
  });

  it("reports a change when one link replaces another", () => {
    const host = hostWith([{}, {}, REFUSED], "rr");
    expect(host.choose("rr")).toBe(false);
    host.links[2]!.refused();
    host.links[3]!.answered(0, 0);
    expect(host.choose("rr")).toBe(true);
    expect(host.active).toEqual([host.links[1], host.links[3]]);
  });

  it("forgets a host's messages and compression when its last link fails", () => {
    const host = hostWith([{}, {}]);
    host.window.takeMessage(5);
    const fail = (number: number) => {
      host.compression = 7;
      host.links[number]!.down(0);
      host.choose("passive");
      return { newest: host.window.newest, compression: host.compression };
    };
    expect(fail(1)).toEqual({ newest: 5, compression: 7 });
    expect(fail(2)).toEqual({ newest: 0, compression: 0 });
    expect(fail(2), "learned while unreachable").toEqual({ newest: 0, compression: 7 });
  });
});

describe("a host", () => {
  it.each([
    [[REFUSED, DOWN], true],
    [[REFUSED, {}], false],
    [[DOWN], false],
  ])("with the links %j refuses: %s", (conditions, refuses) => {
    expect(hostWith(conditions).refuses).toBe(refuses);
  });

  it("finds a link by its address, and the others that are up", () => {
    const host = hostWith([{}, {}, DOWN]);
    expect(host.otherLinks(host.linkFrom("10.0.2.2")!)).toEqual([host.links[1]]);
  });

  it("that has answered must answer that round on its other links, in the time that their length allows", () => {
    const host = hostWith([{}, { rttMs: 30 }]);
    const link = host.links[2]!;
    link.checked(101);
    host.answered(100, 105);
    expect(first((waitedMs) => link.loss.overdue(105 + waitedMs) > 0)).toBe(10 + 2 * 30);
  });

  it("is checked at most every 10 ms, and counts as being checked for a second", () => {
    const host = hostWith();
    expect(host.takeCheck(100)).toBe(true);
    expect(first((nowMs) => host.takeCheck(nowMs))).toBe(110);
    expect(first((nowMs) => !host.isBeingChecked(nowMs))).toBe(1110);
  });

  it("that has answered a round on one link may be pinged again on all", () => {
    const host = hostWith([{}, {}]);
    const link = host.links[2]!;
    link.checked(101);
    link.checked(111);
    expect(link.pings.isOpen(112)).toBe(false);
    host.answered(100, 112);
    expect(link.pings.isOpen(112)).toBe(true);
  });

  it.each([
    [10, false],
    [20, true],
    [25, false],
  ])("has answered one of the last three requested pings with that of %i ms: %s", (sentMs, hasAnswer) => {
    const host = hostWith();
    for (const nowMs of [10, 20, 30, 40]) expect(host.takeRequestedAnswer([nowMs])).toBe(false);
    host.answered(sentMs, 45);
    expect(host.takeRequestedAnswer([50])).toBe(hasAnswer);
    expect(host.takeRequestedAnswer([60])).toBe(false);
  });
});

describe("after message 5 at 1000 ms, a host's messages (spec knet 6.3)", () => {
  type Ping = readonly [sequence: number, nowMs: number];

  function heardHost(host = hostWith()): Host {
    host.heard(5, 1000);
    host.window.takeMessage(5);
    return host;
  }

  it.each<[string, "pinged" | "provenPinged", boolean, ...Ping[]]>([
    ["are forgotten at a ping with 0", "pinged", true, [0, 1051]],
    ["are kept if the first message has overtaken that ping", "pinged", false, [0, 1050]],
    ["are forgotten if it follows a ping with a number", "pinged", true, [5, 1001], [0, 1002]],
    ["are forgotten when the numbers stay behind", "pinged", true, [4, 2000], [4, 3000]],
    ["are kept if a ping may have waited in a queue", "pinged", false, [4, 2999]],
    ["are kept while other pings are current", "pinged", false, [5, 3000], [4, 4000]],
    ["are kept at a ping with 0 if restarts are proven", "provenPinged", false, [0, 3000]],
    ["are forgotten when a proven host goes back", "provenPinged", true, [4, 3000]],
    ["are kept while its other pings are current", "provenPinged", false, [5, 3000], [4, 4000]],
  ])("%s", (_, kind, isForgotten, ...pings) => {
    const host = heardHost();
    for (const ping of pings) host[kind](host.links[1]!, ...ping);
    expect(host.window.takeMessage(5)).toBe(isForgotten);
    expect(host.hasRestarted).toBe(isForgotten && kind === "pinged");
  });

  it.each([
    [[6], false],
    [[6, 6], false],
    [[6, 7], true],
  ])("are forgotten after the untimed pings %j: %s", (sequences, isForgotten) => {
    const host = heardHost();
    for (const sequence of sequences) host.forcePinged(sequence, 1000);
    expect(host.window.takeMessage(5)).toBe(isForgotten);
  });

  it("are kept if one came between two copies of the last untimed ping", () => {
    const host = hostWith();
    host.forcePinged(4, 999);
    heardHost(host).forcePinged(4, 1001);
    host.forcePinged(6, 1002);
    expect(host.window.takeMessage(5)).toBe(false);
  });
});

it("a new host is unreachable, and does not count as restarted before its first message", () => {
  const host = new Host(2);
  expect(host).toMatchObject({ reachable: false, hasRestarted: false });
  host.restarted();
  expect(host.hasRestarted).toBe(false);
});
