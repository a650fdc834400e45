import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { History } from "./history.ts";
import type { QuorumKeys } from "./vote-node.ts";

const WAIT = { wait_for_all: 1 };
const TIE = { auto_tie_breaker: 1 };
const HIGHEST = { ...TIE, auto_tie_breaker_node: "highest" };
const LIST = { ...TIE, auto_tie_breaker_node: "1 3 5" };
const LAST_MAN = { last_man_standing: 1 };
const TRACK = { expected_votes_tracking: 1 };
const DOWNSCALE = { allow_downscale: 1 };
const DEVICE = { "device.model": "net", "device.votes": 1 };
const PAIR = { two_node: 1 };

/** Plays the steps on C nodes alone and on the cluster, and compares them after each. A step `=12` names the quorate nodes. */
function compare(votes: number[], keys: QuorumKeys, steps: string[], cNodes: number[], order: number): void {
  const c = new History(
    votes,
    keys,
    () => true,
    order,
    (id) => !cNodes.includes(id),
  );
  const ours = new History(votes, keys, (id) => cNodes.includes(id), order);
  for (const step of steps) {
    if (step.startsWith("=")) expect(`=${ours.quorate}`).toBe(step);
    else for (const cluster of [c, ours]) cluster.play(step);
    expect(ours.seen, step).toEqual(c.seen);
  }
}

describe("quorum and its figures are those of C (spec services-quorum-cmap-cfg 3.5)", () => {
  const someNodes = fc.subarray([1, 2, 3, 4, 5, 6]);
  const ofOne = fc.constantFrom("stop", "kill", "restart", "add", "remove", "expect", "cancel");
  const ofSome = fc.constantFrom("start", "start", "kill", "split", "tear", "heal", "wait", "reload");
  const step = fc.oneof(
    fc.tuple(ofOne, fc.integer({ min: 1, max: 6 })).map(([name, id]) => `${name}:${id}`),
    fc.tuple(ofSome, someNodes).map(([name, ids]) => `${name}:${ids.join("")}`),
  );
  const deviceStep = fc
    .tuple(fc.constantFrom("vote", "wins", "waver"), someNodes)
    .map(([name, ids]) => `${name}:${ids.join("")}`);

  it.each<QuorumKeys>([
    {},
    PAIR,
    WAIT,
    TIE,
    HIGHEST,
    LIST,
    { ...TIE, ...WAIT },
    LAST_MAN,
    { ...LAST_MAN, ...TIE, ...WAIT },
    TRACK,
    DOWNSCALE,
    DEVICE,
    { ...DEVICE, "device.votes": 2 },
  ])("in drawn histories with %j", { tags: "slow" }, async (keys) => {
    const own = "last_man_standing" in keys ? fc.constant(1) : fc.constantFrom(1, 1, 1, 1, 1, 2);
    const votes = fc.array(own, { minLength: 2, maxLength: 6 });
    const steps = fc.array("device.model" in keys ? fc.oneof(step, deviceStep) : step, {
      maxLength: 30,
      size: "max",
    });
    const cNodes = fc.oneof(fc.constant<number[]>([]), someNodes);
    await fc.assert(fc.property(votes, fc.constant(keys), steps, cNodes, fc.nat(5), compare), {
      numRuns: 60,
    });
  });

  it.each<[string, number, QuorumKeys, string]>([
    // The examples of C's votequorum(5).
    ["a majority", 8, {}, "kill:678 =12345 kill:5 ="],
    ["two_node", 2, PAIR, "kill:2 =1 restart:1 = start:2 split:1 =12"],
    ["two_node without the wait", 2, { ...PAIR, wait_for_all: 0 }, "kill:12 start:1 =1"],
    ["wait_for_all", 8, WAIT, "kill:12345678 start:1234567 = start:8 kill:678 =12345"],
    ["last_man_standing", 8, LAST_MAN, "kill:678 wait kill:45 wait kill:3 wait =12 kill:2 ="],
    ["the very last man", 8, { ...LAST_MAN, ...TIE }, "kill:678 wait kill:45 wait kill:3 wait kill:2 =1"],
    ["the lowest id", 8, TIE, "split:1234 =1234"],
    ["the highest id", 8, HIGHEST, "split:1234 =5678"],
    ["a list of tie breakers", 8, LIST, "split:1246 =1246 heal stop:1 split:2346 =2346"],
    ["allow_downscale", 3, DOWNSCALE, "add:4567 start:4567 stop:7 stop:6 stop:5 stop:4 stop:3 =12"],
    ["expected_votes_tracking", 3, TRACK, "add:45 start:45 kill:12345 start:12 = start:3 =123"],
    // Everyday operations.
    ["a node that returns after an override", 4, {}, "kill:1234 start:1 expect:1 =1 start:2 =12"],
    ["an added node", 2, { ...TIE, ...WAIT }, "add:3 =12 start:3 =123"],
    ["a restart among the last men", 3, LAST_MAN, "stop:3 wait restart:2 =12"],
    ["a tie breaker that has moved on", 4, TIE, "stop:1 split:14 start:1 =23"],
    ["tracked votes below the nodelist's", 3, TRACK, "stop:1 add:4 start:4 restart:2 split:13 start:1 ="],
    ["a reload with stale tracked votes", 3, TRACK, "add:45 split:14 start:4 reload =23"],
    ["a device's vote", 2, DEVICE, "split:1 = vote:2 =2"],
    ["a withdrawn vote of a device", 3, DEVICE, "wins:12 split:3 waver:1 ="],
    ["a renewed vote of a device", 3, DEVICE, "wins:12 vote:1 split:3 waver:1 =12"],
    ["an interrupted ring", 4, { ...TIE, ...WAIT }, "split:2 stop:3 restart:2 tear:4"],
    ["a ring that loses and gains members at once", 6, { ...TIE, ...WAIT }, "tear:1235 split:14 =2356"],
  ])("for %s", { tags: "slow" }, (_, size, keys, script) => {
    for (const cNodes of [[], [2, 3]])
      for (const order of [0, 1]) compare(new Array(size).fill(1), keys, script.split(" "), cNodes, order);
  });
});
