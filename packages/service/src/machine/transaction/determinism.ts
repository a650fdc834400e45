/**
 * Makes the clock and the random numbers of JavaScript the same on all nodes while one of a service's functions runs.
 *
 * Each such built-in function gets a wrapper, which calls the original unless a service's function is running. A
 * service's own process installs the wrappers before it imports the service, so that references which the module keeps
 * are covered too. Any other process belongs to the application, so the global wrappers are installed only for the
 * duration of each function there.
 */
import nodeCrypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import nodeTimers from "node:timers";
import { WriteLog } from "../../values/guards/write-log.ts";
import { plainCopyOf } from "./copy.ts";
import type { SeededRandom } from "./seeded-random.ts";

/** What a function that runs on all nodes sees of the outside world. */
export interface Agreed {
  readonly nowMs: number;
  readonly random: SeededRandom;
}

type BuiltIn = (...parameters: unknown[]) => unknown;

interface Replacement {
  readonly owner: Record<string, unknown>;
  readonly key: string;
  wrap(original: BuiltIn): BuiltIn;
  original?: unknown;
  wrapper?: unknown;
}

/**
 * `setImmediate` and `queueMicrotask` stay allowed, because streams and loggers need them. Their callbacks run after the
 * transaction has ended, and so cannot change the state.
 */
const TIMERS = ["setTimeout", "setInterval"];
const USE_TIMERS = "Use timers.set() from the function's context.";

let agreed: Agreed | null = null;
let globals: readonly Replacement[] | null = null;
/** The global wrappers that the running function has installed. */
const installed: Replacement[] = [];

function replacing(owner: object, key: string, wrap: Replacement["wrap"]): Replacement {
  return { owner: owner as Replacement["owner"], key, wrap };
}

function deterministic<Parameters extends unknown[]>(
  owner: object,
  key: string,
  instead: (agreed: Agreed, ...parameters: Parameters) => unknown,
): Replacement {
  const apply = (original: BuiltIn, self: unknown, parameters: unknown[]) =>
    agreed === null
      ? Reflect.apply(original, self, parameters)
      : instead(agreed, ...(parameters as Parameters));
  return replacing(owner, key, (original) => new Proxy(original, { apply }));
}

function refused(owner: object, prefix: string, keys: readonly string[], advice: string): Replacement[] {
  return keys.map((key) =>
    deterministic(owner, key, () => {
      throw new TypeError(
        `${prefix}${key}() cannot be called here, because this function runs on every node. ${advice}`,
      );
    }),
  );
}

const dateWrappers = new WeakMap<BuiltIn, BuiltIn>();

function wrapDate(original: BuiltIn): BuiltIn {
  const now = () => agreed?.nowMs ?? (original as unknown as DateConstructor).now();
  const wrapper: BuiltIn =
    dateWrappers.get(original) ??
    new Proxy(original, {
      get: (target, key) => (key === "now" ? now : Reflect.get(target, key)),
      apply: (target) => `${Reflect.construct(target, [now()])}`,
      construct: (target, values, subclass) =>
        Reflect.construct(
          target,
          values.length === 0 ? [now()] : values,
          subclass === wrapper ? target : subclass,
        ),
    });
  dateWrappers.set(original, wrapper);
  return wrapper;
}

function temporalReplacements(): Replacement[] {
  // Some runtimes have no `Temporal`.
  if (globalThis.Temporal === undefined) return [];
  const instantOf = ({ nowMs }: Agreed) => {
    // A command of an old journal that failed for this call must fail again.
    if (WriteLog.current?.hasOldGuards) throw new TypeError("Temporal.Now cannot be used in this function.");
    return Temporal.Instant.fromEpochMilliseconds(Math.trunc(nowMs));
  };
  const inZone = (key: string, convert: (now: Temporal.ZonedDateTime) => unknown) =>
    deterministic(Temporal.Now, key, (world, zone: Temporal.TimeZoneLike = Temporal.Now.timeZoneId()) =>
      convert(instantOf(world).toZonedDateTimeISO(zone)),
    );
  return [
    deterministic(Temporal.Now, "instant", instantOf),
    inZone("zonedDateTimeISO", (now) => now),
    inZone("plainDateTimeISO", (now) => now.toPlainDateTime()),
    inZone("plainDateISO", (now) => now.toPlainDate()),
    inZone("plainTimeISO", (now) => now.toPlainTime()),
  ];
}

function globalReplacements(): Replacement[] {
  const useDate = "Use Date.now(), which returns the agreed time.";
  return [
    replacing(globalThis, "Date", wrapDate),
    replacing(Date.prototype, "constructor", wrapDate),
    deterministic(Math, "random", ({ random }) => random.fraction()),
    deterministic(crypto, "randomUUID", ({ random }) => random.uuid()),
    deterministic(crypto, "getRandomValues", ({ random }, array: Uint8Array) => random.fill(array)),
    // The original refuses proxies, and would not see the drafts of collections.
    replacing(
      globalThis,
      "structuredClone",
      (original) => (value, options) => original(plainCopyOf(value), options),
    ),
    ...refused(globalThis, "", TIMERS, USE_TIMERS),
    ...refused(globalThis, "", ["fetch"], "Emit an event, and let a program act on it."),
    ...refused(performance, "performance.", ["now"], useDate),
    ...refused(process.hrtime, "process.hrtime.", ["bigint"], useDate),
    ...refused(process, "process.", ["hrtime", "uptime"], useDate),
    ...temporalReplacements(),
  ];
}

function moduleReplacements(): Replacement[] {
  const generators = ["generateKey", "generateKeyPair", "generatePrime"].flatMap((key) => [
    key,
    `${key}Sync`,
  ]);
  return [
    deterministic(nodeCrypto, "randomUUID", ({ random }) => random.uuid()),
    deterministic(nodeCrypto, "randomUUIDv7", ({ random, nowMs }) => random.uuid(nowMs)),
    deterministic(nodeCrypto, "randomBytes", ({ random }, size: number, callback?: unknown) => {
      refuseCallback(callback);
      return random.fill(Buffer.alloc(size));
    }),
    deterministic(nodeCrypto, "randomFillSync", ({ random }, ...rest: Parameters<SeededRandom["fill"]>) =>
      random.fill(...rest),
    ),
    deterministic(nodeCrypto, "randomInt", ({ random }, one: number, other?: number, callback?: unknown) => {
      refuseCallback(callback ?? other);
      return other === undefined ? random.integer(0, one) : random.integer(one, other);
    }),
    ...refused(nodeCrypto, "crypto.", ["randomFill"], "Use crypto.randomFillSync()."),
    ...refused(
      nodeCrypto,
      "crypto.",
      [...generators, "encapsulate"],
      "Let the caller pass the value as an argument.",
    ),
    ...refused(nodeTimers, "", TIMERS, USE_TIMERS),
  ];
}

function refuseCallback(callback: unknown): void {
  if (typeof callback === "function")
    throw new TypeError(
      "The functions of a service must be synchronous. Call this function without a callback.",
    );
}

/** Returns true if the wrapper was not yet in place. A test's fake timers may replace the original at any time. */
function install(replacement: Replacement): boolean {
  const { owner, key } = replacement;
  const current = owner[key];
  if (current === replacement.wrapper || typeof current !== "function") return false;
  if (current !== replacement.original) {
    replacement.original = current;
    replacement.wrapper = replacement.wrap(current as BuiltIn);
  }
  owner[key] = replacement.wrapper;
  return true;
}

/** Without an argument, `format` and `formatToParts` read the clock. `format` is a getter of a bound function. */
function wrapDateFormats(): void {
  const { prototype } = Intl.DateTimeFormat;
  const withAgreedTime = (original: BuiltIn): BuiltIn =>
    function (this: unknown, date = agreed?.nowMs) {
      return original.call(this, date);
    };
  const { get } = Object.getOwnPropertyDescriptor(prototype, "format")!;
  Object.defineProperty(prototype, "format", {
    get() {
      return withAgreedTime(get!.call(this));
    },
  });
  install(replacing(prototype, "formatToParts", withAgreedTime));
}

/** The wrappers in `Intl` and in Node's modules stay in place, because installing them is slow. */
function prepareGlobals(): readonly Replacement[] {
  if (globals !== null) return globals;
  for (const replacement of moduleReplacements()) install(replacement);
  syncBuiltinESMExports();
  wrapDateFormats();
  globals = globalReplacements();
  return globals;
}

/** Installs all wrappers for the life of this process. */
export function installWrappers(): void {
  for (const replacement of prepareGlobals()) install(replacement);
  globals = [];
}

/**
 * Runs one of a service's functions.
 *
 * @param world the time and the random numbers that the function sees, or null for the real ones
 */
export function runIn<T>(world: Agreed | null, work: () => T): T {
  for (const replacement of prepareGlobals()) if (install(replacement)) installed.push(replacement);
  agreed = world;
  try {
    return work();
  } finally {
    leaveWorld();
  }
}

/** Ends `runIn`, even if it was interrupted. */
export function leaveWorld(): void {
  agreed = null;
  for (let next = installed.pop(); next !== undefined; next = installed.pop())
    next.owner[next.key] = next.original;
}
