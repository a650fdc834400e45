import { expect, it } from "vitest";
import { newRingCounters, TokenTimes } from "./counters.ts";

it("averages the last 100 tokens in whole units; a held token has no workload yet", () => {
  const times = new TokenTimes();
  const counters = newRingCounters();
  times.measure(counters, 5);
  expect(counters).toMatchObject({ mtt_rx_token: 0, avg_token_workload: 0, avg_backlog_calc: 0 });
  times.received(0, 1000);
  times.sent(900);
  for (let i = 0; i < 99; i++) {
    times.received(1000 + 10 * i, 2);
    times.sent(1000 + 10 * i + (i % 2 === 0 ? 6 : 7));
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
