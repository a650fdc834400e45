import { expect, it } from "vitest";
import { writePieces } from "../src/defined/snapshot.ts";
import { JournalRing, journal } from "./journal-ring.ts";

it("calls wait in a burst that exceeds the limits of the connection", async () => {
  const client = JournalRing.formed(journal(), [1]).on(1);
  const calls = Array.from({ length: 70_000 }, (_, index) => {
    const isCommand = index % 100 === 0;
    return isCommand ? client.add(index) : client.count();
  });
  await Promise.all(calls);
  expect(await client.count()).toBe(700);
});

it("a state of more than 256 MiB is refused", () => {
  const line = "x".repeat(2 ** 20);
  const state = Array.from({ length: 257 }, () => line);
  const timers = { byKey: new Map(), inOrder: [] };
  const pieces = writePieces({ state, version: 1, nowMs: 0, callers: new Set(), timers });
  expect(() => [...pieces]).toThrow("The serialized state is larger than 256 MiB");
});
