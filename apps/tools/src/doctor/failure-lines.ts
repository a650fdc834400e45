import { type EarlierFailure, timeText } from "./failure-wording.ts";
import { REPEATED_MIN } from "./history.ts";
import { capitalized, listed } from "./wording.ts";

/** The number of entries that are shown without `--all`, so that they do not bury the verdict. */
const ENTRIES_SHOWN = 10;
/** A longer list of names does not widen the column of the others. */
const NAMES_WIDTH_MAX = 24;

/** Equal failures, the oldest first. */
type Entry = readonly [...EarlierFailure[], EarlierFailure];

/** Formats failures for the report. Unless `all` is set, it counts repeated ones, and shows only the latest entries. */
export function failureLines(failures: readonly EarlierFailure[], all: boolean): string[] {
  const entries = all ? failures.map((failure): Entry => [failure]) : withRepeatsJoined(failures);
  const shown = all ? entries : entries.slice(-ENTRIES_SHOWN);
  const lines = shown.flatMap(entryLines);
  if (shown.length === entries.length) return lines;
  return [
    `Showing the last ${shown.length} of ${entries.length} entries from the past week (use --all to show all of them).`,
    ...lines,
  ];
}

/** Joins the failures that differ only in their times and durations, at the place of the last. */
function withRepeatsJoined(failures: readonly EarlierFailure[]): Entry[] {
  const keyOf = ({ cause, text }: EarlierFailure) =>
    `${cause.name} ${cause.nodeIds} ${text.replace(/(\d{4}-\d\d-\d\d )?\d\d:\d\d:\d\d/, "")}`;
  const byKey = new Map<string, EarlierFailure[]>();
  for (const failure of failures) byKey.set(keyOf(failure), [...(byKey.get(keyOf(failure)) ?? []), failure]);
  return failures.flatMap((failure): Entry[] => {
    const equal = byKey.get(keyOf(failure))!;
    if (equal.length < REPEATED_MIN) return [[failure]];
    return failure === equal.at(-1) ? [[...equal.slice(0, -1), failure]] : [];
  });
}

function entryLines(entry: Entry): string[] {
  const { time, cause, text, seen } = entry.at(-1)!;
  const verdict = cause.name === "unknown" ? capitalized(cause.text) : `Likely cause: ${cause.text}`;
  const repeats =
    entry.length > 1
      ? ` This is the latest of ${entry.length} similar failures since ${timeText(entry[0]!.time)}.`
      : "";
  const labels = seen.map(({ names }) => `${listed(names)}:`);
  const width = Math.max(0, ...labels.map(({ length }) => length).filter((one) => one <= NAMES_WIDTH_MAX));
  return [
    `${timeText(time)}  ${verdict}.`,
    `    ${text}.${repeats}`,
    ...seen.map((one, index) => {
      const when = one.time === null ? "" : `${timeText(one.time, time)}  `;
      return `    ${labels[index]!.padEnd(width)} ${when}${one.text}`;
    }),
  ];
}
