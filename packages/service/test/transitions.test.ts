/** Applies every event in every state of a node's participation, and compares the transitions with their table. */
import { expect, it, onTestFinished, vi } from "vitest";
import { CurrentState, TRANSITIONS } from "../src/rounds/transitions.ts";
import { command } from "./direct-calls.ts";
import { JournalRing, marking } from "./journal-ring.ts";
import { LONGEST_DELAY_MS } from "./recovery-steps.ts";

const DISK_TIMEOUT_MS = 15_000;
const RESTART_DELAY_MS = 250;

/** Everything happens to node 3. */
type Step = (ring: JournalRing) => unknown;

const holdMessages: Step = (ring) => Object.assign(ring.node(3), { room: 0 });
const fallBehind: Step = (ring) => {
  ring.stall(3, "command");
  command(ring, 1, "add", "line");
  ring.reportStall(3);
};
const catchUp: Step = (ring) => ring.resume(3);
const stallDisk: Step = (ring) => {
  ring.disk(3).stall();
  command(ring, 1, "add", "line");
};
const failTransfer: Step = (ring) => {
  ring.start(3, { hasLostDisk: true });
  ring.form(1, 2, 3);
  stallDisk(ring);
  ring.forge(1, { type: "failure", reason: "The state cannot be sent." });
};
const killProcess: Step = (ring) => ring.killProcess(3);
const openCall = (ring: JournalRing) => {
  ring.stall(3, "command");
  return command(ring, 3, "add", "line");
};
const leave: Step = (ring) => {
  void ring.node(3).engines[0]!.prepareStop!();
  ring.settle();
};

/** Gives node 3 other code, and lets it differ for the first time. */
const changeCode: Step = (ring) => {
  ring.start(3, { service: marking("3") });
  ring.form(1, 2, 3);
  differ(ring);
};
const differ: Step = (ring) => command(ring, 1, "add", "odd");
/** Node 3 finds the difference in the reports of the others, although it cannot store the command. */
const differWithStalledDisk: Step = (ring) => {
  ring.disk(3).stall();
  differ(ring);
};

const BEGINNINGS: Record<string, Step[]> = {
  active: [],
  "behind, and still in its round": [holdMessages, fallBehind],
  "behind, with a stalled disk": [stallDisk, fallBehind],
  rejoining: [stallDisk, fallBehind, holdMessages, catchUp],
  withdrawn: [failTransfer],
  "withdrawn, and waiting for its disk": [stallDisk, (ring) => ring.pass(DISK_TIMEOUT_MS)],
  suspended: [changeCode, differ],
  "suspended, with a stalled disk": [changeCode, differWithStalledDisk],
  restarting: [killProcess],
  "restarting, and loading its files": [
    killProcess,
    (ring) => ring.stall(3, "read"),
    (ring) => ring.pass(RESTART_DELAY_MS),
  ],
  leaving: [openCall, leave],
  left: [leave],
};

const EVENTS: Record<string, Step> = {
  "the ring ends": (ring) => ring.install([1, 2, 3]),
  "the node is cut off": (ring) => {
    ring.node(3).room = Number.POSITIVE_INFINITY;
    ring.form(3);
  },
  "the process falls behind": fallBehind,
  "the process catches up": catchUp,
  "the process dies": killProcess,
  "the disk fails": (ring) => {
    ring.disk(3).error = new Error("no space left on device");
    ring.disk(3).resume();
    command(ring, 1, "add", "line");
  },
  "time passes": (ring) => ring.pass(DISK_TIMEOUT_MS),
  "the node leaves": leave,
  "the node exits": (ring) => ring.node(3).engines[0]!.stop!(),
};

/** Ends all faults. A node that was stopping is started again. */
function repair(ring: JournalRing, hasStopped: boolean): void {
  if (hasStopped) ring.disk(3).dropWrites();
  ring.disk(3).error = null;
  ring.disk(3).resume();
  if (hasStopped) ring.start(3);
  ring.node(3).room = Number.POSITIVE_INFINITY;
  ring.resume(3);
  ring.form(1, 2, 3);
  for (let attempt = 0; attempt < 2; attempt++) ring.pass(LONGEST_DELAY_MS);
}

it("a node recovers from every event in every state, and takes exactly the listed transitions", {
  tags: "slow",
}, () => {
  const taken = new Set<string>();
  const { enter } = CurrentState.prototype;
  const spy = vi.spyOn(CurrentState.prototype, "enter").mockImplementation(function (next) {
    taken.add(`${this.subject}: ${this.value.name} to ${next.name}`);
    enter.call(this, next);
  });
  onTestFinished(() => spy.mockRestore());

  for (const [beginning, steps] of Object.entries(BEGINNINGS))
    for (const [event, step] of Object.entries(EVENTS)) {
      const ring = JournalRing.formed();
      for (const each of [...steps, step]) each(ring);
      repair(ring, [...steps, step].includes(leave) || step === EVENTS["the node exits"]);
      expect(ring.states, `${beginning}: ${event}`).toEqual(["serving", "serving", "serving"]);
    }
  // A ring may also end before the members have decided, or before this node has the state.
  for (const task of ["reset", "prepare"] as const) {
    const ring = JournalRing.formed();
    ring.stall(3, task);
    for (let count = 0; count < 2; count++) ring.form(1, 2, 3);
  }
  // A node may fall behind between its announcement and the decision that suspends it.
  const ring = JournalRing.formed();
  changeCode(ring);
  ring.stall(1, "reset");
  differ(ring);
  holdMessages(ring);
  ring.stall(3, "ping");
  ring.reportStall(3);
  ring.resume(1);
  repair(ring, false);
  expect(ring.states).toEqual(["serving", "serving", "serving"]);

  const listed = Object.entries(TRANSITIONS).flatMap(([subject, states]) =>
    Object.entries(states).flatMap(([from, successors]) =>
      successors.map((to) => `${subject}: ${from} to ${to}`),
    ),
  );
  expect([...taken].sort()).toEqual(listed.sort());
});

it("a failure takes the place of being behind, so the node rejoins only once", () => {
  const ring = JournalRing.formed();
  for (const step of [stallDisk, fallBehind, EVENTS["time passes"]!, catchUp]) step(ring);
  expect(ring.messages(1, "rejoin")).toEqual([]);
  ring.disk(3).resume();
  for (let attempt = 0; attempt < 2; attempt++) ring.pass(LONGEST_DELAY_MS);
  expect(ring.messages(1, "rejoin")).toHaveLength(1);
});

it("a node that is leaving still takes part in a new round, so that its open call gets the result", () => {
  const ring = JournalRing.formed();
  const answer = openCall(ring);
  for (const step of [leave, () => ring.form(1, 2, 3), catchUp]) step(ring);
  expect(answer()).toBe(1);
});

it("a second request to stop waits for the same departure", async () => {
  const ring = JournalRing.formed();
  const engine = ring.node(3).engines[0]!;
  await ring.during(Promise.all([engine.prepareStop!(), engine.prepareStop!()]));
  expect(ring.messages(1, "withdrawal")).toHaveLength(1);
});
