const RING = /\[QUORUM\] Sync members\[/;
const CHANGE = /\[QUORUM\] This node is within the (non-)?primary component/;

/** The number of rings in a daemon's log, C's or ours. */
export function ringCount(lines: readonly string[]): number {
  return lines.filter((line) => RING.test(line)).length;
}

/** Whether a daemon was quorate when a ring ended, or is now if that is its last. @param ring counted from 1 */
export function reportedQuorate(lines: readonly string[], ring: number): boolean {
  let rings = 0;
  let quorate = false;
  for (const line of lines) {
    if (RING.test(line) && ++rings > ring) break;
    const change = CHANGE.exec(line);
    if (change !== null) quorate = change[1] === undefined;
  }
  return quorate;
}
