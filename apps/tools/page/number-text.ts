/** Formats a measured value briefly, or as a dash if it is unknown. */
export function numberText(value: number | null): string {
  if (value === null) return "–";
  if (value >= 10_000) return `${(value / 1000).toFixed(0)}k`;
  return value.toFixed(value >= 10 || Number.isInteger(value) ? 0 : 1);
}
