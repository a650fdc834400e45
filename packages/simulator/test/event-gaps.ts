import assert from "node:assert/strict";

/** An event that carries the number of events that its state has emitted, including this one. */
export interface Counted {
  readonly type: "counted";
  readonly count: number;
}

/**
 * Reads a subscription to its end. After its first event, a subscriber must get every event, or `synchronized` before the
 * first event that follows a gap.
 *
 * @param compared called for each event that had to follow the previous event directly
 * @throws AssertionError at the first gap that was not announced
 */
export async function checkEvents(
  events: AsyncIterable<{ readonly type: string }>,
  nodeId: number,
  compared: () => void,
): Promise<void> {
  let last: number | null = null;
  for await (const event of events) {
    if (event.type === "synchronized") last = null;
    if (event.type !== "counted") continue;
    const { count } = event as Counted;
    if (last !== null) {
      assert.equal(
        count,
        last + 1,
        `a subscriber on node ${nodeId} got event ${count} after event ${last}, without synchronized`,
      );
      compared();
    }
    last = count;
  }
}
