import { expect, it } from "vitest";
import { Scheduler } from "./scheduler.ts";

it("aborts a run in which events multiply while no time passes", { tags: "slow" }, async () => {
  const scheduler = new Scheduler(1);
  const multiply = (): void => {
    scheduler.queue.after(0, multiply);
    scheduler.queue.after(0, multiply);
  };
  multiply();
  await expect(scheduler.runUntil(1000)).rejects.toThrow(/^progress: \d+ events are queued at 0\.000 s$/);
});
