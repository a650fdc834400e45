import { ByteSpan } from "@corosync/codec";
import { expect, it } from "vitest";
import { VirtualNetwork } from "../src/testing/virtual-network.ts";
import { PacketType, TYPE_AT } from "../src/wire/header.ts";
import { decodeJoin } from "../src/wire/join.ts";
import { isStabilityProbe } from "../src/wire/stability-probe.ts";

const ALL = [1, 2, 3, 4, 5];

it.each([
  { lossy: [2, 3], expected: [5] },
  { lossy: [2, 3, 4], expected: [2, 3, 4, 5] },
])(
  "with a failure timeout, a node that does not hear node 5, and misses probes of $lossy, leaves $expected (spec totem 13.6)",
  ({ lossy, expected }) => {
    const network = new VirtualNetwork();
    network.delayMs = 1;
    for (const id of ALL) network.add(id, ALL, { failureTimeoutMs: 800 }).start();
    network.runUntil(() => network.isRing(ALL));
    network.run(1000);
    let failed: readonly number[] = [];
    network.filter = ({ from, to, bytes }) => {
      const packet = new ByteSpan(bytes);
      if (bytes[TYPE_AT] === PacketType.join) {
        if (from === 1) ({ failed } = decodeJoin(packet));
        // Node 1 has to decide by itself.
        return to !== 1;
      }
      return to !== 1 || (from !== 5 && !(lossy.includes(from) && isStabilityProbe(packet)));
    };
    network.runUntil(() => failed.length > 0);
    expect(failed.toSorted()).toEqual(expected);
  },
);
