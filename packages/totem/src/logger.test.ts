import { pino } from "pino";
import { expect, it } from "vitest";
import { createRing } from "./create-ring/create-ring.ts";
import { subsystemLogs } from "./logger.ts";
import { createMemoryNetwork } from "./transport/memory-network.ts";

/** pino's numbers, and that of the custom level `notice`. */
const LEVELS = { info: 30, notice: 35, warn: 40, fatal: 60 };

function collect() {
  const lines: unknown[] = [];
  return { lines, destination: { write: (line: string) => void lines.push(JSON.parse(line)) } };
}

it("logs at a custom level where the logger has one, and else at pino's nearest level", () => {
  const { lines, destination } = collect();
  const log = subsystemLogs(
    pino({ base: null, timestamp: false, customLevels: { notice: LEVELS.notice } }, destination),
  );
  log("CPG", "notice", "100%s");
  log("CPG", "warning", "w");
  log("MAIN", "crit", "c");
  log("MAIN", "debug", "below the logger's level");
  expect(lines).toEqual([
    { level: LEVELS.notice, subsys: "CPG", msg: "100%s" },
    { level: LEVELS.warn, subsys: "CPG", msg: "w" },
    { level: LEVELS.fatal, subsys: "MAIN", msg: "c" },
  ]);
});

it("lets createRing log to a child of a pino logger", async () => {
  const { lines, destination } = collect();
  const ring = await createRing({
    nodeId: 1,
    members: [{ nodeId: 1, addresses: ["127.0.0.1"] }],
    transport: createMemoryNetwork().transport,
    logger: pino({}, destination),
  });
  await ring.leave();
  const msg = expect.stringContaining("A new membership");
  expect(lines).toContainEqual(expect.objectContaining({ level: LEVELS.info, subsys: "TOTEM", msg }));
});
