import { expect, it } from "vitest";
import { idleHost } from "../../test/idle-host.ts";
import { drawSeed } from "./seed.ts";

it("a seed has all bits of four random numbers, as hexadecimal digits", () => {
  const numbers = [0x00010203, 0xfffefdfc, 0x0a0b0c0d, 0x10203040];
  expect(drawSeed({ ...idleHost().host, random: () => numbers.shift()! })).toBe(
    "00010203fffefdfc0a0b0c0d10203040",
  );
});
