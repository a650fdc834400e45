import { expect, it } from "vitest";
import { Fifo } from "./fifo.ts";

it("returns the items in order, also after it has been compacted", () => {
  const fifo = new Fifo<number>();
  const taken: (number | undefined)[] = [];
  for (let n = 0; n < 15_000; n++) {
    fifo.push(n);
    if (n % 3 > 0) taken.push(fifo.shift());
  }
  expect([fifo.first, fifo.length]).toEqual([10_000, 5000]);
  while (fifo.length > 0) taken.push(fifo.shift());
  expect(taken.findIndex((item, index) => item !== index)).toBe(-1);
  expect([taken.length, fifo.first, fifo.shift()]).toEqual([15_000, undefined, undefined]);
});
