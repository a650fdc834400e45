/** Checks the options that a program passes. Types do not protect JavaScript, and a misspelled option must not be ignored. */
import * as v from "valibot";

/** Lets a package declare a schema without depending on valibot. */
export type Schema = v.GenericSchema;

/** A schema for each option of a call. Its message completes the sentence "NAME must be …". */
export type OptionSchemas<Options> = { readonly [Name in keyof Options]-?: v.GenericSchema };

export const STRING = v.string("a string");
export const STRINGS = v.message(v.array(v.string()), "a list of strings");
export const NUMBER = v.number("a number");
export const FUNCTION = v.function("a function");
export const FUNCTION_OR_NULL = v.nullable(FUNCTION);
export const OBJECT = expecting("an object", (value) => kindOf(value) === "Object");
export const BYTES = expecting("a Uint8Array", (value) => kindOf(value) === "Uint8Array");
export const STRING_OR_BYTES = v.union([STRING, BYTES], "a string or a Uint8Array");
export const BOOLEAN = v.boolean("true or false");
export const POSITIVE = v.message(v.pipe(v.number(), v.gtValue(0)), "a positive number");
export const NOT_NEGATIVE = v.message(v.pipe(v.number(), v.minValue(0)), "a number that is not negative");
/** Recognizes a signal by its shape, because `instanceof` fails in the separate contexts of test frameworks. */
export const SIGNAL = v.object({ aborted: v.boolean("an AbortSignal") }, "an AbortSignal");
/** For an option that is checked where it is used, or that a message must not show. */
export const CHECKED_LATER = v.unknown();

/** Makes a schema from a predicate. @param expected completes the sentence "NAME must be …" */
export function expecting(expected: string, isValid: (value: unknown) => boolean): v.GenericSchema {
  return v.custom(isValid, expected);
}

/** @throws TypeError that names the argument or option */
export function checkArgument(name: string, value: unknown, schema: v.GenericSchema): void {
  const [issue] = v.safeParse(schema, value).issues ?? [];
  if (issue !== undefined) throw new TypeError(`${name} must be ${issue.message}, but is ${show(value)}`);
}

/**
 * The options as a whole, and each of them, may be undefined unless they are `required`.
 * @throws TypeError that names an option which is unknown or invalid
 */
export function checkOptions(
  options: unknown,
  schemas: Readonly<Record<string, v.GenericSchema>>,
  required: readonly string[] = [],
): void {
  if (options === undefined && required.length === 0) return;
  if (kindOf(options) !== "Object")
    throw new TypeError(`options must be an object with ${namesOf(schemas)}, but is ${show(options)}`);
  for (const [name, value] of Object.entries(options as object)) {
    const schema = Object.hasOwn(schemas, name) ? schemas[name] : undefined;
    if (schema === undefined)
      throw new TypeError(`"${name}" is not an option; the options are ${namesOf(schemas)}`);
    if (value !== undefined) checkArgument(name, value, schema);
  }
  for (const name of required)
    checkArgument(name, (options as Record<string, unknown>)[name], schemas[name]!);
}

function namesOf(schemas: object): string {
  return Object.keys(schemas).join(", ");
}

function kindOf(value: unknown): string {
  const tag = Object.prototype.toString.call(value);
  return tag.slice("[object ".length, -"]".length);
}

function show(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (Array.isArray(value)) {
    const items = value.map((item) => (Array.isArray(item) ? "[…]" : show(item)));
    return `[${items.join(", ")}]`;
  }
  const isObject = Object(value) === value;
  return isObject ? `an instance of ${kindOf(value)}` : String(value);
}
