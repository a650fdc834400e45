import { describe, expect, it } from "vitest";
import { SharedClock } from "../../src/protocol/shared-clock.ts";
import { Member, SteppedGroup, threeMembers, WALL_CLOCK_MS } from "./stepped-group.ts";

const termOf = ({ replica }: Member) => replica.lastTerm?.term;
const holdersOf = ({ replica }: Member) => replica.lastTerm!.voters.current.map(([, id]) => id);
const typesOf = ({ events }: Member) => events.map(({ type }) => type);

describe("a new member", () => {
  it("has nothing, and ignores messages until it has joined", () => {
    const member = new Member(new SteppedGroup("memory"), 1, 1, {});
    expect(member.reason).toBe("joining");
    member.replica.membership([member]);
    member.receive(member, { kind: "viewChange", view: "x", after: null, voters: null });
    member.replica.setNodes([1]);
    expect(member.replica).toMatchObject({
      epoch: 0,
      voters: [],
      members: [],
      persistence: null,
    });
    expect(member.replica).toMatchObject({
      isOpen: false,
      isReady: false,
      hasLeft: true,
      isIdle: true,
      timeMs: 0,
    });
    expect(member.replica.flush()).toBe(false);
    expect(member.sent).toEqual([]);
  });

  it("asks for a view, and sends nothing else until one begins", () => {
    const group = new SteppedGroup("memory");
    const a = group.start(1);
    a.holds = "all";
    a.replica.setNodes([1]);
    group.pass(200);
    expect(a.sent).toMatchObject([{ kind: "viewChange", after: null }]);
    expect(a.reason).toBe("stalled");
  });

  it("creates the state with the others in one term", () => {
    const { group, a, termId } = threeMembers("memory", { nodes: [3, 1, 2, 1] });
    const members = group.members.map(({ replica }) => replica.id);
    const sessions = group.members.map(({ replica }) => replica.session);
    expect(a.replica).toMatchObject({ isOpen: true, isReady: true, hasLeft: false, readOnlyReason: null });
    expect(a.replica).toMatchObject({ epoch: termId, voters: [1, 2, 3], members });
    expect(termOf(a)).toBe(1);
    expect(holdersOf(a)).toEqual(members);
    expect(new Set(sessions).size).toBe(3);
  });

  it("creates none while it may not, and needs no election for that once it has a log", () => {
    const group = new SteppedGroup("memory");
    const a = group.start(1, { nodes: [1] });
    a.replica.setNodes([1], false);
    group.run();
    expect(a.reason).toBe("noVoters");
    a.sent = [];
    a.replica.setNodes([1], false);
    expect(a.sent).toEqual([]);
    a.replica.setNodes([1]);
    group.run();
    a.replica.setNodes([1], false);
    group.run();
    expect(termOf(a)).toBe(1);
    expect(a.all("status").at(-1)!.nodes).toEqual([1]);
  });

  it("stops if the others keep the state in another way, unless it is a learner", () => {
    const { group } = threeMembers();
    const [other, learner] = [group.start(1, { mode: "disk" }), group.start(1, { mode: null })];
    group.run();
    expect(other.errors[0]!.code).toBe("CS_ERR_INVALID_PARAM");
    expect(other.reason).toBe("stopped");
    expect(other.errors[0]!.message).toMatch(
      /replica.*kept in memory, but this program opened it with a storage directory/,
    );
    expect(learner.replica.isReady).toBe(true);
    expect(other.replica.hasLeft).toBe(true);
    other.sent = [];
    group.newRing();
    expect(other.sent).toEqual([]);
    expect(other.errors).toHaveLength(1);
  });
});

describe("a view", () => {
  it("ends by the first request that names it, and each member asks once", () => {
    const { group, a, b } = threeMembers();
    a.replica.setNodes([3, 2, 1]);
    expect(a.sent).toEqual([]);
    for (const nodes of [[1], [1, 2, 3]]) for (const { replica } of [a, b]) replica.setNodes(nodes);
    group.run();
    expect(a.takeKinds()).toEqual(["viewChange", "status", "vote", "ack"]);
    expect(termOf(a)).toBe(2);
  });

  it("takes one status of each member, and none of another view or of a stranger", () => {
    const { group, a, b, c } = threeMembers();
    b.holds = "all";
    c.holds = "all";
    group.newRing();
    group.run();
    const status = b.all("status")[0]!;
    a.receive(new Member(group, 4, 99, {}), status);
    a.replica.message(2, 2, Buffer.from("malformed"));
    a.receive(b, { ...status, view: "another", promised: 20 });
    a.receive(b, { ...status, promised: 10 });
    a.receive(b, { ...status, promised: 30 });
    a.receive(c, c.all("status")[0]!);
    expect(a.errors).toEqual([]);
    group.newRing();
    expect(a.all("status").map(({ promised }) => promised)).toEqual([1, 11]);
  });

  it("waits one tick for missing statuses, or until their members are gone", () => {
    const { group, a, b, c } = threeMembers();
    c.holds = "all";
    group.newRing();
    group.run();
    a.replica.tick();
    expect(a.takeKinds()).toEqual(["status"]);
    expect(a.replica.isOpen).toBe(false);
    expect(a.reason).toBeUndefined();
    group.pass(100);
    expect(a.takeKinds()).toEqual(["proceed", "vote", "ack"]);
    expect(termOf(a)).toBe(2);
    group.newRing();
    group.run();
    group.remove(c);
    group.run();
    expect(termOf(b)).toBe(3);
    expect(b.events).toEqual([]);
  });

  it("without any status has no result", () => {
    const { group, a, b } = threeMembers();
    for (const member of group.members) member.holds = "all";
    group.newRing();
    a.receive(b, { kind: "proceed", view: a.all("status")[0]!.view });
    group.pass(900);
    expect(a.takeKinds()).toEqual(["status", "proceed"]);
    expect(a.reason).toBeUndefined();
    group.pass(100);
    expect(a.events).toEqual([{ type: "readOnly", reason: { code: "stalled", nodes: [] } }]);
  });
});

describe("a status", () => {
  it("describes the log", () => {
    const { group, a, write } = threeMembers();
    write("x");
    group.newRing();
    const known = { hasWrites: true, isEstablished: true, knowsOfState: false, isLeaving: false };
    expect(a.all("status")).toMatchObject([{ ...known, lastIndex: 2, promised: 1, hasSharedTime: true }]);
  });

  it("calls the last term established only once a quorum has its first entry", () => {
    const { group, a, b, c } = threeMembers();
    b.holds = c.holds = "ack";
    group.newRing();
    group.run();
    expect(termOf(a)).toBe(2);
    expect(a.replica).toMatchObject({ isOpen: false, isReady: false });
    group.pass(900);
    expect(a.reason).toBeUndefined();
    group.pass(100);
    expect(a.reason).toBe("majorityCatchingUp");
    group.newRing();
    expect(a.all("status").map(({ isEstablished }) => isEstablished)).toEqual([true, false]);
  });

  it("calls a term established that has a quorum but too few nodes to commit", () => {
    const { group, a, b, c } = threeMembers();
    for (const member of [b, c]) {
      member.replica.leave();
      group.run();
      group.remove(member);
    }
    group.newRing();
    group.run();
    expect(a.reason).toBe("noMajority");
    group.newRing();
    expect(a.all("status").at(-1)!.isEstablished).toBe(true);
  });

  it("calls a term established that is committed, also after a restart", () => {
    const { group, a } = threeMembers("disk");
    const { persistence } = a.replica;
    const { log } = persistence!.copy;
    const saved = {
      head: persistence!.takeRecord().head,
      prefix: log.prefix(0),
      entries: log.entriesAfter(0),
    };
    const restarted = new Member(group, 1, 9, {});
    restarted.replica.persistence!.load(saved, false);
    group.remove(a);
    group.join(restarted);
    group.run();
    expect(restarted.all("status")).toMatchObject([{ id: a.replica.id, isEstablished: true, promised: 1 }]);
  });
});

describe("a vote", () => {
  it("waits until the promise is on the disk", () => {
    const { group, a } = threeMembers("disk");
    for (const member of group.members) member.hasSlowDisk = true;
    group.newRing();
    group.run();
    expect(a.takeKinds()).toEqual(["status"]);
    a.hasSlowDisk = false;
    group.run();
    expect(a.takeKinds()).toEqual(["vote"]);
    expect(termOf(a)).toBe(1);
  });

  it("counts only for its term, and only from a member whose log the base covers", () => {
    const { group, a, b, c } = threeMembers();
    a.holds = "vote";
    b.holds = c.holds = "all";
    group.newRing();
    group.run();
    const status = b.all("status")[0]!;
    a.receive(b, status);
    a.receive(b, { kind: "proceed", view: status.view });
    a.flush();
    const vote = a.all("vote")[0]!;
    a.receive(c, vote);
    a.receive(c, c.all("status")[0]!);
    for (const voter of [a, c]) a.receive(voter, vote);
    a.receive(b, { ...vote, termId: 1 });
    expect(termOf(a)).toBe(1);
    expect(a.errors).toEqual([]);
    a.receive(b, vote);
    expect(termOf(a)).toBe(2);
  });

  it("that does not come ends the view, after a time that doubles up to 30 seconds", () => {
    const { group, a } = threeMembers("disk");
    const asksAfter = (ms: number) => {
      a.sent = [];
      group.nowMs += ms;
      a.replica.tick();
      const early = a.sent.length;
      group.nowMs++;
      a.replica.tick();
      const kinds = a.takeKinds();
      // The time until the request is delivered does not count.
      group.nowMs += 60_000;
      a.replica.tick();
      group.run();
      return { early, kinds };
    };
    for (const times of [[3000, 6000, 12_000, 24_000, 30_000], [3000]]) {
      for (const member of group.members) member.hasSlowDisk = true;
      group.newRing();
      group.run();
      expect(times.map(asksAfter)).toEqual(times.map(() => ({ early: 0, kinds: ["viewChange"] })));
      for (const member of group.members) member.hasSlowDisk = false;
      group.run();
    }
  });

  it("of a member that has gone is not waited for", () => {
    const { group, a, b, c } = threeMembers();
    b.holds = c.holds = "vote";
    group.newRing();
    group.pass(1000);
    expect(a.takeKinds()).toEqual(["status", "proceed", "vote"]);
    expect(a.reason).toBe("election");
    group.remove(c);
    expect(a.sent).toEqual([]);
    group.start(3).holds = "all";
    group.pass(100);
    expect(a.takeKinds()[0]).toBe("viewChange");
  });
});

describe("a member whose status comes too late", () => {
  it("asks for a new view if it has already promised the term", () => {
    const { group, a, b, c } = threeMembers();
    for (const member of group.members) member.holds = "all";
    group.newRing();
    for (const sender of group.members) c.receive(sender, sender.all("status").at(-1)!);
    group.newRing();
    c.sent = [];
    for (const sender of [a, b]) c.receive(sender, sender.all("status").at(-1)!);
    c.receive(a, { kind: "proceed", view: a.all("status").at(-1)!.view });
    c.flush();
    expect(c.sent).toMatchObject([{ kind: "viewChange", after: null }]);
  });

  it.each([
    [true, 8, true, "viewChange"],
    [true, null, true, "vote"],
    [false, 8, true, "vote"],
    [true, 8, false, "vote"],
  ])("with writes: %s, in the epoch %s, late: %s, sends a %s", (hasWrites, epoch, isLate, kind) => {
    const { group, a, b, c, write } = threeMembers();
    if (hasWrites) write("x");
    group.newRing();
    const own = c.all("status")[0]!;
    const lastTerm = { ...c.replica.lastTerm!, term: 5, id: 5, epoch: epoch ?? c.replica.epoch };
    c.sent = [];
    for (const sender of [a, b])
      c.receive(sender, { ...sender.all("status")[0]!, lastTerm, hasWrites: true });
    c.receive(c, isLate ? { kind: "proceed", view: own.view } : own);
    c.flush();
    expect(c.takeKinds()).toEqual([kind]);
  });

  it("takes part in the term, but is ready only when its status has arrived", () => {
    const { group, c } = threeMembers();
    c.holds = "all";
    group.newRing();
    group.pass(100);
    expect(c.replica).toMatchObject({ isOpen: true, isReady: false });
    expect(c.reason).toBeUndefined();
    group.pass(900);
    expect(c.reason).toBe("stalled");
    c.receive(c, c.all("status")[0]!);
    expect(c.replica.isReady).toBe(true);
    expect(c.reason).toBeUndefined();
  });
});

it("stops a member whose step throws, and says why", () => {
  const { c, write } = threeMembers();
  const cause = new RangeError("no memory");
  c.application.apply = () => {
    throw cause;
  };
  write("x");
  expect(c.errors).toMatchObject([{ code: "CS_ERR_FAILED_OPERATION", cause }]);
  expect(c.replica.hasLeft).toBe(true);
  expect(c.errors[0]!.message).toContain("This member of the store cannot continue: no memory");
});

describe("the voters", () => {
  it("change through a term with both lists, as soon as a successor is in sync", () => {
    const { group, a, b, c } = threeMembers();
    group.remove(c);
    const next = group.start(3);
    next.holds = "ack";
    group.run();
    expect(termOf(a)).toBe(2);
    expect(a.replica.isReady).toBe(true);
    expect(next.replica).toMatchObject({ isOpen: true, isReady: false });
    const ack = next.all("ack").at(-1)!;
    a.sent = [];
    a.receive(next, { ...ack, ackIndex: 1 });
    expect(a.takeKinds()).toEqual([]);
    a.receive(next, ack);
    expect(a.takeKinds()).toEqual(["viewChange"]);
    next.holds = null;
    group.run();
    expect(termOf(a)).toBe(4);
    expect(holdersOf(a)).toEqual([a, b, next].map(({ replica }) => replica.id));
  });

  it("change when a holder falls silent", () => {
    const { group, a, c } = threeMembers();
    const spare = group.start(3);
    group.run();
    c.holds = "all";
    group.pass(2300);
    expect(holdersOf(a)[2]).toBe(spare.replica.id);
  });

  it("follow a request that names the present term", () => {
    const { group, a, termId } = threeMembers();
    for (const { replica } of group.members)
      replica.setNodes([1, 2, 3], true, { termId, nodes: [2, 1, 2], isForced: false });
    group.pass(200);
    expect(a.replica.voters).toEqual([1, 2]);
  });

  it("change when the term is established, and not before", () => {
    const { group, a, b, c } = threeMembers("disk");
    for (const member of group.members) {
      member.holds = "vote";
      member.replica.setNodes([1]);
    }
    group.run();
    for (const member of group.members) Object.assign(member, { holds: null, hasSlowDisk: true, sent: [] });
    group.pass(100);
    b.hasSlowDisk = false;
    group.run();
    expect(a.all("viewChange")).toEqual([]);
    a.hasSlowDisk = false;
    a.flush();
    expect(a.takeKinds()).toEqual(["viewChange", "ack"]);
    c.hasSlowDisk = false;
    group.run();
    expect(a.replica.voters).toEqual([1]);
  });
});

describe("a member that leaves", () => {
  it("stays until a term without its vote is established", () => {
    const { group, a, b, c } = threeMembers();
    c.replica.setNodes([1]);
    c.replica.leave();
    expect(c.takeKinds()).toEqual(["viewChange", "viewChange"]);
    const steps = [];
    for (let i = 0; i < 7; i++) {
      a.holds = b.holds = c.holds = i % 2 === 0 ? "vote" : "ack";
      group.run();
      steps.push(c.replica.hasLeft);
    }
    expect(steps.indexOf(true)).toBe(6);
    expect(holdersOf(a)[2]).toEqual(a.replica.id);
  });

  it("without a vote stays until the others know", () => {
    const { group } = threeMembers();
    const spare = group.start(3);
    group.run();
    spare.replica.leave();
    expect(spare.replica.hasLeft).toBe(false);
    spare.holds = "status";
    group.run();
    group.pass(100);
    expect(spare.replica).toMatchObject({ isOpen: true, hasLeft: false });
    spare.holds = null;
    group.run();
    expect(spare.replica.hasLeft).toBe(true);
  });

  it("goes at once with storage, without a state, without its engine or without a successor", () => {
    const stored = threeMembers("disk").a;
    stored.replica.leave();
    const { group, a, b, c } = threeMembers();
    const newcomer = group.start(1);
    expect(stored.sent).toEqual([]);
    expect(stored.replica.hasLeft).toBe(true);
    expect(newcomer.replica.hasLeft).toBe(true);
    for (const member of [newcomer, b, c]) group.remove(member);
    b.replica.membership([a, b]);
    expect(a.replica.hasLeft).toBe(true);
    expect(b.replica.hasLeft).toBe(true);
    expect(b.reason).toBe("disconnected");
  });

  it("goes when all have reported and there is no quorum", () => {
    const { group, a, b, c } = threeMembers();
    for (const member of [b, c]) group.remove(member);
    const slow = group.start(2);
    slow.holds = "status";
    a.replica.leave();
    group.run();
    group.pass(100);
    expect(a.reason).toBe("noMajority");
    expect(a.replica.hasLeft).toBe(false);
    slow.holds = null;
    group.run();
    expect(a.replica.hasLeft).toBe(true);
  });
});

describe("without a majority", () => {
  function begin() {
    const { group, a, b, c, write } = threeMembers();
    write("x");
    for (const member of [b, c]) group.remove(member);
    const others = [group.start(2), group.start(3)] as const;
    group.run();
    a.sent = [];
    return { group, a, others };
  }

  it("a member asks for an election only if the voters are gone, and waits for them", () => {
    const { group, a, b, c } = threeMembers();
    b.holds = c.holds = "all";
    group.start(1).holds = "all";
    group.pass(2000);
    expect(a.all("viewChange")).toEqual([]);
    expect(a.reason).toBe("noMajority");
    b.holds = null;
    group.run();
    expect(typesOf(a)).toEqual(["readOnly", "writable"]);
    for (const member of [b, c]) group.remove(member);
    expect(a.reason).toBe("noMajority");
    group.pass(3500);
    expect(a.all("viewChange")).toHaveLength(1);
    expect(typesOf(a).slice(2)).toEqual(["readOnly"]);
    expect(a.errors).toEqual([]);
  });

  it("the loss is reported once, after the time in which members may return", () => {
    const { group, a } = begin();
    group.pass(2900);
    expect(typesOf(a)).toEqual(["readOnly"]);
    group.pass(100);
    expect(a.events[1]).toEqual({ type: "majorityLost", reason: { code: "copiesGone", nodes: [2, 3] } });
    group.pass(200);
    expect(a.events).toHaveLength(2);
    expect(a.sent).toEqual([]);
  });

  it("a request to recover is sent once, begins an epoch, and ends with it", () => {
    const { group, a, others } = begin();
    const { epoch } = a.replica;
    a.replica.setRecovering(false);
    group.pass(100);
    a.replica.setRecovering(true);
    a.holds = "recover";
    expect(a.sent).toEqual([]);
    group.pass(200);
    expect(a.takeKinds()).toEqual(["recover"]);
    a.holds = null;
    group.run();
    expect(a.replica.epoch).not.toBe(epoch);
    expect(typesOf(a)).toEqual(["readOnly", "recovered", "writable"]);
    a.replica.setRecovering(true);
    for (const member of others) group.remove(member);
    group.pass(300);
    expect(a.all("recover")).toEqual([]);
  });

  it.each([true, false])(
    "a forced request for voters recovers, unless it was cancelled: %s",
    (isCancelled) => {
      const { group, a } = begin();
      const request = { termId: null, nodes: null, isForced: true };
      a.replica.setNodes([1, 2, 3], true, request);
      if (isCancelled) a.replica.setNodes([1, 2, 3], true, { ...request, isForced: false });
      group.pass(300);
      expect(typesOf(a).includes("recovered")).toBe(!isCancelled);
    },
  );

  it("a request for voters that is not forced leaves another request to recover in force", () => {
    const { group, a } = begin();
    a.replica.setRecovering(true);
    a.replica.setNodes([1, 2, 3], true, { termId: null, nodes: null, isForced: false });
    group.pass(300);
    expect(typesOf(a)).toContain("recovered");
  });

  it("a request to recover changes nothing if a quorum comes after all", () => {
    const { group, a, b, c } = threeMembers();
    const { epoch } = a.replica;
    b.holds = c.holds = "all";
    group.newRing();
    a.replica.setRecovering(true);
    group.pass(200);
    b.holds = null;
    group.run();
    expect(a.all("recover")).toHaveLength(1);
    expect(a.replica.epoch).toEqual(epoch);
    expect(typesOf(a)).toEqual(["readOnly", "writable"]);
  });

  it.each([false, true])("members whose state is lost stop, unless they recover: %s", (recovers) => {
    const { group, a, others } = begin();
    group.remove(a);
    if (recovers) for (const { replica } of others) replica.recovers = true;
    group.newRing([2, 3]);
    group.run();
    expect(others[0].reason).toBe("stateElsewhere");
    group.newRing();
    group.pass(3100);
    const [{ errors, reason, events }] = others;
    expect(reason).toBe(recovers ? undefined : "stopped");
    if (recovers) expect(events).toContainEqual({ type: "recovered" });
    else expect(errors[0]!.message).toMatch(/replica.*CS_ERR_NOT_EXIST.*The store is lost: all programs/);
  });
});

describe("the shared time", () => {
  it("may be less than the monotonic time", () => {
    const clock = new SharedClock(() => 50);
    clock.observe(20);
    expect(clock.nowMs()).toBe(20);
  });

  it("follows the monotonic clock, and the latest command", () => {
    const { group, a, b, termId } = threeMembers();
    const startMs = WALL_CLOCK_MS + group.nowMs;
    a.skewMs = 5000;
    group.pass(100);
    expect(a.replica.timeMs).toBe(startMs + 100);
    for (const [i, timeMs] of [startMs + 300, startMs].entries()) {
      const fields = { termId, sequence: i + 1, writes: 0, body: Buffer.of() };
      a.receive(b, { kind: "commands", ...fields, ackIndex: i + 2, timeMs });
    }
    group.nowMs += 50;
    group.newRing();
    expect(a.all("status")[0]!.timeMs).toBe(startMs + 350);
    b.holds = "vote";
    group.run();
    expect(a.replica.timeMs).toBe(startMs + 350);
  });

  it("is saved as the amount by which it is behind the wall clock", () => {
    const { group, a, b } = threeMembers("disk");
    [a.skewMs, b.skewMs] = [500, -500];
    group.run();
    expect([a, b].map(({ replica }) => replica.persistence!.hardState.clockOffsetMs)).toEqual([-500, 0]);
    const restarted = group.start(1);
    restarted.replica.persistence!.hardState.clockOffsetMs = -500;
    group.run();
    const timeMs = WALL_CLOCK_MS + group.nowMs - 500;
    expect(restarted.all("status")[0]).toMatchObject({ timeMs, hasSharedTime: false });
  });

  it("is given up with a state that has no writes, however long its log is", () => {
    const { group, write } = threeMembers();
    write("x");
    const other = new SteppedGroup("memory");
    other.nowMs += 60_000;
    const ahead = new Member(other, 4, 9, { nodes: [4] });
    other.join(ahead);
    for (let terms = 0; terms < 3; terms++) {
      other.run();
      other.newRing();
    }
    other.remove(ahead);
    group.join(ahead);
    group.run();
    expect(ahead.application.items).toEqual(["x"]);
    expect(ahead.replica.timeMs).toEqual(WALL_CLOCK_MS + group.nowMs);
  });
});

it("does not hold a pause of its own against the others", () => {
  const { group, a } = threeMembers();
  const reasonAfter = (ms: number) => {
    group.nowMs += ms;
    a.replica.tick();
    return a.reason;
  };
  // Of each pause, two ticks count.
  expect([...Array(9).fill(5000), 100, 99, 1].map(reasonAfter).indexOf("stalled")).toBe(11);
});
