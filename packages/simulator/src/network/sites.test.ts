import { expect, it } from "vitest";
import { Counts } from "../runtime/counts.ts";
import { SeededRandom } from "../runtime/seeded-random.ts";
import { Lines } from "./sites.ts";

const line = { between: [0, 1], link: 1, delayMs: 20, megabitsPerSecond: 8, queueMs: 1.5 } as const;
const lines = () => new Lines({ nodes: [[1, 2], [3]], lines: [line] }, new SeededRandom(1), new Counts());

it("has a line only between its sites and on its link", () => {
  expect([lines().between(1, 2, 1), lines().between(1, 3, 0)]).toEqual([undefined, undefined]);
});

it("queues the datagrams of a site in one direction, and drops those that would wait too long", () => {
  const network = lines();
  // With its headers, each takes 1 ms.
  const arrivalMs = (from: number, to: number) => network.between(from, to, 1)!.carry(958, 0, 0);
  expect([arrivalMs(1, 3), arrivalMs(2, 3), arrivalMs(1, 3), arrivalMs(3, 1)]).toEqual([21, 22, null, 21]);
});
