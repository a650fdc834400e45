import { expect, it } from "vitest";
import { stateWith } from "./test-state.ts";

it.each([
  ...[10, 300, 520, 2100, 4500, 8000, 100_000].map((length) => [0, length]),
  [200, 10],
  [505, 10],
  [3000, 10],
])("counts about the pages that keys of %i characters and values of %i bytes take", (keyLength, length) => {
  const { state, set, usedBytes } = stateWith();
  for (let i = 0; state.tables.bytes < 1_000_000; i++)
    set("m", `session:${(i * 7919) % 100_003}`.padEnd(keyLength), "x".repeat(length), 1e12);
  expect(Math.abs(usedBytes() / state.tables.bytes - 1)).toBeLessThan(0.2);
});
