import { describe, expect, it } from "vitest";
import { TOTEM_BEHAVIOUR } from "../../src/totem-behaviour.ts";
import { join, mcast } from "./scripted-packets.ts";
import { ringIn, ScriptedRing } from "./scripted-ring.ts";

const OLD_RING = { representative: 1, sequence: 5 };

/** A ring of 1, 2 and 3, as node 2, that loses node 1 and installs the ring of the rest. */
function installedAfter(prepare: (ring: ScriptedRing) => void): ScriptedRing {
  const ring = ringIn("operational", { nodeId: 2 });
  prepare(ring);
  const entry = () => ({ ringId: OLD_RING, received: false });
  ring.agree([1, 2, 3], [1]).commit(entry).recover(entry).forget();
  for (let i = 0; i < 8 && ring.ring.state === "recovery"; i++) ring.token();
  expect(ring.ring.state).toBe("operational");
  return ring;
}

describe("entering OPERATIONAL (spec totem 9)", () => {
  it("delivers up to the first hole, reports the transitional change, delivers the rest, reports the regular one", () => {
    const ring = installedAfter((r) => {
      r.receive(mcast(1, OLD_RING, 1, "m1"));
      r.receive(mcast(3, OLD_RING, 3, "m3"));
      r.receive(mcast(1, OLD_RING, 4, "m4"));
      r.receive(mcast(2, OLD_RING, 6, "m6"));
    });
    // m1 was delivered before the trace was cleared. m4 is dropped because its sender is not in the new ring.
    expect(ring.trace.filter((line) => /deliver|transitional|regular/.test(line))).toEqual([
      "transitional 2,3",
      "deliver m3 from 3",
      "deliver m6 from 2",
      "regular 2,3",
    ]);
  });

  it("reports both changes within the visit, when the token is on its way to the next member", () => {
    const ring = ringIn("recovery");
    ring.token().token().token();
    ring.forget();
    ring.token();
    expect(ring.trace).toEqual(["orf_token", "transitional ", "regular 1,2,3"]);
  });

  it("names the new ring in both changes, with left nodes in the first and joined nodes in the second", () => {
    const ring = installedAfter(() => {});
    expect(ring.changes).toEqual([
      {
        kind: "transitional",
        members: [2, 3],
        left: [1],
        joined: [],
        ringId: { representative: 2, sequence: 9 },
      },
      { kind: "regular", members: [2, 3], left: [], joined: [], ringId: { representative: 2, sequence: 9 } },
    ]);
  });

  it("has no transitional members and lists itself as joined in the first ring after startup", () => {
    const ring = ringIn("recovery").install();
    expect(ring.changes).toMatchObject([
      { members: [], joined: [] },
      { members: [1, 2, 3], joined: [1, 2, 3] },
    ]);
  });

  it("lets packets wait for the synchronization from the transitional change on", () => {
    const ring = ringIn("operational");
    ring.ring.acknowledgeTransition();
    expect(ring.ring.waitingTransAck).toBe(false);
    ring.agree([1, 2, 3]).recover().install();
    expect(ring.ring.waitingTransAck).toBe(true);
  });

  it("counts recovered packets as delivered: the new ring's first message follows them", () => {
    const ring = installedAfter((r) => r.receive(mcast(3, OLD_RING, 2, "behind a hole")));
    ring.forget().receive(mcast(3, ring.ring.ringId, 2, "first of the new ring"));
    expect(ring.trace).toEqual(["deliver first of the new ring from 3"]);
  });

  it("starts the next membership from the members alone", () => {
    const ring = installedAfter(() => {}).forget();
    expect(ring.ring.processors).toEqual([2, 3]);
    ring.ring.forceGather();
    expect(Buffer.from(ring.sent[0]!.bytes)).toEqual(
      Buffer.from(join({ from: 2, processors: [2, 3], ringSequence: 9 })),
    );
  });

  it("logs which nodes left, and which of them sent no leave message", () => {
    const crashed = installedAfter(() => {});
    expect(crashed.logs).toContain("notice A new membership (2.9) was formed. Members left: 1");
    expect(crashed.logs).toContain("notice Failed to receive the leave message. failed: 1");
    const left = installedAfter((r) =>
      r.receive(join({ from: 1, processors: [2, 3], failed: [1], ringSequence: 5, leave: true })),
    );
    expect(left.logs.some((line) => line.includes("Failed to receive the leave message"))).toBe(false);
  });
});

it("a node that is alone ignores other rings until it has synchronized, for at most `merge` (spec totem 6.6)", () => {
  const stateAfter = (prepare: (ring: ScriptedRing) => unknown) => {
    const ring = new ScriptedRing({ behaviour: TOTEM_BEHAVIOUR });
    ring.start(0);
    ring.agree([1]).recover().install();
    prepare(ring);
    ring.receive(join({ from: 2, processors: [2], ringSequence: 1 }));
    return ring.ring.state;
  };
  expect(stateAfter((ring) => ring.pass(199))).toBe("operational");
  expect(stateAfter((ring) => ring.pass(200))).toBe("gather");
  expect(stateAfter(({ ring }) => ring.acknowledgeTransition())).toBe("gather");
});
