/** The thresholds that decide when the rejected packets of a sender are reported as a persistent fault. */
export interface FaultLimits {
  /** How long rejected packets must keep arriving from a sender before the sender is reported, in milliseconds. */
  readonly lastsMs: number;
  /**
   * If no rejected packet arrives from an unreported sender for this many milliseconds, the measurement of `lastsMs`
   * starts again.
   */
  readonly gapMs: number;
  /**
   * If no rejected packet arrives from a reported sender for this many milliseconds, the sender is forgotten and may be
   * reported again.
   */
  readonly rememberedMs: number;
  /**
   * The maximum number of senders that are tracked. Further senders are ignored until a tracked sender is forgotten.
   */
  readonly sendersMax: number;
}

/**
 * Returns a function to call with the sender of each rejected packet. That function calls `report` once for a sender
 * whose rejected packets keep arriving for `limits.lastsMs`, so brief faults are not reported.
 * @param now returns the time of a monotonic clock, in milliseconds
 */
export function onceItLasts<Sender>(
  limits: FaultLimits,
  now: () => number,
  report: (sender: Sender) => void,
): (sender: Sender) => void {
  const faults = new Map<Sender, { readonly firstMs: number; lastMs: number; isReported: boolean }>();
  return (sender) => {
    const nowMs = now();
    for (const [other, { lastMs, isReported }] of faults)
      if (nowMs - lastMs >= (isReported ? limits.rememberedMs : limits.gapMs)) faults.delete(other);
    if (!faults.has(sender) && faults.size >= limits.sendersMax) return;
    const fault = faults.get(sender) ?? { firstMs: nowMs, lastMs: nowMs, isReported: false };
    faults.set(sender, fault);
    fault.lastMs = nowMs;
    if (fault.isReported || nowMs - fault.firstMs < limits.lastsMs) return;
    fault.isReported = true;
    report(sender);
  };
}
