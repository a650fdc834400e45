import { expect, it } from "vitest";
import { invisibleCharacter, savedText, secretWarnings } from "./saved-text.ts";

const SECRET = "0123456789abcdef".repeat(2);

it.each([
  ["a b\tü東🙂", null],
  ["a\u00a0b", "a no-break space (U+00A0)"],
  ["a\u2060", "an invisible character (U+2060)"],
])("names the invisible character of %j", (text, name) => {
  expect(invisibleCharacter(text)).toBe(name);
});

it("decodes a file without its byte order mark, and refuses UTF-16", () => {
  expect(savedText("a.json", Buffer.from("\ufeff{}"))).toBe("{}");
  expect(() => savedText("a.json", Buffer.from("\ufeff{}", "utf16le"))).toThrow(/^a\.json .* UTF-16/);
});

it.each([
  [`"${SECRET}"`, "is in quotes"],
  [`${SECRET}\r\n${SECRET}`, "contains a carriage return"],
  [Buffer.from(`\ufeff${SECRET}`, "utf16le").toString(), "saved as UTF-16"],
])("warns of what a file has added to the secret %j, and does not show it", (secret, cause) => {
  const warnings = secretWarnings(["correct horse battery staple", secret]);
  expect(warnings).toEqual([expect.stringMatching(new RegExp(`^secret\\[1\\]: .*${cause}`))]);
  expect(warnings[0]).not.toContain("0123");
});
