/** The bodies that a remote client and a gateway exchange. Each is a JSON object whose values of the service are in devalue's form. */
import { expecting } from "@corosync/support";
import { stringify, unflatten } from "devalue";
import { isTemporal, parseTemporal, stringifyTemporal } from "../values/temporal.ts";

export const TYPED_JSON = "application/vnd.corosync.call+json";

/** The schema of an option for a timer. A timer with a longer delay would expire at once. */
export const DELAY_MS = expecting(
  "a positive number below 2 ** 31",
  (value) => typeof value === "number" && value > 0 && value < 2 ** 31,
);

/** The fields of a request, apart from `argument`. */
export interface CallFields {
  readonly key?: string | undefined;
  readonly sequence?: number | undefined;
  /** True if the client has chosen the key. The gateway ignores such a key unless the service has `requireQuorum`. */
  readonly isSlot?: boolean | undefined;
  readonly local?: boolean | undefined;
  /**
   * Set if an earlier attempt may have run: the time since the first such attempt. The client has only the service's
   * type, so the gateway decides whether the repetition is safe.
   */
  readonly ageMs?: number | undefined;
}

/** When an operation may be repeated: a query always, and a command only if its service has `requireQuorum`. */
export type Repeatability = "always" | "withKey" | "never";

/** The field `error` of a response, which plain JSON has too. */
export interface ErrorBody {
  /** `ServiceError` if the service's function threw. Otherwise the gateway's own name for the failure. */
  readonly type:
    | "ServiceError"
    | "Forbidden"
    | "NotSupported"
    | "Invalid"
    | "TooLarge"
    | "Unavailable"
    | "Interrupted"
    | "OutcomeUnknown"
    | "NotRepeated"
    | "ResultUnsendable";
  readonly outcome: "notApplied" | "unknown" | "applied";
  readonly message: string;
  readonly code?: string | number | undefined;
  readonly data?: unknown;
  readonly issues?: readonly unknown[] | undefined;
}

/** A response has either `result` or `error`. */
export interface ResponseBody {
  readonly repeatable?: Repeatability;
  readonly result?: unknown;
  readonly error?: ErrorBody;
}

export function mediaTypeOf(headers: Headers): string {
  return (headers.get("content-type") ?? "").split(";", 1)[0]!.trim().toLowerCase();
}

const TEMPORAL_CHARACTERS_MAX = 256;
const VIEW_NAME = /^(Buffer|DataView|(Big)?(Int|Uint|Float)\d+(Clamped)?Array)$/;
/** A bundler would add a polyfill for the plain name `Buffer`. */
const globals = globalThis as unknown as Record<string, (new (bytes: ArrayBuffer) => unknown) | undefined> & {
  readonly Buffer?: { from(bytes: ArrayBuffer): unknown; isBuffer(value: unknown): boolean };
};

const REDUCERS = {
  // devalue would write the whole buffer of a view, which may hold other data.
  View(value: unknown) {
    if (!ArrayBuffer.isView(value)) return false;
    const name = globals.Buffer?.isBuffer(value) ? "Buffer" : Reflect.get(value, Symbol.toStringTag);
    return [name, new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice().buffer];
  },
  // devalue would write a value's own string, which can lose a part of the value.
  Time: (value: unknown) =>
    typeof value === "object" && value !== null && isTemporal(value) && stringifyTemporal(value),
  // devalue refuses the key `__proto__`, which a service's state may have.
  Entries: (value: unknown) =>
    typeof value === "object" && value !== null && Object.hasOwn(value, "__proto__") && Object.entries(value),
};

/** Copies nothing, because a short text can refer to the same bytes many times. */
function View([name, bytes]: [unknown, unknown]): unknown {
  if (typeof name !== "string" || !VIEW_NAME.test(name) || !(bytes instanceof ArrayBuffer))
    throw new TypeError("The binary data is malformed.");
  return name === "Buffer"
    ? (globals.Buffer?.from(bytes) ?? new Uint8Array(bytes))
    : new globals[name]!(bytes);
}

function Time(text: unknown): object {
  if (typeof text !== "string" || text.length > TEMPORAL_CHARACTERS_MAX)
    throw new TypeError("The value of Temporal is malformed.");
  return parseTemporal(text);
}

/** Returns JSON text. @throws if the value contains a function, a symbol or an instance of an unknown class */
export function encodeValue(value: unknown): string {
  return stringify(value, REDUCERS);
}

/** Takes the parsed text of `encodeValue`. @throws if it is malformed, or has the key `__proto__` */
export function decodeArgument(flat: unknown): unknown {
  return unflatten(flat as unknown[], { View, Time });
}

/** Takes the parsed text of `encodeValue`. @throws if this runtime lacks a class, such as those of Temporal */
export function decodeResult(flat: unknown): unknown {
  return unflatten(flat as unknown[], { View, Time, Entries: Object.fromEntries });
}
