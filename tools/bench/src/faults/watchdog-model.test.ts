import { expect, it } from "vitest";
import { hostOutcome } from "./watchdog-model.ts";

const END_MS = 200_000;
const FAULT_MS = 20_000;

/** @param togglesMs when quorum is lost and regained, in turn */
function outcome(stallMs: number, ...togglesMs: number[]) {
  const ticksMs = Array.from({ length: END_MS / 100 }, (_, i) => i * 100);
  return hostOutcome({
    deliveriesMs: ticksMs.filter((ms) => ms <= FAULT_MS || ms >= FAULT_MS + stallMs),
    quorum: [0, ...togglesMs].map((atMs, i) => ({ atMs, quorate: i % 2 === 0 })),
    endMs: END_MS,
  });
}

it.each([
  [50_000, 0],
  [56_000, 0.45],
  [62_000, 1],
])("a stall of %i ms resets a host with a chance of %f", (ms, resetChance) => {
  expect(outcome(ms)).toEqual({ resetChance, lostQuorum: false, outageMs: ms, pauseMs: ms });
});

it("a host survives 45 s without quorum", () => {
  expect(outcome(0, FAULT_MS, FAULT_MS + 45_000)).toMatchObject({ resetChance: 0, lostQuorum: true });
});

it("deliveries without quorum do not feed the watchdog", () => {
  expect(outcome(0, FAULT_MS).resetChance).toBe(1);
});

it("the messages that are delivered as quorum is lost do not end a pause", () => {
  expect(outcome(8000, FAULT_MS + 8010, FAULT_MS + 62_000).pauseMs).toBe(62_000);
});

it("most agents miss a second of quorum between two outages", () => {
  expect(outcome(0, FAULT_MS, 60_000, 61_000, 100_000).resetChance).toBe(0.8);
});
