import type { Field } from "./fields.ts";

/** The fields of a structure in their order. */
export type PlacedFields = readonly (readonly [name: string, offset: number, field: Field<unknown>])[];

/** Reads all fields of the structure at `at` into an object. */
export type Reader = (view: DataView, at: number) => unknown;
/** Writes all fields of `value` into the structure at `at`. */
export type Writer = (view: DataView, at: number, value: Readonly<Record<string, unknown>>) => void;

/**
 * Generates a reader with the fields unrolled: `{ "pid": field0.read(view, at + 8), … }`. Most structures are read only
 * a few times an hour, when a ring changes, so the code runs unoptimized. In such code a loop over the fields takes
 * several times as long (docs/performance.md, "Structures").
 */
export function readerOf(fields: PlacedFields): Reader {
  const entries = fields.map(
    ([name, offset], i) => `${JSON.stringify(name)}: f${i}.read(view, at + ${offset})`,
  );
  return compiled(fields, `(view, at) => ({ ${entries.join(", ")} })`) ?? readInLoop(fields);
}

/** Generates a writer with the fields unrolled, like `readerOf`. */
export function writerOf(fields: PlacedFields): Writer {
  const writes = fields.map(
    ([name, offset], i) => `f${i}.write(view, at + ${offset}, value[${JSON.stringify(name)}]);`,
  );
  return compiled(fields, `(view, at, value) => { ${writes.join(" ")} }`) ?? writeInLoop(fields);
}

/** Returns null if the process forbids code generation (`--disallow-code-generation-from-strings`). */
function compiled<F>(fields: PlacedFields, source: string): F | null {
  const parameters = fields.map((_, i) => `f${i}`);
  try {
    // Names and offsets come from the layouts in the source code, never from input.
    const make = new Function(...parameters, `"use strict"; return ${source};`);
    return make(...fields.map(([, , field]) => field)) as F;
  } catch (error) {
    if (error instanceof EvalError) return null;
    throw error;
  }
}

export function readInLoop(fields: PlacedFields): Reader {
  return (view, at) => {
    const value: Record<string, unknown> = {};
    for (const [name, offset, field] of fields) value[name] = field.read(view, at + offset);
    return value;
  };
}

export function writeInLoop(fields: PlacedFields): Writer {
  return (view, at, value) => {
    for (const [name, offset, field] of fields) field.write(view, at + offset, value[name]);
  };
}
