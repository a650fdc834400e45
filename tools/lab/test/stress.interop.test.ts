import { expect, it } from "vitest";
import { runStress } from "../src/index.ts";

const seed = Number(process.env["TEST_SEED"]);
const minutes = 2;
/** Extra time for starting, settling and comparing the clients' histories. */
const MARGIN_MS = 300_000;

it(`2 C and 3 of ours over knet agree after ${minutes} minutes of kills, pauses, partitions and loss, seed ${seed}`, {
  timeout: minutes * 60_000 + MARGIN_MS,
}, async () => {
  // Require one order everywhere, but virtual synchrony only between our nodes.
  const { findings, journal, messages, rings } = await runStress({ seed, minutes, synchronyWithC: false });
  const replay = `npm test -- stress --minutes ${minutes} --seed ${seed}`;
  expect(findings, `${replay}\n${findings.join("\n")}\n${journal.join("\n")}`).toEqual([]);
  // Make sure that the run had traffic and ring changes.
  expect(messages).toBeGreaterThan(minutes * 60);
  expect(rings).toBeGreaterThan(minutes);
});
