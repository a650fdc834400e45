/** Checks the options that a program passes. Types do not protect JavaScript, and a misspelled option must not be ignored. */
import * as v from "valibot";

/** A valibot schema. With this alias, a package can declare a schema without depending on valibot. */
export type Schema = v.GenericSchema;

/**
 * Maps each option of a function to the schema that validates it. Each schema's message must complete the sentence
 * "NAME must be …".
 */
export type OptionSchemas<Options> = { readonly [Name in keyof Options]-?: v.GenericSchema };

export const STRING = v.string("a string");
/** Where data is kept. `false` is the explicit choice to keep the data only in memory. */
export const DIRECTORY_OR_FALSE = v.message(
  v.union([v.pipe(v.string(), v.nonEmpty()), v.literal(false)]),
  "the path of a directory, or false for temporary data",
);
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
/**
 * The schema for an `AbortSignal`. It checks the object's shape, because `instanceof` fails in the separate contexts
 * that test frameworks create.
 */
export const SIGNAL = v.object({ aborted: v.boolean("an AbortSignal") }, "an AbortSignal");
/**
 * A schema that accepts any value. Use it for an option that is validated elsewhere, or whose value must not appear in
 * an error message.
 */
export const CHECKED_LATER = v.unknown();

/** Makes a schema from a predicate. @param expected completes the sentence "NAME must be …" */
export function expecting(expected: string, isValid: (value: unknown) => boolean): v.GenericSchema {
  return v.custom(isValid, expected);
}

/**
 * Validates an argument or option against a schema.
 * @throws TypeError if the value is invalid. The message includes `name` and the value, or only the kind of an object.
 */
export function checkArgument(name: string, value: unknown, schema: v.GenericSchema): void {
  const [issue] = v.safeParse(schema, value).issues ?? [];
  if (issue !== undefined) throw new TypeError(`${name} must be ${issue.message}, but is ${show(value)}`);
}

/**
 * Validates an options object against a schema for each option. An option may be undefined unless it is listed in
 * `required`. The object itself may be undefined if no option is required.
 * @throws TypeError if an option is unknown or invalid. The message names the option.
 */
export function checkOptions(
  options: unknown,
  schemas: Readonly<Record<string, v.GenericSchema>>,
  required: readonly string[] = [],
): void {
  if (options === undefined && required.length === 0) return;
  checkObject(null, options, schemas, required);
}

/**
 * Validates an option that is itself an options object, as `checkOptions` does.
 * @param path the name of the object in messages, such as `limits` or `links[0]`
 */
export function checkNestedOptions(
  path: string,
  options: unknown,
  schemas: Readonly<Record<string, v.GenericSchema>>,
  required: readonly string[] = [],
): void {
  if (options === undefined && required.length === 0) return;
  checkObject(path, options, schemas, required);
}

const SIGNAL_ONLY = { signal: SIGNAL };

/**
 * Returns the signal of options that may have nothing else. Valid options cost almost nothing, so a hot path can use
 * this function.
 * @throws TypeError if there is another option
 */
export function signalOf(
  options: { readonly signal?: AbortSignal | undefined } | undefined,
): AbortSignal | undefined {
  for (const name in options) if (name !== "signal") checkOptions(options, SIGNAL_ONLY);
  return options?.signal;
}

function checkObject(
  path: string | null,
  options: unknown,
  schemas: Readonly<Record<string, v.GenericSchema>>,
  required: readonly string[],
): void {
  const prefix = path === null ? "" : `${path}.`;
  const kind = kindOf(options);
  // An AbortController has the type `{ signal }`, so programs pass one in place of such options.
  if (kind !== "Object" && !(kind === "AbortController" && Object.hasOwn(schemas, "signal")))
    throw new TypeError(
      `${path ?? "options"} must be an object with ${namesOf(schemas)}, but is ${show(options)}`,
    );
  for (const [name, value] of Object.entries(options as object)) {
    const schema = Object.hasOwn(schemas, name) ? schemas[name] : undefined;
    if (schema === undefined)
      throw new TypeError(
        `"${prefix}${name}" is not an option; the options${path === null ? "" : ` of ${path}`} are ${namesOf(schemas)}`,
      );
    if (value !== undefined) checkArgument(prefix + name, value, schema);
  }
  for (const name of required)
    checkArgument(prefix + name, (options as Record<string, unknown>)[name], schemas[name]!);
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
