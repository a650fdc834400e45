import { expect, it, vi } from "vitest";
import { CurrentState } from "./transitions.ts";

it("a transition that is not listed is refused, and changes nothing", () => {
  const cancelTimer = vi.fn();
  const state = new CurrentState("round", { name: "waiting", cancelTimer });
  expect(() => state.enter({ name: "serving" })).toThrow(
    "invariant violated: the round of a service changes from waiting to serving",
  );
  expect(state.value.name).toBe("waiting");
  expect(cancelTimer).not.toHaveBeenCalled();
});

it("a state's timer is cancelled when the state is left, even for a state of the same name", () => {
  const [first, second] = [vi.fn(), vi.fn()];
  const state = new CurrentState("participation", { name: "restarting", cancelTimer: first });
  state.enter({ name: "restarting", cancelTimer: second });
  expect(first).toHaveBeenCalledOnce();
  expect(second).not.toHaveBeenCalled();
});
