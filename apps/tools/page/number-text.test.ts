import { expect, it } from "vitest";
import { sizeText } from "./number-text.ts";

it.each([
  [0, "–"],
  [2, "2"],
  [40_123_456, "40,123,456"],
])("shows a state of %d bytes as %s", (bytes, text) => {
  expect(sizeText(bytes)).toBe(text);
});
