import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { LinkPolicy } from "../src/host.ts";
import { envelope, pattern, VirtualLinks } from "./virtual-links.ts";

function connected(policy: LinkPolicy = "passive"): VirtualLinks {
  const network = new VirtualLinks(2, 2, { policy }, () => envelope());
  network.run(5000);
  return network;
}

function batchOf(lengths: readonly number[], maySegment = true) {
  const messages = lengths.map((length, i) => pattern(length, i));
  const offsets = [0];
  for (const length of lengths) offsets.push(offsets.at(-1)! + length);
  return { messages, bytes: Buffer.concat(messages), offsets, lengths, count: lengths.length, maySegment };
}

/** Returns the messages of a batch that host 2 receives. */
function transfer(network: VirtualLinks, batch: ReturnType<typeof batchOf>): Uint8Array[] {
  network.host(1).core.multicastBatch(batch);
  network.run(10);
  return network
    .host(2)
    .received.splice(0)
    .map(({ message }) => message);
}

describe("a batch of messages", () => {
  it.each(["passive", "active", "rr"] as const)("arrives whole and in order, in mode %s", async (policy) => {
    const network = connected(policy);
    const length = fc.oneof(fc.integer({ min: 1, max: 5000 }), fc.constantFrom(1, 1397, 1398));
    await fc.assert(
      fc.property(fc.array(length), (lengths) => {
        const batch = batchOf(lengths);
        expect(transfer(network, batch).map((one) => one.toHex())).toEqual(
          batch.messages.map((one) => one.toHex()),
        );
      }),
      { numRuns: 30 },
    );
  });

  it("may have more messages than lie between two forced pings", () => {
    expect(transfer(connected(), batchOf(Array(9000).fill(1)))).toHaveLength(9000);
  });

  it.each([
    { maySegment: true, arrived: 0 },
    { maySegment: false, arrived: 3 },
  ])("is segmented only if it may be: $maySegment", ({ maySegment, arrived }) => {
    const network = connected();
    for (const link of network.links) link.dropsSegmented = true;
    expect(transfer(network, batchOf([100, 100, 100], maySegment))).toHaveLength(arrived);
  });

  it("takes turns on the links in mode rr", () => {
    const network = connected("rr");
    network.links[0]!.cut = true;
    expect(transfer(network, batchOf([100, 100, 100, 100]))).toHaveLength(2);
  });

  it("is not sent at all if one message is empty", () => {
    const network = connected();
    expect(() => transfer(network, batchOf([100, 0]))).toThrow(RangeError);
    expect(transfer(network, batchOf([1]))).toHaveLength(1);
  });
});
