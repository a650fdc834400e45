import { describe, expect, it, vi } from "vitest";
import { joinFields } from "../../src/protocol/fields.ts";
import { ENDS, type Message } from "../../src/protocol/messages.ts";
import { Member, SteppedGroup, threeMembers } from "./stepped-group.ts";

const itemsOf = ({ application }: Member) => application.items.join("");
const logOf = ({ replica }: Member) => replica.persistence!.copy.log;

function commands(termId: number, command: string, ackIndex = 1): Message {
  const sequence = command.charCodeAt(0);
  return { kind: "commands", termId, ackIndex, sequence, timeMs: 0, writes: 1, body: joinFields([command]) };
}

describe("a command", () => {
  it("is applied when a majority has it on disk, and not before", () => {
    const { group, a, b, c } = threeMembers("disk");
    b.hasSlowDisk = c.hasSlowDisk = true;
    const { outcomes } = a.propose("x");
    a.propose("y", false);
    group.pass(1000);
    expect(outcomes).toEqual([]);
    expect(itemsOf(b)).toBe("");
    expect(a.replica.isIdle).toBe(false);
    expect(a.all("commands")[0]!.writes).toBe(1);
    b.hasSlowDisk = false;
    group.run();
    expect(outcomes).toHaveLength(1);
    expect(group.members.map(itemsOf)).toEqual(["xy", "xy", "xy"]);
    expect(a.replica.isIdle).toBe(true);
  });

  it("waits while four messages of its member are on their way, unless a read follows it", () => {
    const { group, a, b } = threeMembers();
    a.holds = "all";
    for (const command of "uvwxyz") {
      a.propose(command);
      b.propose("b");
      group.run();
    }
    a.flush();
    expect(a.all("commands")).toHaveLength(4);
    a.replica.read();
    a.flush();
    expect(a.all("commands")).toHaveLength(5);
    expect(a.all("read")).toHaveLength(1);
    a.holds = null;
    group.run();
    expect(itemsOf(b)).toBe("bbbbbbuvwxyz");
    expect(a.replica.servedRead).toBe(1);
  });

  it("is held back without a majority, so that it can be cancelled", () => {
    const { group, a, b, c } = threeMembers();
    for (const member of [b, c]) group.remove(member);
    const held = a.propose("x");
    a.replica.read();
    group.run();
    expect(a.sent).toEqual([]);
    expect(a.replica.cancel(held)).toBe(true);
    expect(a.replica.isIdle).toBe(false);
  });

  it("of an ended term is sent again once the next term is applied, and is applied once", () => {
    const { group, a, b, c } = threeMembers();
    a.propose("x");
    a.flush();
    group.newRing();
    b.holds = c.holds = "ack";
    a.propose("y");
    group.run();
    expect(a.all("commands")).toHaveLength(1);
    b.holds = c.holds = null;
    group.run();
    expect(group.members.map(itemsOf)).toEqual(["xy", "xy", "xy"]);
  });

  it("is ignored if it belongs to another term, or its sender has no status", () => {
    const { group, a, b, termId } = threeMembers("disk");
    a.receive(b, commands(termId + 1, "x"));
    a.receive(group.start(3), commands(termId, "x"));
    expect(logOf(a).lastIndex).toBe(1);
    expect(a.errors).toEqual([]);
  });

  it("waits for the next flush beyond 512 KiB", () => {
    const { a, b, c, termId } = threeMembers();
    for (const member of [a, c]) {
      for (const command of ["x".repeat(512 * 1024), "y", "z"]) member.receive(b, commands(termId, command));
      member.receive(b, { kind: "ack", termId, ackIndex: 4 });
    }
    c.replica.disconnected();
    expect(c.replica.hasBacklog).toBe(false);
    expect(a.application.items).toHaveLength(1);
    expect(a.replica.hasBacklog).toBe(true);
    a.replica.flush();
    expect(a.application.items).toHaveLength(3);
    expect(a.replica.hasBacklog).toBe(false);
  });

  it("that throws stops the member, which then sends nothing", () => {
    const { group, a, b } = threeMembers("disk");
    a.hasSlowDisk = true;
    b.holds = "ack";
    group.members[2]!.holds = "ack";
    b.propose("x");
    group.run();
    a.receive(b, b.all("ack").at(-1)!);
    a.application.apply = () => {
      throw "a text";
    };
    a.hasSlowDisk = false;
    a.sent = [];
    a.sync();
    expect(a.replica.flush()).toBe(false);
    expect(a.sent).toEqual([]);
    expect(a.replica.hasBacklog).toBe(false);
    expect(a.errors[0]!.message).toMatch(/replica.*continue: a text/);
    expect(a.reason).toBe("stopped");
  });
});

describe("an entry that nobody has acknowledged", () => {
  it("is discarded at a new ring, unlike one that is certain", () => {
    const { group, a, b, termId } = threeMembers("disk");
    a.receive(b, commands(termId, "x"));
    a.receive(b, commands(termId, "y", 2));
    group.newRing();
    expect(a.all("status")[0]!.lastIndex).toBe(2);
  });

  it("is kept by a member that has lost its engine", () => {
    const { group, a, b, termId } = threeMembers();
    a.receive(b, commands(termId, "x"));
    group.remove(a);
    expect(a.replica.members).toEqual([]);
    expect(a.reason).toBe("disconnected");
    a.replica.setNodes([1]);
    expect(a.sent).toEqual([]);
    group.join(a);
    group.newRing();
    expect(a.all("status")[0]).toMatchObject({ lastIndex: 2, digests: { length: 2 } });
  });
});

describe("an acknowledgement", () => {
  it("beyond the log is ignored, and an older one takes nothing back", () => {
    const { a, b, c, termId } = threeMembers("disk");
    a.receive(b, commands(termId, "x"));
    a.receive(a, { kind: "ack", termId, ackIndex: 3 });
    a.receive(c, { kind: "ack", termId, ackIndex: 3 });
    for (const ackIndex of [2, 1]) a.receive(b, { kind: "ack", termId, ackIndex });
    expect(itemsOf(a)).toBe("");
    expect(a.errors).toEqual([]);
    a.flush();
    expect(itemsOf(a)).toBe("x");
  });

  it("that would take an earlier one back stops the member, and throws nothing at the caller", () => {
    const { a, write } = threeMembers("disk");
    write("x");
    logOf(a).durableIndex--;
    a.sent = [];
    a.propose("y");
    expect(a.replica.flush()).toBe(false);
    expect(a).toMatchObject({ sent: [], reason: "stopped" });
    expect(a.errors[0]!.message).toMatch(
      /cannot continue.*would acknowledge index 1 after it has acknowledged index 2/,
    );
  });

  it("of a member's own command waits for a flush of all", () => {
    const { a } = threeMembers();
    a.propose("x");
    expect(a.replica.flush()).toBe(false);
    a.receive(a, a.sent.pop()!);
    expect(a.replica.flush()).toBe(true);
    expect(a.takeKinds()).toEqual([]);
    expect(a.replica.flush(true)).toBe(false);
    expect(a.replica.flush(true)).toBe(false);
    expect(a.takeKinds()).toEqual(["ack"]);
  });

  it("waits if the last one was not needed, until the member proposes", () => {
    const { a, b, c, termId } = threeMembers();
    const waits = (command: string) => {
      a.receive(b, commands(termId, command));
      return a.replica.flush();
    };
    expect(waits("u")).toBe(false);
    expect(a.takeKinds()).toEqual(["ack"]);
    a.receive(c, { kind: "ack", termId, ackIndex: 2 });
    a.receive(b, { kind: "ack", termId, ackIndex: 2 });
    expect(waits("v")).toBe(false);
    a.receive(c, { kind: "ack", termId, ackIndex: 3 });
    for (const ackIndex of [3, 99]) a.receive(a, { kind: "ack", termId, ackIndex });
    expect(waits("w")).toBe(true);
    a.replica.flush(true);
    expect(waits("x")).toBe(true);
    a.propose("y");
    a.replica.flush();
    expect(waits("z")).toBe(false);
  });

  it("is the heartbeat: after a second, or after half of one if another arrives", () => {
    const { group, a, b, c, termId } = threeMembers();
    b.holds = c.holds = "all";
    const sentAfter = (ms: number, message?: Message) => {
      group.pass(ms);
      if (message !== undefined) a.receive(b, message);
      return a.takeKinds().length;
    };
    const ack = { kind: "ack", termId, ackIndex: 1 } as const;
    const confirm = { ...ack, kind: "confirm", session: 0, sequence: 0 } as const;
    const counts = [
      sentAfter(900),
      sentAfter(100),
      sentAfter(400, ack),
      sentAfter(100, confirm),
      sentAfter(0, ack),
    ];
    expect(counts).toEqual([0, 1, 0, 0, 1]);
  });
});

describe("a read", () => {
  it("is confirmed once by each other holder of a vote", () => {
    const { group, a, b } = threeMembers();
    const spare = group.start(3);
    group.run();
    const round = a.replica.read();
    group.run();
    expect(round).toBe(1);
    expect(a.replica).toMatchObject({ servedRead: 1, isIdle: true });
    expect([a, b, spare].map((member) => member.all("confirm").length)).toEqual([0, 1, 0]);
  });

  it("needs a confirmation for its own session", () => {
    const { group, a, b, c, termId } = threeMembers();
    b.holds = c.holds = "all";
    a.replica.read();
    group.run();
    const confirm = b.all("confirm")[0]!;
    a.receive(b, { ...confirm, session: c.replica.session });
    a.receive(b, { kind: "read", termId, ackIndex: 1, sequence: 1 });
    expect(a.replica.servedRead).toBe(0);
    a.receive(b, confirm);
    expect(a.replica.servedRead).toBe(1);
  });

  it("waits for the entries before it", () => {
    const { group, a, b, c, write } = threeMembers("disk");
    b.hasSlowDisk = c.hasSlowDisk = true;
    write("x");
    a.replica.read();
    group.run();
    expect(a.replica.servedRead).toBe(0);
  });

  it("is sent again in the next term", () => {
    const { group, a } = threeMembers();
    a.replica.read();
    a.flush();
    group.newRing();
    group.run();
    expect(a.replica.servedRead).toBe(2);
  });
});

describe("a full disk", () => {
  const lackRoom = ({ members }: SteppedGroup) => members.map(({ replica }) => replica.lacksRoom);

  it("is reported once, and leaves all members without room while the rest are no majority", () => {
    const { group, a, b } = threeMembers("disk");
    a.replica.isDiskFull = true;
    group.run();
    expect(a.takeKinds()).toEqual(["disk"]);
    expect(b.sent).toEqual([]);
    expect(lackRoom(group)).toEqual([false, false, false]);
    b.replica.isDiskFull = true;
    group.pass(1000);
    expect(lackRoom(group)).toEqual([true, true, true]);
    a.replica.isDiskFull = false;
    group.run();
    expect(lackRoom(group)).toEqual([false, false, false]);
  });

  it("is forgotten at the end of a term, and reported again in the next", () => {
    const { group, a, b, c } = threeMembers("disk");
    a.replica.isDiskFull = b.replica.isDiskFull = true;
    group.run();
    group.newRing();
    group.run();
    expect(c.replica.lacksRoom).toBe(true);
    a.replica.isDiskFull = false;
    group.newRing();
    expect(c.replica.lacksRoom).toBe(false);
    group.run();
    expect(c.replica.lacksRoom).toBe(false);
  });

  it("counts for a member that catches up only when it is in sync", () => {
    const { group, a, b } = threeMembers("disk");
    a.replica.isDiskFull = b.replica.isDiskFull = true;
    const late = group.start(3);
    late.holds = "fetch";
    group.run();
    expect(late.replica.isOpen).toBe(false);
    expect(lackRoom(group)).toEqual([true, true, true, false]);
    late.holds = null;
    group.run();
    expect(late.replica.lacksRoom).toBe(true);
  });

  it("is not blamed for a majority that is absent", () => {
    const { group, a, b, c } = threeMembers("disk");
    for (const member of [b, c]) group.remove(member);
    expect(a.replica.lacksRoom).toBe(false);
  });
});

describe("the log in memory", () => {
  it("drops applied entries beyond its limit, which can be changed, even if the disk is slow", () => {
    const { a, write } = threeMembers("disk");
    a.hasSlowDisk = true;
    write(..."abcd");
    expect(logOf(a).startIndex).toBe(0);
    a.replica.setKeptBytes(600);
    write("e");
    expect(logOf(a).startIndex).toBe(5);
  });

  it("keeps entries for a member that catches up", () => {
    const { group, a, write } = threeMembers("disk", { keptBytes: 600 });
    const late = group.start(3);
    late.holds = "fetch";
    write(..."abcd");
    expect(logOf(a).startIndex).toBe(0);
    group.remove(late);
    write("e");
    expect(logOf(a).startIndex).toBeGreaterThan(4);
  });

  it("has its commit index written at a tick", () => {
    const { a } = threeMembers("disk");
    const { persistence } = a.replica;
    const requesting = vi.spyOn(persistence!, "requestCommitIndex");
    a.replica.tick();
    expect(requesting).toHaveBeenCalledOnce();
  });
});

describe("a member that is behind", () => {
  /** Member c has missed three writes, and its transfer has stopped after the head. */
  function begin(holds: "entries" | "snapshot", mode: "memory" | "disk" = "memory") {
    const all = threeMembers(mode, { keptBytes: holds === "entries" ? 2 ** 20 : 600 });
    const { group, c, write } = all;
    write("w");
    group.remove(c);
    write(..."xyz");
    group.holdsStreams = true;
    group.join(c);
    group.run();
    const source = group.members.find(({ streams }) => streams.length > 0)!;
    const resume = () => {
      group.holdsStreams = false;
      group.run();
    };
    return { ...all, source, resume, fetches: () => c.all("fetch").length };
  }

  it.each([
    ["entries", 1],
    ["snapshot", 2],
  ] as const)("gets %s from one member, and then what was delivered meanwhile", (holds, count) => {
    const { group, a, b, c, write, resume, fetches } = begin(holds);
    write("!");
    c.receive(a, { ...c.all("fetch")[0]!, transfer: 1 });
    a.holds = b.holds = "all";
    group.pass(1000);
    a.holds = b.holds = null;
    expect(a.streams.length + b.streams.length).toBe(1);
    expect(c.reason).toBe("catchingUp");
    expect(c.replica.hasLeft).toBe(false);
    expect(c.sent.at(-1)).toMatchObject({ kind: "ack", ackIndex: 0 });
    resume();
    expect(itemsOf(c)).toBe("wxyz!");
    expect(fetches()).toEqual(count);
    expect(c.replica.isReady).toBe(true);
    expect(a.events).toEqual([]);
  });

  it("stays writable if it catches up at once, and replaces the entries that the term lacks", () => {
    const { group, a, c, termId, write } = threeMembers();
    c.receive(a, commands(termId, "x", 1));
    group.members = group.members.filter((member) => member !== c);
    write("y");
    group.members.push(c);
    a.replica.setNodes([1, 2, 3, 4]);
    c.holds = "fetch";
    group.run();
    group.pass(100);
    c.holds = null;
    group.run();
    expect(itemsOf(c)).toBe("y");
    expect(c.all("fetch")).toHaveLength(1);
    expect(c.events).toEqual([]);
  });

  it("applies what the source has committed without waiting for acknowledgements", () => {
    const { group, a, b, c, source } = begin("entries");
    group.newRing();
    c.holds = "fetch";
    group.run();
    c.holds = null;
    for (const member of [a, b]) member.streams = [];
    group.run();
    const serving = a.streams.length > 0 ? a : b;
    for (const bytes of { [Symbol.iterator]: () => serving.streams[0]! })
      c.replica.message(serving.nodeId, serving.pid, bytes);
    expect(itemsOf(c)).toBe("wxyz");
    expect(source.errors).toEqual([]);
  });

  it("takes parts and offers only from the source of its transfer", () => {
    const { a, b, c, source, resume } = begin("entries");
    const { transfer } = c.all("fetch")[0]!;
    const offer = { kind: "offer", transfer, port: 1, key: "0".repeat(64) } as const;
    const end = { kind: "part", transfer, number: 1, ends: 2, body: Buffer.of() } as const;
    c.receive(source, offer);
    const offers: unknown[] = [];
    c.host.offered = ({ pid }, message) => offers.push([pid, message]);
    for (const message of [offer, end]) {
      c.receive(source === a ? b : a, message);
      c.receive(source, { ...message, transfer: transfer + 1 });
    }
    c.receive(source, offer);
    resume();
    expect(offers).toEqual([[source.pid, offer]]);
    expect(itemsOf(c)).toBe("wxyz");
  });

  it("asks another member when the transfer stalls for three seconds, and for an election when none is left", () => {
    const { group, c, source, fetches } = begin("entries");
    group.pass(3000);
    expect(fetches()).toBe(1);
    group.pass(100);
    expect(new Set(c.all("fetch").map(({ source }) => source)).size).toBe(2);
    expect(source.streams[0]!.next().done).toBe(true);
    c.sent = [];
    group.pass(3100);
    expect(
      c
        .takeKinds()
        .filter((kind) => kind !== "ack")
        .slice(0, 2),
    ).toEqual(["viewChange", "status"]);
  });

  it("asks another member when its source has gone", () => {
    const { group, a, b, c, source, fetches } = begin("entries");
    group.start(1).holds = "all";
    group.pass(100);
    expect(fetches()).toBe(1);
    group.remove(source);
    const [other, fetch] = [source === a ? b : a, c.all("fetch")[0]!];
    for (const message of [fetch, commands(fetch.termId, "!")]) c.receive(other, message);
    group.pass(100);
    expect(fetches()).toBe(2);
  });

  it("asks only members that answer and have the log, also those that have just caught up", () => {
    const { group, a, b, c, write } = threeMembers();
    group.remove(c);
    write("x");
    group.join(c);
    const [behind, caughtUp] = [group.start(1), group.start(1)];
    c.holds = behind.holds = "fetch";
    group.run();
    group.holdsStreams = true;
    c.holds = behind.holds = null;
    b.holds = "all";
    group.pass(3200);
    expect(c.all("fetch").map(({ source }) => source)).toEqual([a.replica.id, caughtUp.replica.id]);
  });

  it("stays although it is leaving", () => {
    const { group, c } = begin("entries");
    c.replica.leave();
    group.run();
    group.pass(100);
    expect(c.reason).toBe("catchingUp");
    expect(c.replica.hasLeft).toBe(false);
  });

  /** Member c has dropped the entries that it has applied, and has asked a for the rest. */
  function beginWithStorage() {
    const all = threeMembers("disk", { keptBytes: 0 });
    const { group, c, write } = all;
    write("w", "x");
    group.remove(c);
    write("y");
    c.holds = "fetch";
    group.join(c);
    group.run();
    return { ...all, startIndex: logOf(c).startIndex };
  }

  it.each([
    [-1, false, 0],
    [0, false, 1],
    [-1, true, 1],
  ])(
    "takes a snapshot that ends at %i from its first entry, in another history: %s, %i times",
    (offset, isFork, count) => {
      const { a, c, startIndex } = beginWithStorage();
      const { transfer } = c.all("fetch")[0]!;
      const part = (number: number, ends: number, body: unknown) =>
        c.receive(a, { kind: "part", transfer, number, ends, body: Buffer.from(JSON.stringify(body)) });
      part(1, ENDS.chunk, "a part after one that was lost");
      part(0, ENDS.chunk, { holds: "snapshot", hasLastWrite: true, isFork, commitIndex: 9 });
      const head = { ...logOf(c).prefix(startIndex), index: startIndex + offset, timeMs: 0, lastWrite: null };
      part(1, ENDS.chunk, head);
      part(2, ENDS.transfer, head);
      expect(c.replica.persistence!.copy.generation).toEqual(count);
      expect(c.errors).toEqual([]);
    },
  );

  it("is sent no more once the state of its source is replaced", () => {
    const { group, a, c } = beginWithStorage();
    group.holdsStreams = true;
    c.holds = null;
    group.run();
    a.replica.persistence!.copy.generation++;
    expect(a.streams[0]!.next().done).toBe(true);
  });

  it("is sent no more once it has gone", () => {
    const { group, c, source } = begin("snapshot");
    group.remove(c);
    expect(source.streams[0]!.next().done).toBe(true);
  });

  it.each(["entries", "snapshot"] as const)("begins again in a new term only for entries: %s", (holds) => {
    const { group, c, resume, fetches } = begin(holds);
    group.newRing();
    group.run();
    expect(fetches()).toBe(holds === "entries" ? 2 : 1);
    resume();
    expect(itemsOf(c)).toBe("wxyz");
    expect(fetches()).toBe(2);
  });

  it("installs no snapshot during an election", () => {
    const { group, a, b, c, resume } = begin("snapshot");
    a.holds = b.holds = "vote";
    group.newRing();
    for (const member of [a, b])
      for (const stream of member.streams)
        for (const bytes of { [Symbol.iterator]: () => stream })
          c.replica.message(member.nodeId, member.pid, bytes);
    resume();
    expect(itemsOf(c)).toBe("w");
    expect(c.errors).toEqual([]);
    a.holds = b.holds = null;
    group.run();
    expect(itemsOf(c)).toBe("wxyz");
  });

  it("needs one snapshot however much is written during it, and no member keeps its log for that", () => {
    const { group, a, b, c, write, source, resume } = begin("snapshot", "disk");
    const sendPart = () => source.host.send(source.streams[0]!.next().value);
    for (let i = 0; i < 30; i++) {
      sendPart();
      write(`${i}`);
      expect(
        Math.max(
          ...[a, b]
            .map((member) => member.replica.persistence!.copy.log)
            .map((log) => log.lastIndex - log.startIndex),
        ),
      ).toBeLessThan(5);
    }
    c.holds = "fetch";
    resume();
    write(..."later");
    c.holds = null;
    group.run();
    expect(c.application.items).toEqual(a.application.items);
    expect(c.all("fetch").map((fetch) => fetch.source)).toEqual([source.replica.id, source.replica.id]);
  });

  it("does not give up a transfer for the time in which it was busy itself", () => {
    const { group, c } = begin("snapshot");
    group.nowMs += 5000;
    group.pass(100);
    expect(c.all("fetch")).toHaveLength(1);
  });

  it("asks again if more was delivered meanwhile than it may hold", () => {
    const { group, a, c, write } = threeMembers("memory", { keptBytes: 1000 });
    group.remove(c);
    write("x");
    group.holdsStreams = true;
    group.join(c);
    group.run();
    write("y".repeat(6000));
    group.holdsStreams = false;
    group.run();
    expect(c.replica.isOpen).toBe(false);
    expect(c.errors).toEqual([]);
    group.pass(100);
    expect(c.application.items).toEqual(a.application.items);
  });

  it("stops and changes nothing if it has a write that the others lack", () => {
    const { group, a, write } = threeMembers();
    write("x", "y");
    group.newRing();
    group.run();
    const other = new SteppedGroup("memory");
    const alone = new Member(other, 4, 9, { nodes: [4] });
    other.join(alone);
    alone.propose("z");
    other.run();
    other.remove(alone);
    group.join(alone);
    group.run();
    expect(itemsOf(alone)).toBe("z");
    expect(a.events).toEqual([{ type: "conflict", nodeId: 4 }]);
    expect(alone.errors[0]!.message).toMatch(/replica.*CS_ERR_EXIST.*was left unchanged. Keep this copy/);
  });
});
