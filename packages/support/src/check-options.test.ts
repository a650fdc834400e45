import { expect, it } from "vitest";
import { BOOLEAN, checkNestedOptions, checkOptions, POSITIVE, SIGNAL, signalOf } from "./check-options.ts";

const SCHEMAS = { waitMs: POSITIVE, signal: SIGNAL, evict: BOOLEAN };
const { signal } = new AbortController();

it.each([[undefined], [{}], [{ waitMs: undefined }], [{ waitMs: Infinity, signal, evict: false }]])(
  "accepts %o",
  (options) => {
    expect(() => checkOptions(options, SCHEMAS)).not.toThrow();
  },
);

it.each([
  [{ wait: 1 }, '"wait" is not an option; the options are waitMs, signal, evict'],
  [{ toString: 1 }, '"toString" is not an option; the options are waitMs, signal, evict'],
  [{ waitMs: "5" }, 'waitMs must be a positive number, but is "5"'],
  [{ waitMs: Number.NaN }, "waitMs must be a positive number, but is NaN"],
  [{ evict: [1, "a"] }, 'evict must be true or false, but is [1, "a"]'],
  [{ signal: new AbortController() }, "signal must be an AbortSignal, but is an instance of AbortController"],
  [5000, "options must be an object with waitMs, signal, evict, but is 5000"],
  [null, "options must be an object with waitMs, signal, evict, but is null"],
  [signal, "options must be an object with waitMs, signal, evict, but is an instance of AbortSignal"],
])("refuses %o", (options, message) => {
  expect(() => checkOptions(options, SCHEMAS)).toThrow(new TypeError(message));
});

it.each([
  [{ wait: 1 }, '"limits.wait" is not an option; the options of limits are waitMs, signal, evict'],
  [{ waitMs: 0 }, "limits.waitMs must be a positive number, but is 0"],
  [5, "limits must be an object with waitMs, signal, evict, but is 5"],
])("names the path when it refuses the nested options %o", (options, message) => {
  expect(() => checkNestedOptions("limits", options, SCHEMAS)).toThrow(new TypeError(message));
});

it("takes the signal from options, and refuses other options and a bare signal", () => {
  expect([signalOf(undefined), signalOf({}), signalOf({ signal })]).toEqual([undefined, undefined, signal]);
  expect(() => signalOf({ signal, waitMs: 1 } as never)).toThrow('"waitMs" is not an option');
  expect(() => signalOf(signal as never)).toThrow("but is an instance of AbortSignal");
});

it("takes an AbortController for options that may have a signal, and for no others", () => {
  const controller = new AbortController();
  expect(signalOf(controller)).toBe(controller.signal);
  expect(() => checkOptions(controller, { evict: BOOLEAN })).toThrow("but is an instance of AbortController");
});
