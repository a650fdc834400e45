/** When the refused packets of a sender count as a lasting fault. */
export interface FaultLimits {
  /** How long a sender's packets must keep arriving. */
  readonly lastsMs: number;
  /** The silence after which that time starts again. */
  readonly gapMs: number;
  /** The silence after which a sender that was reported may be reported again. */
  readonly rememberedMs: number;
  /** The most senders that are remembered. Further ones are ignored until one is forgotten. */
  readonly sendersMax: number;
}

/**
 * Returns a function that takes the sender of each refused packet, and reports a sender once if its fault lasts.
 * @param now returns monotonic time in ms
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
