import { ByteSpan } from "@corosync/codec";
import { nextQueueLevel } from "@corosync/virtual-synchrony/internal";
import { describe, expect, it } from "vitest";
import { TotempgHeader } from "../../src/group/totempg-packet.ts";
import { GroupHeaderLayout, LENGTH_BYTES, NO_FRAGMENT, SOLE_MESSAGE_AT } from "../wire-layout.ts";
import { GroupEnd } from "./group-end.ts";

const MIB = 1_048_576;
/** The offset of the first message in a packet that carries two. */
const FIRST_OF_TWO_AT = TotempgHeader.lengthsAt + 2 * LENGTH_BYTES;

function receiveAll(packets: readonly ByteSpan[], from: number, to: GroupEnd): void {
  for (const packet of packets) expect(to.groups.receive(from, packet)).toBeNull();
}

/** A message to several groups, in one packet (spec totem 14.1, 14.2). */
function packetTo(groups: readonly string[], payload: string): ByteSpan {
  const names = groups.join("");
  const namesAt = GroupHeaderLayout.lengthsAt + LENGTH_BYTES * groups.length;
  const message = new Uint8Array(namesAt + names.length + payload.length);
  const view = new DataView(message.buffer);
  view.setUint16(GroupHeaderLayout.countAt, groups.length, true);
  groups.forEach((name, i) => {
    view.setUint16(GroupHeaderLayout.lengthsAt + LENGTH_BYTES * i, name.length, true);
  });
  message.set(Buffer.from(names + payload, "latin1"), namesAt);
  const packet = new Uint8Array(SOLE_MESSAGE_AT + message.length);
  const packetView = new DataView(packet.buffer);
  packetView.setUint16(TotempgHeader.countAt, 1, true);
  packetView.setUint16(TotempgHeader.lengthsAt, message.length, true);
  packet.set(message, SOLE_MESSAGE_AT);
  return new ByteSpan(packet);
}

describe("totempg packets (spec totem 14.1)", () => {
  it("have version and type 0, the fragment numbers, and the lengths before the data", () => {
    const end = new GroupEnd(1);
    end.send("one");
    end.send("three");
    const bytes = end.visit()[0]!.copy();
    const header = {
      version: [0, 0],
      type: [0, 0],
      fragmented: [NO_FRAGMENT],
      continuation: [NO_FRAGMENT],
      count: [2, 0],
      firstLength: [8, 0],
      secondLength: [10, 0],
    };
    expect([...bytes.subarray(0, FIRST_OF_TWO_AT)]).toEqual(Object.values(header).flat());
    expect(bytes).toHaveLength(FIRST_OF_TWO_AT + 8 + 10);
  });

  it("with an inconsistent length are ignored and reported", () => {
    const end = new GroupEnd(1);
    const packet = packetTo(["a"], "x").copy();
    const cutInMessage = new ByteSpan(packet.subarray(0, packet.length - 1));
    expect(end.groups.receive(2, cutInMessage)).toMatch(/msg_len/);
    const cutInHeader = new ByteSpan(packet.subarray(0, TotempgHeader.lengthsAt - 1));
    expect(end.groups.receive(2, cutInHeader)).toMatch(/at least 8/);
    expect(end.delivered).toEqual([]);
  });
});

describe("groups (spec totem 14.2)", () => {
  it("are named before the payload: 01 00 01 00 61 for a, 8 bytes for sync", () => {
    for (const { name, prefix } of [
      { name: "a", prefix: [1, 0, 1, 0, 0x61] },
      { name: "sync", prefix: [1, 0, 4, 0, 0x73, 0x79, 0x6e, 0x63] },
    ] as const) {
      const end = new GroupEnd(1, name);
      end.send("payload");
      const bytes = end.visit()[0]!.copy();
      expect([...bytes.subarray(SOLE_MESSAGE_AT, SOLE_MESSAGE_AT + prefix.length)]).toEqual(prefix);
    }
  });

  it("receive only the messages addressed to them, once", () => {
    const end = new GroupEnd(1, "sync");
    receiveAll(
      [packetTo(["a"], "to a"), packetTo(["a", "sync"], "to both"), packetTo(["syn"], "to syn")],
      2,
      end,
    );
    receiveAll([packetTo(["sync"], "to sync")], 2, end);
    expect(end.delivered).toEqual(["to both", "to sync"]);
  });
});

describe("packing (spec totem 14.3)", () => {
  it("wakes the ring for each queued message", () => {
    const end = new GroupEnd(1);
    for (let i = 0; i < 10; i++) end.send("m".repeat(100));
    expect(end.woken).toBe(10);
  });

  it("sends queued messages in as few packets as possible", () => {
    const end = new GroupEnd(1);
    for (let i = 0; i < 10; i++) end.send("m".repeat(100));
    expect(end.visit()).toHaveLength(1);
  });

  it("does not split a service's message that fits a packet", () => {
    const sender = new GroupEnd(1);
    const newcomer = new GroupEnd(2);
    sender.send("a".repeat(1300));
    sender.send("b".repeat(200));
    receiveAll(sender.visit().slice(1), 1, newcomer);
    expect(newcomer.delivered).toEqual(["b".repeat(200)]);
  });

  it("fragments a long message and packs the next ones after its last fragment", () => {
    const sender = new GroupEnd(1);
    const receiver = new GroupEnd(2);
    sender.send("L".repeat(3000));
    sender.send("short");
    const packets = sender.visit();
    const lastFragmentBytes = 205;
    const shortMessageBytes = 10;
    expect(packets.map(({ length }) => length)).toEqual([
      1410,
      1410,
      FIRST_OF_TWO_AT + lastFragmentBytes + shortMessageBytes,
    ]);
    receiveAll(packets, 1, receiver);
    expect(receiver.delivered).toEqual(["L".repeat(3000), "short"]);
  });
});

describe("token callbacks (spec totem 14.4)", () => {
  it("wake a held ring when they are registered", () => {
    const end = new GroupEnd(1);
    end.groups.afterToken(() => true);
    expect(end.woken).toBe(1);
  });
});

describe("assembly (spec totem 14.5)", () => {
  it("keeps senders separate", () => {
    const one = new GroupEnd(1);
    const three = new GroupEnd(3);
    const receiver = new GroupEnd(2);
    one.send("1".repeat(2000));
    three.send("3".repeat(2000));
    const first = one.visit();
    const third = three.visit();
    receiveAll([first[0]!], 1, receiver);
    receiveAll([third[0]!, third[1]!], 3, receiver);
    receiveAll([first[1]!], 1, receiver);
    expect(receiver.delivered).toEqual(["3".repeat(2000), "1".repeat(2000)]);
  });

  it("uses separate buffers during a synchronization", () => {
    const sender = new GroupEnd(1);
    const receiver = new GroupEnd(2);
    for (const end of [sender, receiver]) end.groups.acknowledgeTransition();
    sender.send("N".repeat(2000));
    const [head, tail] = sender.visit();
    receiveAll([head!], 1, receiver);
    receiver.change("transitional").change("regular");
    const other = new GroupEnd(1);
    other.send("during the synchronization");
    receiveAll(other.visit(), 1, receiver);
    receiver.groups.acknowledgeTransition();
    receiveAll([tail!], 1, receiver);
    expect(receiver.delivered).toEqual(["during the synchronization", "N".repeat(2000)]);
  });

  it("discards partial messages of departed nodes at the transitional change", () => {
    const sender = new GroupEnd(1);
    const receiver = new GroupEnd(2);
    sender.send("N".repeat(2000));
    receiveAll([sender.visit()[0]!], 1, receiver);
    receiver.change("transitional", [1]);
    const again = new GroupEnd(1);
    again.send("back");
    receiveAll(again.visit(), 1, receiver);
    expect(receiver.delivered).toEqual(["back"]);
    expect(receiver.discards).toEqual(["1 senderLeft"]);
  });

  it("keeps a sender's order through a change that needs no synchronization", () => {
    const end = new GroupEnd(1, "a", "immediate").change("transitional").change("regular");
    end.send("N".repeat(2000));
    receiveAll(end.visit(1), 1, end);
    end.change("transitional").send("later");
    receiveAll(end.change("regular").visit(), 1, end);
    expect(end.delivered).toEqual(["N".repeat(2000), "later"]);
    expect(end.discards).toEqual(["1 restarted"]);
  });
});

describe("a partly sent message at a configuration change (spec totem 14.5)", () => {
  /** It takes more packets than there are fragment numbers. */
  const LONG = Array.from({ length: 60_000 }, (_, i) => `${i}`.padEnd(7)).join("");

  /** Node 1 sends to all others. The ring begins with nodes 1 and 2, in its synchronization. */
  function ringOfTwo() {
    const sender = new GroupEnd(1);
    const ends = [sender, new GroupEnd(2)];
    const change = (joined: number[] = []) => {
      ends.push(...joined.map((id) => new GroupEnd(id)));
      for (const end of ends) end.change("transitional").change("regular", [], joined);
    };
    const synchronized = () => {
      for (const end of ends) end.groups.acknowledgeTransition();
    };
    const visit = (allowed = 1000) => {
      const packets = sender.visit(allowed);
      for (const end of ends) receiveAll(packets, 1, end);
    };
    const expectAtAll = (...expected: string[]) => {
      for (const { delivered, malformed } of ends) {
        expect(delivered.map((text) => (text === LONG ? "long" : text.slice(0, 20)))).toEqual(expected);
        expect(malformed).toEqual([]);
      }
    };
    return { sender, ends, change, synchronized, visit, expectAtAll };
  }

  function partlySent(packets: number) {
    const ring = ringOfTwo();
    ring.synchronized();
    ring.sender.send(LONG);
    ring.sender.send("next");
    ring.visit(packets);
    return ring;
  }

  it.each([1, 254, 255, 256])("reaches old and new members once, after %i fragments", (fragments) => {
    const ring = partlySent(fragments);
    ring.change([3]);
    ring.synchronized();
    ring.visit();
    ring.expectAtAll("long", "next");
    expect(ring.ends.map(({ discards }) => discards)).toEqual([["1 restarted"], ["1 restarted"], []]);
  });

  it.each([0, 1, 2])("does so when another node joins %i packets later", (packets) => {
    const ring = partlySent(5);
    ring.change([3]);
    ring.synchronized();
    ring.visit(packets);
    ring.change([4]);
    ring.synchronized();
    ring.visit();
    ring.expectAtAll("long", "next");
  });

  it.each([[[]], [[3]]])("stays whole when a synchronization queues behind it and %j join", (joined) => {
    const ring = partlySent(5);
    ring.change();
    ring.sender.send("left over");
    ring.synchronized();
    ring.visit(1);
    ring.change(joined);
    ring.synchronized();
    ring.visit();
    ring.expectAtAll("long", "left over", "next");
  });

  it("does so if it belongs to an interrupted synchronization", () => {
    const ring = ringOfTwo();
    ring.sender.send(LONG);
    ring.visit(5);
    ring.change([3]);
    ring.visit();
    ring.expectAtAll("long");
  });

  it("keeps its progress through rings that gain no member", () => {
    const ring = partlySent(5);
    for (let i = 0; i < 20; i++) {
      ring.change();
      ring.synchronized();
      ring.visit(17);
    }
    ring.expectAtAll("long", "next");
  });
});

describe("limits (spec totem 3.3 and 14.6)", () => {
  it("reject messages that do not fit in the 4 MiB queue, and always those over 1 MiB", () => {
    const end = new GroupEnd(1);
    expect(end.send("x".repeat(MIB + 1))).toBe(false);
    let accepted = 0;
    while (end.send("x".repeat(MIB))) accepted++;
    expect(accepted).toBe(3);
    expect(end.groups.queueLevel).toBe("critical");
    end.visit(800);
    expect(end.send("x".repeat(MIB))).toBe(true);
  });

  it("of the two queues are separate", () => {
    const end = new GroupEnd(1);
    for (let i = 0; i < 3; i++) end.send("x".repeat(MIB));
    expect(end.send("x".repeat(MIB))).toBe(false);
    end.groups.acknowledgeTransition();
    end.change("transitional");
    expect(end.send("x".repeat(MIB))).toBe(true);
  });

  it("give the queue level in bands, with the previous level between them", () => {
    const steps = [
      { percent: 10, expected: "low" },
      { percent: 35, expected: "low" },
      { percent: 45, expected: "good" },
      { percent: 55, expected: "good" },
      { percent: 65, expected: "high" },
      { percent: 72, expected: "high" },
      { percent: 80, expected: "critical" },
      { percent: 72, expected: "critical" },
      { percent: 65, expected: "high" },
      { percent: 55, expected: "high" },
      { percent: 45, expected: "good" },
      { percent: 35, expected: "good" },
      { percent: 10, expected: "low" },
    ];
    let level = nextQueueLevel("good", 0);
    for (const { percent, expected } of steps) {
      level = nextQueueLevel(level, percent);
      expect(level, `at ${percent} %`).toBe(expected);
    }
    expect(nextQueueLevel("good", 29)).toBe("low");
    for (const percent of [30, 60, 70, 74]) expect(nextQueueLevel("good", percent)).toBe("good");
    expect(nextQueueLevel("good", 75)).toBe("critical");
  });
});
