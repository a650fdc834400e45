import { describe, expect, it } from "vitest";
import { MessageOrder } from "../src/checkers/message-order.ts";
import { HandMadeTrace, mcast, rejects, ring, violated } from "./hand-made-trace.ts";

/** Puts nodes 1 and 2 in ring 1.4, where node 1 sends `count` messages. */
function pair(count: number) {
  const trace = new HandMadeTrace();
  const [first, second] = trace.start([1, 2], ring(4));
  const messages = Array.from({ length: count }, () => trace.send(first!));
  return { trace, first: first!, second: second!, messages };
}

describe("messages (spec totem 19)", () => {
  it("deliveries in ring order, before and after a change, are accepted", () => {
    const { trace, first, second, messages } = pair(3);
    const accepted = () => {
      for (const checks of [first, second]) {
        trace.deliver(checks, messages[0]!);
        trace.deliver(checks, messages[1]!);
        checks.committed(ring(8));
      }
      for (const checks of [first, second])
        trace.install(checks, ring(8), [1, 2], [1, 2], () => trace.deliver(checks, messages[2]!));
      const last = trace.send(second);
      for (const checks of [first, second]) trace.deliver(checks, last);
      for (const checks of [first, second]) checks.checkQuiescent();
    };
    expect(violated(accepted)).toBeNull();
  });

  it("M1: only multicast messages are sent and delivered, unchanged and once", () => {
    const { trace, first, second, messages } = pair(1);
    const damaged = messages[0]!.slice();
    damaged[0]! ^= 1;
    rejects("M1", () => trace.deliver(second, damaged));
    rejects("M1", () => trace.packet(first, [messages[0]!]));
    rejects("M1", () => trace.packet(second, [trace.multicast(first)]));
    rejects("M1", () => first.complained("node 2", "totempg: lengths do not add up"));
    expect(violated(() => first.complained("node 2", "length 3"))).toBeNull();
  });

  it("M1, M3: a message is delivered once, and in its ring", () => {
    const { trace, first, second, messages } = pair(2);
    for (const checks of [first, second]) trace.deliver(checks, messages[0]!);
    trace.deliver(second, messages[1]!);
    trace.deliver(first, messages[1]!);
    rejects("M3", () => trace.deliver(second, messages[0]!));
    trace.step([first, second], ring(8), [1, 2]);
    rejects("M3", () => trace.deliver(second, messages[1]!));
  });

  it("M3: the sender is a member", () => {
    const trace = new HandMadeTrace();
    const [first] = trace.start([1], ring(4));
    const [second] = trace.start([2], ring(4, 2));
    const message = trace.send(second!);
    rejects("M3", () => trace.deliver(first!, message));
  });

  it("M2, M4: messages are delivered in one order, without gaps", () => {
    const { trace, second, messages } = pair(3);
    trace.deliver(second, messages[0]!);
    rejects("M4", () => trace.deliver(second, messages[2]!));
  });

  it("M5: nodes that change rings together deliver the same messages", () => {
    for (const missing of ["before", "after"] as const) {
      const { trace, first, second, messages } = pair(2);
      trace.deliver(first, messages[0]!);
      if (missing === "after") trace.deliver(second, messages[0]!);
      for (const checks of [first, second]) checks.committed(ring(8));
      trace.install(first, ring(8), [1, 2], [1, 2], () => trace.deliver(first, messages[1]!));
      rejects("M5", () =>
        trace.install(second, ring(8), [1, 2], [1, 2], () => {
          if (missing === "before") trace.deliver(second, messages[1]!);
        }),
      );
    }
  });

  it("M6: after a transitional configuration, only its members' messages are delivered", () => {
    const { trace, second, messages } = pair(1);
    second.committed(ring(8, 2));
    rejects("M6", () =>
      trace.install(second, ring(8, 2), [2], [2], () => trace.deliver(second, messages[0]!)),
    );
  });

  it("M7: a node sends and delivers its own messages", () => {
    const { trace, first } = pair(0);
    trace.multicast(first);
    rejects("M7", () => first.checkQuiescent());
  });

  it("M8: in a stable ring, all members deliver all messages", () => {
    const { trace, first, second, messages } = pair(1);
    trace.deliver(first, messages[0]!);
    expect(violated(() => first.checkQuiescent())).toBeNull();
    rejects("M8", () => second.checkQuiescent());
  });

  it("M9: each queue of a sender is sent in FIFO order", () => {
    const { trace, first } = pair(0);
    const [one, two] = [trace.multicast(first), trace.multicast(first)];
    rejects("M9", () => trace.packet(first, [two, one]));
    const queues = pair(0);
    const normal = queues.trace.multicast(queues.first);
    queues.first.incarnation.synchronizing = true;
    const urgent = queues.trace.multicast(queues.first);
    queues.first.incarnation.synchronizing = false;
    expect(violated(() => queues.trace.packet(queues.first, [urgent, normal]))).toBeNull();
  });

  it("M10: no message precedes one that its sender had delivered", () => {
    const { trace, first, second, messages } = pair(1);
    const old = first.incarnation.ring!;
    for (const checks of [first, second]) trace.deliver(checks, messages[0]!);
    trace.step([first, second], ring(8), [1, 2]);
    trace.deliver(first, trace.send(first));
    const effect = trace.multicast(first);
    const order = new MessageOrder();
    const packet = mcast(1, "1.4", 2, 10 + effect.length);
    packet.view.setUint16(51, 1, true);
    packet.view.setUint16(53, effect.length, true);
    packet.bytes.set(effect, 55);
    rejects("M10", () => order.packet(first.incarnation, old, 2, packet.view));
  });
});

describe("a message whose fragments span configuration changes", () => {
  /** Nodes 1 and 4 in ring 47, where node 4 sends the head of a message. */
  function cut() {
    const trace = new HandMadeTrace();
    const [first, fourth] = trace.start([1, 4], ring(47));
    const message = trace.multicast(fourth!);
    trace.packet(fourth!, [message.subarray(0, 9)], 1);
    return { trace, first: first!, fourth: fourth!, message };
  }

  it("may not be skipped by a node that has been in another ring since its first fragment", () => {
    const { trace, first, fourth, message } = cut();
    for (const checks of [first, fourth]) checks.committed(ring(51));
    trace.install(first, ring(51), [1, 4], [1, 4]); // node 4 gives this ring up
    for (const checks of [first, fourth]) checks.committed(ring(55));
    trace.install(fourth, ring(55), [1, 4], [4]);
    trace.install(first, ring(55), [1, 4], [1]);
    trace.step([first, fourth], ring(59), [1, 4]);
    trace.packet(fourth, [message.subarray(9)], 0, 1);
    const next = trace.send(fourth);
    rejects("M4", () => trace.deliver(first, next));
  });

  it("is delivered by all nodes that stayed with its sender", () => {
    const { trace, first, fourth, message } = cut();
    trace.step([first, fourth], ring(51), [1, 4]);
    trace.packet(fourth, [message.subarray(9)], 0, 1);
    const next = trace.send(fourth);
    rejects("M4", () => trace.deliver(first, next));
    expect(violated(() => trace.deliver(fourth, message))).toBeNull();
    expect(violated(() => trace.deliver(fourth, next))).toBeNull();
  });

  it("continues with the next fragment", () => {
    const { trace, fourth, message } = cut();
    rejects("M1", () => trace.packet(fourth, [message.subarray(9)], 0, 2));
  });
});
