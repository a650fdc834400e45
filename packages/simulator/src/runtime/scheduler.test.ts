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

it("aborts a run with more events than its limit, although time passes and few are queued", async () => {
  const scheduler = new Scheduler(1, 200_000);
  const repeat = (): void => scheduler.queue.after(1, repeat);
  repeat();
  await expect(scheduler.runUntil(150_000)).resolves.toBe(false);
  await expect(scheduler.runUntil(300_000)).rejects.toThrow(
    /^progress: more than 200000 events by 262\.\d+ s$/,
  );
});
