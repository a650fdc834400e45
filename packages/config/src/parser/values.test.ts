import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { parseInteger, parseUnsigned64 } from "./values.ts";

describe("parseInteger", () => {
  it.each([
    { text: "0", value: 0 },
    { text: "-0", value: 0 },
    { text: "+5000", value: 5000 },
    { text: "05000", value: 5000 },
    { text: " \t42", value: 42 },
    { text: "4294967295", value: 4294967295 },
    { text: "00000000000000000000000000000001", value: 1 },
  ])("reads $text", ({ text, value }) => {
    expect(parseInteger("k", text, "u32")).toBe(value);
  });

  it.each(["", " ", "0x10", "1 ", "1.0", "1e3", "--1", "4294967296", "-1", "9".repeat(400)])(
    "refuses %j",
    (text) => {
      expect(() => parseInteger("totem.token", text, "u32")).toThrow();
    },
  );

  it("states the expected value in its error", () => {
    expect(() => parseInteger("totem.token", "x", "u32")).toThrow(
      'totem.token must be an integer between 0 and 4294967295, but is "x"',
    );
    expect(() => parseInteger("k", "40", "i8", 30)).toThrow("between -128 and 30");
  });

  it("replaces an error that is too long for C's buffer", () => {
    expect(() => parseInteger("k", "y".repeat(300), "u8")).toThrow(
      /^The key or its value is invalid, and too long to quote$/,
    );
  });

  it("takes exactly the values of a type", async () => {
    await fc.assert(
      fc.property(fc.integer({ min: -70_000, max: 70_000 }), (value) => {
        const read = () => parseInteger("k", String(value), "i16");
        if (value >= -32768 && value <= 32767) expect(read()).toBe(value);
        else expect(read).toThrow();
      }),
    );
  });
});

describe("parseUnsigned64", () => {
  it("reads up to the greatest value", () => {
    expect(parseUnsigned64("k", "18446744073709551615")).toBe(18446744073709551615n);
    expect(parseUnsigned64("k", "+007")).toBe(7n);
  });

  it("refuses everything else", async () => {
    const isNumber = (text: string): boolean => /^\s*\+?[0-9]+$/.test(text);
    const beyond = fc.bigInt({ min: 2n ** 64n, max: 2n ** 300n }).map(String);
    const negative = fc.bigInt({ min: -(2n ** 80n), max: -1n }).map(String);
    const word = fc.string().filter((text) => !isNumber(text));
    await fc.assert(
      fc.property(fc.oneof(beyond, negative, word), (text) => {
        expect(() => parseUnsigned64("k", text)).toThrow(
          `k must be an unsigned 64-bit integer, but is "${text}"`,
        );
      }),
    );
  });
});
