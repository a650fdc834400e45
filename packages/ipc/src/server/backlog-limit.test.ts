import { describe, expect, it } from "vitest";
import { BacklogLimit } from "./backlog-limit.ts";

/** A limit of 1000 bytes over clients with these queues. */
function limited(...waiting: number[]) {
  const limit = new BacklogLimit(1000, "the_key");
  const reasons = new Map<number, string>();
  for (const [index, pendingBytes] of waiting.entries()) {
    limit.bytes += pendingBytes;
    limit.readers.add({
      pendingBytes,
      disconnect: (reason) => {
        reasons.set(index, reason);
        limit.bytes -= pendingBytes;
      },
    });
  }
  return { limit, reasons };
}

describe("the limit on events queued for all clients", () => {
  it("lets one client use all of it", () => {
    const { limit, reasons } = limited(900, 0);
    limit.makeRoom(100);
    expect(reasons.size).toBe(0);
  });

  it("disconnects clients, longest queue first, until the new event fits", () => {
    const { limit, reasons } = limited(200, 400, 100, 300);
    limit.makeRoom(500);
    expect([...reasons.keys()]).toEqual([1, 3]);
    expect(reasons.get(1)).toMatch(/400 bytes are queued for it, and the limit .* is 1000.* raise the_key/);
  });

  it("spares clients with empty queues, even for an event above the limit", () => {
    const { limit, reasons } = limited(0, 10);
    limit.makeRoom(2000);
    expect([...reasons.keys()]).toEqual([1]);
  });
});
