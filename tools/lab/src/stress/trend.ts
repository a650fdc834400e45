/** A quantity after a number of steps. */
export interface Sample {
  readonly step: number;
  readonly value: number;
}

/** The least-squares line through samples. */
export interface Trend {
  /** Mean of the values. */
  readonly mean: number;
  /** The change of the value in a step. */
  readonly slope: number;
  /** The standard error of the slope, assuming independent residuals. */
  readonly slopeError: number;
}

/** @throws RangeError for fewer than three samples, or samples of one step */
export function fitTrend(samples: readonly Sample[]): Trend {
  const count = samples.length;
  if (count < 3) throw new RangeError(`a trend needs at least 3 samples, but there are ${count}`);
  const middle = mean(samples.map(({ step }) => step));
  const level = mean(samples.map(({ value }) => value));
  let spread = 0;
  let product = 0;
  for (const { step, value } of samples) {
    spread += (step - middle) ** 2;
    product += (step - middle) * (value - level);
  }
  if (spread === 0) throw new RangeError("a trend needs samples from different steps");
  const slope = product / spread;
  const squares = samples.map(({ step, value }) => (value - level - slope * (step - middle)) ** 2);
  return { mean: level, slope, slopeError: Math.sqrt((mean(squares) * count) / (count - 2) / spread) };
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}
