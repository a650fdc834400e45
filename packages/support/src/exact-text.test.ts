import * as fc from "fast-check";
import { expect, it } from "vitest";
import { exactUtf8 } from "./exact-text.ts";

it("encodes a text so that it can be restored, or refuses it if it is not well-formed", async () => {
  const unit = fc.constantFrom("a", "\0", "\ufeff", "\ufffd", "\ud83d", "\ude00");
  await fc.assert(
    fc.property(fc.string({ unit, maxLength: 4 }), (text) => {
      if (text.isWellFormed()) expect(Buffer.from(exactUtf8("the name", text)).toString()).toBe(text);
      else expect(() => exactUtf8("the name", text)).toThrow(TypeError);
    }),
  );
});

it("says where the lone surrogate is", () => {
  expect(() => exactUtf8("the name", "😀a\ud83d")).toThrow(
    "the name must be well-formed Unicode, but has a lone surrogate at index 3.",
  );
});
