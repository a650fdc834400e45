import { describe, expect, it } from "vitest";
import * as protocol from "../src/protocol/index.ts";
import { CfgNode } from "./cfg-node.ts";

const { request, regardless, immediate } = protocol.SHUTDOWN_FLAGS;
const OK = 1;
const BUSY = 10;
const ACCESS = 11;
const EXIST = 14;

/** Delivers the pending messages and returns whether the node has shut down. */
function goes(node: CfgNode): boolean {
  node.flush();
  return node.done.includes("shutdown");
}

/** A shutdown that waits for the answer of a new tracker. */
function asking(flag: number, node = new CfgNode()) {
  const [tracker, requester] = [node.client(), node.client()];
  tracker.track();
  requester.tryShutdown(flag);
  return { node, tracker, requester };
}

function askingTwo(node = new CfgNode()) {
  const a = node.client();
  a.track();
  const { tracker: b, requester } = asking(request, node);
  return { node, a, b, requester };
}

describe("a shutdown (spec services-quorum-cmap-cfg 6.4)", () => {
  it("that is immediate asks nobody, and happens even while others are asked", () => {
    const node = new CfgNode();
    const tracker = node.client();
    tracker.track();
    expect(node.client().tryShutdown(request)).toBeNull();
    expect(tracker.asked()).toEqual([request]);
    expect(node.client().tryShutdown(immediate)).toBe(OK);
    expect(tracker.asked()).toEqual([request]);
    expect(goes(node)).toBe(true);
    expect(node.log).toContain("notice Node 1 is stopping at an administrator's request");
  });

  it("is refused while another is being asked about", () => {
    const node = new CfgNode();
    node.client().track();
    expect(node.client().tryShutdown(request)).toBeNull();
    expect(node.client().tryShutdown(regardless)).toBe(EXIST);
    expect(goes(node)).toBe(false);
  });

  it("happens at once when nobody but the requester tracks", () => {
    const node = new CfgNode();
    const client = node.client();
    client.track();
    expect(client.tryShutdown(request)).toBe(OK);
    expect(client.asked()).toEqual([]);
    expect(goes(node)).toBe(true);
  });

  it("waits with its answer until all others have answered", () => {
    const node = new CfgNode();
    const [a, b, requester] = [node.client(), node.client(), node.client()];
    for (const client of [a, b, requester]) client.track();
    expect(requester.tryShutdown(request)).toBeNull();
    expect([a.asked(), b.asked(), requester.asked()]).toEqual([[request], [request], []]);
    expect(node.timers.map(({ ms }) => ms)).toEqual([5_000]);
    expect(a.reply(true)).toBe(OK);
    expect(requester.responses).toHaveLength(1);
    expect(b.reply(true)).toBe(OK);
    expect(requester.error()).toBe(OK);
    expect(node.timers).toEqual([]);
    expect(goes(node)).toBe(true);
  });

  it("is answered before anything that its requester asks after it", () => {
    const node = new CfgNode();
    const [tracker, requester] = [node.client(), node.client()];
    tracker.track();
    expect(requester.tryShutdown(request)).toBeNull();
    expect([requester.tryShutdown(immediate), requester.untrack(), requester.reply(true)]).toEqual([
      "later",
      "later",
      "later",
    ]);
    tracker.reply(false);
    expect(requester.error()).toBe(BUSY);
    expect(requester.untrack()).toBe(OK);
  });

  it("takes its timeout from cfg.shutdown_timeout", () => {
    const node = new CfgNode();
    node.map.setNumber("cfg.shutdown_timeout", "u32", 777);
    node.client().track();
    node.client().tryShutdown(request);
    expect(node.timers.map(({ ms }) => ms)).toEqual([777]);
  });

  it("cannot be answered when nobody asks", () => {
    const node = new CfgNode();
    const tracker = node.client();
    tracker.track();
    expect(tracker.reply(true)).toBe(ACCESS);
  });

  it("is cancelled by one veto", () => {
    const { node, a, b, requester } = askingTwo();
    a.reply(true);
    expect(b.reply(false)).toBe(OK);
    expect(requester.error()).toBe(BUSY);
    expect(goes(node)).toBe(false);
    expect(node.client().reply(true)).toBe(ACCESS);
  });

  it("ignores a veto in regardless mode", () => {
    const { node, tracker, requester } = asking(regardless);
    expect(tracker.asked()).toEqual([regardless]);
    tracker.reply(false);
    expect(requester.error()).toBe(OK);
    expect(goes(node)).toBe(true);
  });

  it("counts the vote of a client that was not asked", () => {
    const { node, requester } = asking(request);
    expect(node.client().reply(true)).toBe(OK);
    expect(requester.error()).toBe(OK);
    expect(goes(node)).toBe(true);
  });

  it("counts only the last vote of a client that was not asked", () => {
    const { node, a, requester } = askingTwo();
    const outsider = node.client();
    for (const yes of [true, true, false]) expect(outsider.reply(yes)).toBe(OK);
    expect(requester.responses).toHaveLength(0);
    a.reply(true);
    expect(requester.error()).toBe(BUSY);
  });

  it.each(["untrack", "close"] as const)(
    "treats a tracker's %s as consent, whatever it had voted",
    (leave) => {
      const { node, a, b, requester } = askingTwo();
      a.reply(false);
      a[leave]();
      expect(requester.responses).toHaveLength(0);
      b.reply(true);
      expect(requester.error()).toBe(OK);
      expect(goes(node)).toBe(true);
    },
  );

  it("is cancelled, with its timer, when its requester disconnects", () => {
    const { node, tracker, requester } = asking(request);
    requester.close();
    expect(node.timers).toEqual([]);
    expect(tracker.reply(true)).toBe(ACCESS);
    expect(goes(node)).toBe(false);
  });

  it("asks those who begin to track meanwhile, too", () => {
    const node = new CfgNode();
    const [a, late, requester] = [node.client(), node.client(), node.client()];
    a.track();
    requester.tryShutdown(request);
    expect(late.track()).toBe(OK);
    expect(late.asked()).toEqual([request]);
    late.track();
    expect(late.asked()).toEqual([request]);
    a.reply(true);
    expect(requester.responses).toHaveLength(0);
    late.reply(true);
    expect(requester.error()).toBe(OK);
  });

  it("asks a tracker again when it resubscribes", () => {
    const { a, b, requester } = askingTwo();
    a.untrack();
    a.track();
    b.reply(true);
    expect(requester.responses).toHaveLength(0);
    a.reply(false);
    expect(requester.error()).toBe(BUSY);
  });

  it("is cancelled at the timeout", () => {
    const { node, tracker, requester } = asking(request);
    node.expireTimers();
    expect(requester.error()).toBe(BUSY);
    expect(goes(node)).toBe(false);
    expect(tracker.asked()).toEqual([request]);
  });

  it("happens at the timeout in regardless mode", () => {
    const { node, requester } = asking(regardless);
    node.expireTimers();
    expect(requester.error()).toBe(OK);
    expect(goes(node)).toBe(true);
  });

  it("counts a changed vote once, and resets the votes for each request", () => {
    const { a, b, requester } = askingTwo();
    a.reply(false);
    a.reply(true);
    b.reply(false);
    expect(requester.error()).toBe(BUSY);
    requester.tryShutdown(request);
    a.reply(true);
    expect(requester.responses).toHaveLength(1);
    b.reply(true);
    expect(requester.error()).toBe(OK);
  });

  it("waits for space in the send queue", () => {
    const node = new CfgNode();
    const [tracker, requester] = [node.client(), node.client()];
    node.room = 0;
    expect(requester.tryShutdown(request)).toBe("later");
    tracker.track();
    requester.tryShutdown(request);
    tracker.reply(true);
    expect(requester.error()).toBe(OK);
    node.token();
    expect(goes(node)).toBe(false);
    node.room = 10;
    node.token();
    expect(goes(node)).toBe(true);
  });

  it("of another node is only logged", () => {
    const node = new CfgNode();
    node.receive(3, protocol.RING_FN.shutdown, new Uint8Array(protocol.SHUTDOWN_MESSAGE_BYTES));
    expect(node.log).toEqual(["notice Node 3 is stopping at an administrator's request"]);
    expect(node.done).toEqual([]);
  });

  it("leaves no timer behind when the service is unloaded", () => {
    const node = new CfgNode();
    node.client().track();
    node.client().tryShutdown(request);
    node.engine.stop!();
    expect(node.timers).toEqual([]);
  });
});
