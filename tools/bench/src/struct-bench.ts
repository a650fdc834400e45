/**
 * Measures the microseconds needed to decode a structure, on the first calls and after warm-up.
 * With `node --disallow-code-generation-from-strings` the fields are read in a loop.
 */
import { struct, u8, u32, u64 } from "@corosync/codec";
import { formatTable } from "./sample-table.ts";

const CALLS = [100, 1_000, 10_000, 1_000_000];

const structures = [
  struct("address", 24, { nodeId: [0, u32], pid: [8, u32], reason: [16, u32] }),
  struct("ring id", 12, { representative: [0, u32], sequence: [4, u64] }),
  struct("header", 24, { id: [0, u32], size: [8, u32], error: [16, u32] }),
  struct("votes", 32, { nodeId: [16, u32], votes: [20, u32], expected: [24, u32], flags: [28, u8] }),
  struct("entry", 20, { type: [0, u8], length: [8, u64], count: [16, u32] }),
];
const bytes = new Uint8Array(32);

function microseconds(calls: number): number {
  const start = performance.now();
  for (let i = 0; i < calls; i++) structures[i % structures.length]!.decode(bytes);
  return ((performance.now() - start) * 1000) / calls;
}

console.log(
  formatTable([
    ["calls", "µs each"],
    ...CALLS.map((calls) => [String(calls), microseconds(calls).toFixed(2)]),
  ]),
);
