import type { Incarnation } from "./incarnation.ts";
import { Violation } from "./violation.ts";
import { before } from "./wire-format.ts";

/** Checks W7 whenever an incarnation passes the token on: it counts a packet as safe only if all members have it. */
export function checkSafeDelivery({ name, ring, ringState }: Incarnation, all: Iterable<Incarnation>): void {
  if (ring === null || ring.ambiguous || ringState?.state !== "operational") return;
  const { safeSeq, ring: own } = ringState.observation;
  for (const other of all) {
    // After a lost disk, an earlier ring with other members may have had the same id.
    if (other.ringState === null || !ring.committed.has(other)) continue;
    const { ring: theirs, aru } = other.ringState.observation;
    const isSameRing = own.representative === theirs.representative && own.sequence === theirs.sequence;
    if (isSameRing && before(aru, safeSeq))
      throw new Violation(
        "W7",
        `node ${name} calls packet ${safeSeq} of ring ${ring.name} safe, node ${other.name} has up to ${aru}`,
      );
  }
}
