/** Serializes the arguments, results and events of defined services. slice-items.ts describes the format. */
import { pathTo, withPath } from "./refusal-path.ts";
import { VALUES } from "./serializer.ts";
import { ROOT_INDEX } from "./slice-items.ts";
import { SliceReader } from "./slice-reader.ts";
import { SliceWriter } from "./slice-writer.ts";
import { isJsonPrimitive } from "./value-kinds.ts";

/** The serialized form of `undefined`, which is the most common argument and result. */
const NO_VALUE = JSON.stringify([[ROOT_INDEX, { value: VALUES.stringify(undefined) }]]);

/**
 * Serializes a value to a well-formed Unicode string, with one slice per line.
 *
 * @param name the beginning of the path with which an error names a refused value
 * @throws TypeError for a value that `deserialize` could not restore exactly
 */
export function serialize(value: unknown, name = "argument"): string {
  if (value === undefined) return NO_VALUE;
  if (isJsonPrimitive(value)) return JSON.stringify([[ROOT_INDEX, value]]);
  const writer = new SliceWriter(value);
  try {
    let text = writer.nextSlice();
    while (!writer.isComplete) text += `\n${writer.nextSlice()}`;
    return text;
  } catch (error) {
    throw withPath(error, name, pathTo(writer.current, [value]));
  }
}

/**
 * Restores a value from the output of `serialize`.
 *
 * @throws Error if the text is malformed
 */
export function deserialize(text: string): unknown {
  if (text === NO_VALUE) return undefined;
  const reader = new SliceReader();
  for (const slice of text.split("\n")) reader.read(slice);
  return reader.finish();
}
