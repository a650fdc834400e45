import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, it } from "vitest";
import { PendingDiscard } from "./pending-discard.ts";

/** Offers one packet in each of `turns` turns, and returns how many are discarded. */
async function countDiscarded(discard: PendingDiscard, turns: number): Promise<number> {
  let count = 0;
  for (let turn = 0; turn < turns; turn++) {
    discard.packetArrived();
    if (discard.isActive) count++;
    await nextTurn();
  }
  return count;
}

it("discards all pending packets, over any number of turns, but none that arrive later", async () => {
  const discard = new PendingDiscard();
  expect(await countDiscarded(discard, 3)).toBe(0);
  discard.start();
  expect(await countDiscarded(discard, 50)).toBe(50);
  for (let quiet = 0; quiet < 4; quiet++) await nextTurn();
  expect(await countDiscarded(discard, 3)).toBe(0);
});

it("finishes even if the ring never stops sending", async () => {
  const discard = new PendingDiscard();
  discard.start();
  const count = await countDiscarded(discard, 400);
  expect(count).toBeGreaterThan(200);
  expect(count).toBeLessThan(300);
});
