import { expect, it } from "vitest";
import { BusyPoll } from "./busy-poll.ts";

/** Turns of a loop that take 0.03 ms each. */
function turnsOf(ask: (poll: BusyPoll, turn: number) => void): number {
  let nowMs = 5;
  let next: (() => void)[] = [];
  const poll = new BusyPoll(
    (task) => next.push(task),
    () => nowMs,
  );
  let turn = 0;
  for (ask(poll, 0); next.length > 0; ask(poll, turn)) {
    expect(next).toHaveLength(1);
    const [task] = next;
    next = [];
    nowMs += 0.03;
    turn++;
    task!();
  }
  return turn;
}

it("keeps the event loop awake for 0.1 ms after a request", () => {
  expect(turnsOf((poll, turn) => turn === 0 && poll.begin())).toBe(4);
});

it("extends one polling loop across requests", () => {
  const ask = (poll: BusyPoll, turn: number) => {
    if (turn > 10) return;
    poll.begin();
    poll.begin();
  };
  expect(turnsOf(ask)).toBe(14);
});
