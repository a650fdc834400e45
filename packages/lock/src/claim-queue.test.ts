import { slowdownAt } from "@corosync/lab-process";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { ClaimQueue } from "./claim-queue.ts";
import type { Claim } from "./protocol.ts";

const claim = (number: number) => ({ number }) as Claim;

it("has the oldest claim first, whichever claims were deleted", async () => {
  const property = fc.property(fc.array(fc.nat(5), { size: "medium" }), (numbers) => {
    const claims = [0, 1, 2, 3, 4, 5].map(claim);
    const [queue, model] = [new ClaimQueue(), new Set<Claim>()];
    for (const number of numbers) {
      for (const each of [queue, model]) if (!each.delete(claims[number]!)) each.add(claims[number]!);
      expect([queue.first, queue.size]).toEqual([[...model][0], model.size]);
    }
  });
  await fc.assert(property, { numRuns: 30 });
});

it("passes a lock on about as fast in a long queue as in a short one", () => {
  const slowdown = slowdownAt(16_384, (size) => {
    const queue = new ClaimQueue();
    for (let n = 0; n < size; n++) queue.add(claim(n));
    return () => {
      for (let n = 0; n < 3000; n++) queue.delete(queue.add(claim(n)).first!);
    };
  });
  expect(slowdown).toBeLessThan(8);
});
