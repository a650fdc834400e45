import { expect, it } from "vitest";
import { newRingCounters } from "./counters.ts";
import { TokenTimes } from "./token-times.ts";

it("has averages of 0 before the first token", () => {
  const times = new TokenTimes();
  const counters = newRingCounters();
  times.measure(counters, 5);
  expect(counters).toMatchObject({ mtt_rx_token: 0, avg_token_workload: 0, avg_backlog_calc: 0 });
});

it("averages the last 100 tokens in whole units, without the workload of one that is still held", () => {
  const times = new TokenTimes();
  const counters = newRingCounters();
  // This slow visit is the 101st from the end, and must not count.
  times.received(0, 1000);
  times.sent(900);
  for (let i = 0; i < 99; i++) {
    const receivedMs = 1000 + 10 * i;
    const workloadMs = i % 2 === 0 ? 6 : 7;
    times.received(receivedMs, 2);
    times.sent(receivedMs + workloadMs);
  }
  times.received(1990, 5);
  times.measure(counters, 1995);
  expect(counters).toMatchObject({
    mtt_rx_token: 10,
    avg_token_workload: 6,
    avg_backlog_calc: 2,
    time_since_token_last_received: 5,
  });
});
