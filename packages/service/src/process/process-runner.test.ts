import { expect, it, onTestFinished, vi } from "vitest";
import { ProcessRunner } from "./process-runner.ts";
import { ServiceProcess } from "./service-process.ts";

it("collects tasks that can wait, for 20 ms or until one that cannot", { tags: "slow" }, async () => {
  const runner = new ProcessRunner("data:text/javascript,", new Map());
  onTestFinished(() => {
    vi.useRealTimers();
    vi.restoreAllMocks();
    runner.stop();
  });
  await runner.load();
  const send = vi.spyOn(ServiceProcess.prototype, "send");
  vi.useFakeTimers();
  const sentWithin = (ms: number) => {
    send.mockClear();
    vi.advanceTimersByTime(ms);
    return send.mock.calls.flat();
  };
  const [first, second] = [{ type: "ping" }, { type: "reset" }] as const;

  runner.run(first, true);
  runner.run(second);
  expect(sentWithin(0)).toEqual([{ type: "tasks", tasks: [first, second] }]);

  runner.run(first, true);
  expect(sentWithin(19)).toEqual([]);
  runner.run(second, true);
  expect(sentWithin(1)).toEqual([{ type: "tasks", tasks: [first, second] }]);
});
