/** Formats a measured value briefly, or as a dash if it is unknown. */
export function numberText(value: number | null): string {
  if (value === null) return "–";
  if (value >= 10_000) return `${(value / 1000).toFixed(0)}k`;
  return value.toFixed(value >= 10 || Number.isInteger(value) ? 0 : 1);
}

/** Formats the bytes of a service's state. A node reports 0 until it has measured the state. */
export function sizeText(bytes: number): string {
  return bytes === 0 ? "–" : bytes.toLocaleString("en");
}
