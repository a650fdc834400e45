/** Reads the body of a request, which anyone may have sent, at a cost that the size limit bounds. */
import * as v from "valibot";
import { KEY_CHARACTERS_MAX } from "../protocol/requests.ts";
import { type CallFields, decodeArgument } from "../remote/wire.ts";
import { Failure, UNAVAILABLE } from "./failures.ts";

export interface ReceivedCall extends CallFields {
  readonly argument: unknown;
}

/** Schemas and the service's functions may recurse into an argument. */
const DEPTH_MAX = 64;
/** The conversion of a bigint to decimal digits takes more than linear time, on every node. */
const BIGINT_HEX_DIGITS_MAX = 4096;
/** The size of the shortest value in a JSON list, with its comma. */
const VALUE_BYTES = 2;

const KEY_RULE = `An idempotency key must have 1 to ${KEY_CHARACTERS_MAX} characters.`;
const SEQUENCE_RULE = "keySequence must be a positive integer, and needs an idempotency key.";
const FIELDS = v.pipe(
  v.object({
    key: v.optional(v.pipe(v.string(), v.minLength(1, KEY_RULE), v.maxLength(KEY_CHARACTERS_MAX, KEY_RULE))),
    sequence: v.optional(
      v.pipe(v.number(SEQUENCE_RULE), v.safeInteger(SEQUENCE_RULE), v.minValue(1, SEQUENCE_RULE)),
    ),
    isSlot: v.optional(v.boolean()),
    local: v.optional(v.boolean()),
    ageMs: v.optional(v.pipe(v.number(), v.minValue(0))),
    argument: v.unknown(),
  }),
  v.check(({ key, sequence }) => key !== undefined || sequence === undefined, SEQUENCE_RULE),
);

const decoder = new TextDecoder("utf-8", { fatal: true });
const invalid = (message: string) => new Failure(400, "Invalid", message);
const tooLarge = (what: string, maxBytes: number) =>
  new Failure(413, "TooLarge", `${what} is larger than ${maxBytes} bytes.`);

/** Stops reading as soon as the body exceeds the limit. @throws Failure */
export async function readBody(
  headers: Headers,
  body: AsyncIterable<Uint8Array> | null,
  maxBytes: number,
): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  if (Number(headers.get("content-length")) > maxBytes) throw tooLarge("The request", maxBytes);
  try {
    for await (const chunk of body ?? []) {
      bytes += chunk.length;
      if (bytes > maxBytes) break;
      chunks.push(chunk);
    }
  } catch {
    // The caller has disconnected.
    throw UNAVAILABLE;
  }
  if (bytes > maxBytes) throw tooLarge("The request", maxBytes);
  return chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
}

/** @param isTyped true if the body is from a remote client, and false if it is the argument as plain JSON @throws Failure */
export function parseCall(
  headers: Headers,
  body: Uint8Array,
  isTyped: boolean,
  maxBytes: number,
): ReceivedCall {
  const json = decoded("The body is not valid JSON.", () =>
    body.length === 0 ? undefined : JSON.parse(decoder.decode(body)),
  );
  const given = isTyped ? json : { key: headers.get("idempotency-key") ?? undefined, argument: json };
  const fields = v.safeParse(FIELDS, given, { message: "The request is malformed.", abortEarly: true });
  if (!fields.success) throw invalid(fields.issues[0].message);
  const call = fields.output;
  if (isTyped)
    call.argument = decoded("The argument is malformed, or has the key __proto__.", () =>
      decodeArgument(call.argument),
    );
  checkExpansion(call.argument, maxBytes);
  return call;
}

function decoded(refusal: string, decode: () => unknown): unknown {
  try {
    return decode();
  } catch {
    throw invalid(refusal);
  }
}

/**
 * Walks the argument as a schema would, without regard to shared references. A short text can describe an array with
 * billions of holes, or a tree that doubles at each level.
 */
function checkExpansion(argument: unknown, maxBytes: number): void {
  let bytes = 0;
  const count = (added: number) => {
    bytes += added;
    if (bytes > maxBytes) throw tooLarge("The expanded argument", maxBytes);
  };
  const visit = (value: unknown, depth: number): void => {
    if (depth > 0) count(VALUE_BYTES);
    if (typeof value === "string") count(value.length);
    else if (typeof value === "bigint") count(digitsOf(value));
    if (typeof value !== "object" || value === null) return;
    if (depth === DEPTH_MAX) throw invalid(`The argument is cyclic, or has more than ${DEPTH_MAX} levels.`);

    if (Array.isArray(value) || value instanceof Set) for (const item of value) visit(item, depth + 1);
    else if (value instanceof Map)
      for (const [key, item] of value) {
        visit(key, depth + 1);
        visit(item, depth + 1);
      }
    else if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) count(value.byteLength);
    else if (value instanceof BigInt) count(digitsOf(value.valueOf()));
    else if (value instanceof Date) count("1970-01-01T00:00:00.000Z".length);
    else if (!isPlain(value)) count(String(value).length);
    else
      for (const key of Object.keys(value)) {
        if (key === "__proto__") throw invalid("The argument has the key __proto__.");
        count(key.length);
        visit(value[key], depth + 1);
      }
  };
  visit(argument, 0);
}

function isPlain(value: object): value is Record<string, unknown> {
  const prototype = Object.getPrototypeOf(value);
  return prototype === null || prototype === Object.prototype;
}

function digitsOf(value: bigint): number {
  const digits = value.toString(16).length;
  if (digits > BIGINT_HEX_DIGITS_MAX) throw invalid("The argument has a bigint that is too large.");
  return digits;
}
