import { isIP } from "node:net";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { address } from "../../../test/ip-literal.ts";
import { ipAddress, parseIpAddress, sameAddress, sameNetwork } from "./ip-address.ts";

describe("parseIpAddress", () => {
  it.each([
    { text: "10.66.0.1", written: "10.66.0.1" },
    { text: "::", written: "::" },
    { text: "::1", written: "::1" },
    { text: "FD66:0:0::1", written: "fd66::1" },
    { text: "1:0:0:2:0:0:0:3", written: "1:0:0:2::3" },
    { text: "1:2:3:4:5:6:7:8", written: "1:2:3:4:5:6:7:8" },
    { text: "1:2:3:4:5:6:7::", written: "1:2:3:4:5:6:7:0" },
    { text: "::ffff:10.0.0.1", written: "::ffff:10.0.0.1" },
    { text: "64:ff9b::1.2.3.4", written: "64:ff9b::102:304" },
  ])("writes $text as $written", ({ text, written }) => {
    expect(parseIpAddress(text)?.text).toBe(written);
  });

  it.each([
    "",
    "10.1",
    "010.0.0.1",
    "1.2.3.256",
    "1.2.3.4.5",
    ":",
    ":::",
    "1::2::3",
    "1:2:3:4:5:6:7:8:9",
    "fe80::1%eth0",
    "12345::",
    "1.2.3.4::",
    "localhost",
  ])("leaves %j to the resolver", (text) => {
    expect(parseIpAddress(text)).toBeNull();
  });

  it("agrees with Node on what an address is", async () => {
    const text = fc.string({ unit: fc.constantFrom("0", "1", "f", "25", ":", "::", "."), maxLength: 12 });
    await fc.assert(
      fc.property(text, (candidate) => {
        expect(parseIpAddress(candidate) !== null).toBe(isIP(candidate) !== 0);
      }),
      { numRuns: 2000 },
    );
  });

  it("reads back what it writes", async () => {
    const bytes = fc.oneof(
      fc.uint8Array({ minLength: 4, maxLength: 4 }),
      fc.uint8Array({ minLength: 16, maxLength: 16 }),
      fc
        .array(fc.constantFrom(0, 0, 0, 1), { minLength: 16, maxLength: 16 })
        .map((list) => Uint8Array.from(list)),
    );
    await fc.assert(
      fc.property(bytes, (list) => {
        const written = ipAddress(list);
        expect(sameAddress(address(written.text), written)).toBe(true);
      }),
    );
  });
});

describe("sameNetwork", () => {
  it("compares the bits of the mask", () => {
    const mask = address("255.255.254.0");
    expect(sameNetwork(address("10.0.2.1"), address("10.0.3.9"), mask)).toBe(true);
    expect(sameNetwork(address("10.0.2.1"), address("10.0.4.1"), mask)).toBe(false);
  });

  it("never mixes families", () => {
    expect(sameNetwork(address("::"), address("0.0.0.0"), address("0.0.0.0"))).toBe(false);
    expect(sameNetwork(address("0.0.0.0"), address("0.0.0.0"), address("::"))).toBe(false);
  });
});
