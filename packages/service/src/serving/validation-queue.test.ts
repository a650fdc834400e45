import { expect, it, vi } from "vitest";
import { idleRound } from "../../test/idle-round.ts";
import { REQUEST } from "../protocol/requests.ts";
import { ValidationQueue } from "./validation-queue.ts";

const VALID = { validate: { text: "add 1" } };

/** A queue with one call, whose schema is running. */
function setUp() {
  const { parts, node, calls, tasks, pending, connect, answer } = idleRound({ validated: ["add"] });
  const start = vi.fn(() => true);
  const queue = new ValidationQueue(parts, start);
  const call = calls.add(calls.ensureClient(connect()), REQUEST.command, 1);
  queue.add(call, { options: {}, text: "add 1" });
  return { queue, node, tasks, pending, call, start, answer };
}

it("a call's schema can be blamed for the death of the process only until its verdict", () => {
  const { call, answer } = setUp();
  expect(call.isValidating).toBe(true);
  answer(VALID);
  expect(call.isValidating).toBe(false);
});

it("a call whose verdict follows the end of its round is not started", () => {
  const { queue, start, answer } = setUp();
  queue.end();
  answer(VALID);
  expect(start).not.toHaveBeenCalled();
});

it("the verdict of an asynchronous schema is asked for at once", () => {
  const { answer } = setUp();
  expect(answer({ validate: { isPending: true }, verdict: VALID.validate })).toEqual(["validate", "verdict"]);
});

it("the pause before the next request for a verdict is shorter than the time that the schema has taken", () => {
  const { node, tasks, pending } = setUp();
  tasks.completed([{ isPending: true }]);
  node.pass(10);
  tasks.completed([{ isPending: true }]);
  node.pass(9);
  expect(pending.map(({ type }) => type)).toEqual(["validate", "verdict", "verdict"]);
});
