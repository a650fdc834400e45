import { randomUUID } from "node:crypto";
import { defineService } from "@corosync/service";

/** References that the module has taken before any command runs. */
const KEPT = { Date, now: Date.now, random: Math.random, randomUUID, setTimeout };

/** A service whose commands use the clock and random values. Each node's query shows what that node has computed. */
export const service = defineService({
  name: "lottery",
  id: 22,
  requireQuorum: true,
  initial: () => ({ draws: /** @type {{ now: number, times: [number, Date], values: unknown[] }[]} */ ([]) }),
  commands: {
    draw: ({ draws }, _argument, { now }) =>
      draws.push({
        now,
        times: [Date.now(), new Date()],
        values: [Math.random(), crypto.randomUUID(), randomUUID()],
      }),
    drawWithKept: ({ draws }, _argument, { now }) =>
      draws.push({
        now,
        times: [KEPT.now(), new KEPT.Date()],
        values: [KEPT.random(), KEPT.randomUUID()],
      }),
    wait: () => void setTimeout(() => undefined),
    waitWithKept: () => void KEPT.setTimeout(() => undefined),
  },
  queries: { draws: ({ draws }) => draws },
});
