/** A measured value. Its row names the operation, and its column names the contender. */
export interface Sample {
  readonly row: string;
  readonly column: string;
  readonly value: number;
}

/** The middle value, or the mean of the two in the middle. @throws RangeError for no values. */
export function median(values: readonly number[]): number {
  if (values.length === 0) throw new RangeError("cannot take the median of an empty list");
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  return sorted.length % 2 === 1 ? sorted[middle]! : (sorted[middle - 1]! + sorted[middle]!) / 2;
}

/**
 * Builds table cells of medians, with minimum and maximum in brackets. Rows and columns appear in the order in which
 * they were first measured. Extra columns give the ratio of each column to the last, or of the first to each.
 */
export function sampleCells(
  title: string,
  samples: readonly Sample[],
  common: "first" | "last" = "last",
): string[][] {
  const rows = [...new Set(samples.map(({ row }) => row))];
  const columns = [...new Set(samples.map(({ column }) => column))];
  const pairs =
    common === "last"
      ? columns.slice(0, -1).map((column) => [column, columns.at(-1)!] as const)
      : columns.slice(1).map((column) => [columns[0]!, column] as const);
  const valuesOf = (row: string, column: string) =>
    samples.filter((sample) => sample.row === row && sample.column === column).map(({ value }) => value);
  return [
    [title, ...columns, ...pairs.map((pair) => pair.join(" : "))],
    ...rows.map((row) => [
      row,
      ...columns.map((column) => summary(valuesOf(row, column))),
      ...pairs.map(([one, other]) => ratio(valuesOf(row, one), valuesOf(row, other))),
    ]),
  ];
}

/** Formats the median of the values, with their range if there are several. */
export function summary(values: readonly number[]): string {
  if (values.length === 0) return "-";
  const range = `${digits(Math.min(...values))}..${digits(Math.max(...values))}`;
  return `${digits(median(values))}${values.length > 1 ? ` (${range})` : ""}`;
}

function ratio(values: readonly number[], reference: readonly number[]): string {
  if (values.length === 0 || reference.length === 0 || median(reference) === 0) return "-";
  return (median(values) / median(reference)).toFixed(2);
}

/** Formats a number with about three significant digits, or as an integer from 100 upwards. */
function digits(value: number): string {
  if (value < 100) return value.toFixed(value >= 10 ? 1 : 2);
  return Math.round(value).toLocaleString("en").replaceAll(",", " ");
}

/** Formats rows of equal length, titles first. The first column is aligned left and the others right. */
export function formatTable(rows: readonly (readonly string[])[], markdown = false): string {
  if (markdown) {
    const rule = rows[0]!.map((_, column) => (column === 0 ? "---" : "---:"));
    return [rows[0]!, rule, ...rows.slice(1)].map((row) => `| ${row.join(" | ")} |`).join("\n");
  }
  const widths = rows[0]!.map((_, column) => Math.max(...rows.map((row) => row[column]!.length)));
  const pad = (cell: string, column: number) =>
    column === 0 ? cell.padEnd(widths[0]!) : cell.padStart(widths[column]!);
  return rows.map((row) => row.map(pad).join("  ")).join("\n");
}
