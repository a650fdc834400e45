import type { FillRandom } from "@corosync/crypto";
import { SeededRandom } from "../runtime/seeded-random.ts";

/**
 * The random bytes for an incarnation's replay protection. A generator of its own leaves the numbers of the ring
 * unchanged. No two incarnations of a node start at the same time.
 */
export function replayRandom(nodeId: number, startMs: number): FillRandom {
  const random = new SeededRandom(Math.imul(nodeId, 0x9e3779b1) ^ Math.round(startMs * 1000));
  return (bytes) => {
    for (let i = 0; i < bytes.length; i++) bytes[i] = random.below(256);
  };
}
