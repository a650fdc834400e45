import { ByteSpan } from "@corosync/codec";
import { describe, expect, it, vi } from "vitest";
import { TOTEM_BEHAVIOUR } from "../../src/totem-behaviour.ts";
import { PacketType } from "../../src/wire/header.ts";
import { decodeLivenessProbe, encodeLivenessProbe, isLivenessProbe } from "../../src/wire/liveness-probe.ts";
import { join, mcast } from "./scripted-packets.ts";
import { HEARTBEAT_MS, ringIn, ScriptedRing, type ScriptedRingOptions, TOKEN_MS } from "./scripted-ring.ts";

const GROWING = { maxWindowScale: 12 };
const NOTICE_PACKETS = 3;

/** Node 2 of three, which has just passed the token on. */
function waiting(
  options: ScriptedRingOptions = {},
  ring = ringIn("operational", { nodeId: 2, settings: GROWING, ...options }),
) {
  let seq = 0;
  /** Receives new packets after `ms`, and returns the nodes to which a progress notice is then sent. */
  const noticesAfter = (ms: number, packets = NOTICE_PACKETS) => {
    ring.pass(ms).forget();
    for (let i = 0; i < packets; i++) ring.receive(mcast(1, ring.ring.ringId, ++seq, "m"));
    return ring.ofType(PacketType.holdCancel).flatMap(({ to, bytes }) => {
      const packet = new ByteSpan(bytes);
      return isLivenessProbe(packet) && decodeLivenessProbe(packet).sentMs === Infinity ? to : [];
    });
  };
  return { ring, noticesAfter };
}

function expectTokenLossAfter(ring: ScriptedRing, ms: number): void {
  expect(ring.pass(ms - 1).ring.state).toBe("operational");
  expect(ring.pass(1).ring.state).toBe("gather");
}

describe("a progress notice (spec totem 10.10)", () => {
  it("is sent to the other members when packets arrive a quarter of the timeout after the token", () => {
    const { noticesAfter } = waiting();
    expect(noticesAfter(TOKEN_MS / 4 - 1)).toEqual([]);
    expect(noticesAfter(1, 1)).toEqual([1, 3]);
  });

  it("is repeated at most once in an eighth of the timeout", () => {
    const { noticesAfter } = waiting();
    noticesAfter(TOKEN_MS / 4);
    expect(noticesAfter(TOKEN_MS / 8 - 1)).toEqual([]);
    expect(noticesAfter(1, 1)).toEqual([1, 3]);
  });

  it("needs enough packets since the last notice, and duplicates do not count", () => {
    const { ring, noticesAfter } = waiting();
    noticesAfter(TOKEN_MS / 4);
    expect(noticesAfter(TOKEN_MS / 4, NOTICE_PACKETS - 1)).toEqual([]);
    expect(ring.receive(mcast(1, ring.ring.ringId, 1, "m")).sent).toEqual([]);
    expect(noticesAfter(0, 1)).toEqual([1, 3]);
  });

  it("does not count the packets before the token's last visit", () => {
    const { ring, noticesAfter } = waiting();
    noticesAfter(0, 10);
    ring.token({ seq: 10 });
    expect(noticesAfter(TOKEN_MS / 4, 1)).toEqual([]);
  });

  it.each([
    { packets: 50, notices: [] },
    { packets: 51, notices: [1, 3] },
  ])(
    "is sent to $notices with a fixed window of 50, after a rotation of $packets packets",
    ({ packets, notices }) => {
      const { ring, noticesAfter } = waiting({ settings: {} });
      noticesAfter(0, packets);
      ring.token({ seq: packets });
      expect(noticesAfter(TOKEN_MS / 4)).toEqual(notices);
    },
  );

  it("is not sent in a ring with a C member", () => {
    const ring = new ScriptedRing({ nodeId: 2, settings: GROWING, peers: [1, 3] }).start(0).agree([1, 2, 3]);
    ring.receive(join({ from: 3, processors: [1, 2, 3], ringSequence: 0, isFromC: true }));
    ring.commit().recover().install();
    expect(waiting({}, ring).noticesAfter(TOKEN_MS / 4)).toEqual([]);
  });

  it("is not sent for the packets that have waited during a pause of a whole timeout", () => {
    const { ring } = waiting();
    ring.nowMs += TOKEN_MS;
    for (let seq = 1; seq <= NOTICE_PACKETS; seq++) ring.receive(mcast(1, ring.ring.ringId, seq, "m"));
    expect(ring.sent).toEqual([]);
  });

  it("is not sent after 64 timeouts", () => {
    const { noticesAfter } = waiting();
    for (let i = 0; i < 128; i++) expect(noticesAfter(TOKEN_MS / 2)).toEqual([1, 3]);
    expect(noticesAfter(TOKEN_MS / 2)).toEqual([]);
  });

  it.each([
    { timer: "token", settings: GROWING, timeoutMs: TOKEN_MS },
    { timer: "heartbeat", settings: { ...GROWING, heartbeatFailuresAllowed: 2 }, timeoutMs: HEARTBEAT_MS },
  ])("restarts its sender's $timer timeout", ({ settings, timeoutMs }) => {
    const { ring, noticesAfter } = waiting({ settings });
    noticesAfter(timeoutMs / 4);
    expectTokenLossAfter(ring, timeoutMs);
  });

  it("restarts the timeouts of the transport's links", () => {
    const restartLinkTimeouts = vi.fn();
    waiting({ environment: { restartLinkTimeouts } }).noticesAfter(TOKEN_MS / 4);
    expect(restartLinkTimeouts).toHaveBeenCalledOnce();
  });

  it("puts off token retransmissions and stability probes", () => {
    const { ring, noticesAfter } = waiting({ peers: [1, 3] });
    noticesAfter(TOKEN_MS / 2 - 10);
    expect(ring.forget().pass(TOKEN_MS / 4 - 1).sent).toEqual([]);
    expect(ring.pass(1).tokens).toHaveLength(1);
  });

  it.each([
    { what: "a notice", fields: {}, timeoutMs: TOKEN_MS },
    { what: "an answer", fields: { sentMs: 0 }, timeoutMs: TOKEN_MS - 1000 },
    { what: "a probe", fields: { isAnswer: false }, timeoutMs: TOKEN_MS - 1000 },
    {
      what: "a notice of another ring",
      fields: { ringId: { representative: 1, sequence: 1 } },
      timeoutMs: TOKEN_MS - 1000,
    },
  ])("leaves a member $timeoutMs ms of its token timeout, if it receives $what", ({ fields, timeoutMs }) => {
    const ring = ringIn("operational", { nodeId: 2, behaviour: TOTEM_BEHAVIOUR }).pass(1000);
    const notice = {
      sender: 3,
      isAnswer: true,
      tokenOverdue: false,
      needsWitnesses: false,
      ringId: ring.ring.ringId,
      sentMs: Infinity,
      failureTimeoutMs: 0,
      tokenTimeoutMs: TOKEN_MS,
      unresponsive: new Map(),
    };
    expectTokenLossAfter(ring.receive(encodeLivenessProbe({ ...notice, ...fields })), timeoutMs);
  });
});
