/** Helpers for the tests that pin the layout of messages and files to a format number. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** The properties of valibot's schemas and actions that determine which values they accept. */
interface SchemaPart {
  readonly kind: string;
  readonly type: string;
  readonly entries?: Readonly<Record<string, SchemaPart>>;
  readonly wrapped?: SchemaPart;
  readonly item?: SchemaPart;
  readonly items?: readonly SchemaPart[];
  readonly key?: SchemaPart | string;
  readonly value?: SchemaPart;
  readonly options?: readonly unknown[];
  readonly literal?: unknown;
  readonly requirement?: unknown;
  readonly pipe?: readonly SchemaPart[];
}

/**
 * Describes valibot schemas by name, with one line for each field at any depth, such as
 * `STATUS.lastTerm: nullable object`. A check that is written as a function appears only by its type.
 */
export function describeSchemas(schemas: Readonly<Record<string, object>>): string[] {
  return Object.entries(schemas).flatMap(([name, schema]) => describe(name, schema as SchemaPart));
}

function describe(path: string, schema: SchemaPart, wrappers: readonly string[] = []): string[] {
  const checks = checksOf(schema);
  if (schema.wrapped !== undefined)
    return describe(path, schema.wrapped, [...wrappers, schema.type, ...checks]);
  const values = schema.type === "picklist" ? schema.options! : "literal" in schema ? [schema.literal] : [];
  const words = [...wrappers, schema.type, ...values.map((value) => JSON.stringify(value)), ...checks];
  const children = childrenOf(schema).flatMap(([step, child]) => describe(path + step, child));
  return [`${path}: ${words.join(" ")}`, ...children];
}

function checksOf({ pipe = [] }: SchemaPart): string[] {
  return pipe.flatMap((part) => {
    if (part.kind !== "validation") return checksOf(part);
    const { type, requirement } = part;
    return requirement === undefined || typeof requirement === "function" ? type : `${type}(${requirement})`;
  });
}

/** Returns the schemas within a schema, each with the text that it adds to the path. */
function childrenOf(schema: SchemaPart): (readonly [step: string, child: SchemaPart])[] {
  const { type, entries, item, items, key, value, options } = schema;
  if (entries !== undefined) return Object.entries(entries).map(([name, child]) => [`.${name}`, child]);
  if (items !== undefined) return items.map((child, at) => [`[${at}]`, child]);
  if (item !== undefined) return [["[]", item]];
  if (type === "union" || type === "variant")
    return options!.map((child, at) => [`|${at}`, child as SchemaPart]);
  if (type !== "record") return [];
  return [
    ["{key}", key as SchemaPart],
    ["{value}", value!],
  ];
}

/**
 * Returns the lines of the file `layouts/NAME-FORMAT.txt` in `folder`, or none if that format has no file yet. These
 * files are not snapshots of vitest, so that `-u` cannot replace the layout of an existing format.
 */
export function pinnedLayout(folder: string, name: string, format: number): string[] {
  const path = join(folder, "layouts", `${name}-${format}.txt`);
  return existsSync(path) ? readFileSync(path, "utf8").trimEnd().split("\n") : [];
}

/** The message for an assertion that compares a layout with `pinnedLayout`. */
export const LAYOUT_ADVICE =
  "A changed layout needs a higher format number, and a new file in layouts/. Never edit the file of an existing format";
