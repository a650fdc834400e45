import type { Context } from "./subcommand.ts";
import { writeValue } from "./values/write-value.ts";

/** Prints a value of any size on standard output: readably, or with `--json` as one line of JSON. */
export async function printValue(
  { streams, options }: Context,
  value: unknown,
  { oneLine = false } = {},
): Promise<void> {
  for (const chunk of writeValue(value, options.json ? "json" : oneLine ? "line" : "text")) {
    streams.stdout(chunk);
    await streams.drained();
  }
}
