import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { EventQueue } from "./event-queue.ts";

describe("the event queue", () => {
  it("runs events in time order, and simultaneous ones in scheduling order", async () => {
    const scheduled = fc.array(fc.tuple(fc.integer({ min: 0, max: 20 }), fc.boolean()), { maxLength: 200 });
    await fc.assert(
      fc.property(scheduled, (events) => {
        const queue = new EventQueue();
        const expected: { at: number; order: number }[] = [];
        const ran: { at: number; order: number }[] = [];
        let order = 0;
        const add = (at: number): void => {
          const event = { at: Math.max(at, queue.nowMs), order: order++ };
          expected.push(event);
          queue.schedule(at, { run: () => ran.push({ at: queue.nowMs, order: event.order }) });
        };
        // Some are scheduled while others have run already.
        for (const [at, steps] of events) {
          add(at);
          if (steps && queue.length > 0) queue.step();
        }
        while (queue.length > 0) queue.step();
        expect(queue.nextMs).toBe(Number.POSITIVE_INFINITY);
        expect(queue.events).toBe(events.length);
        expect(ran).toEqual(expected.toSorted((a, b) => a.at - b.at || a.order - b.order));
      }),
    );
  });
});
