import { inspect } from "node:util";
import { describe, expect, it } from "vitest";
import { Authkey, AuthkeyError, authkeyFromBytes, authkeyFromConfig, generateAuthkey } from "./authkey.ts";

const bytesOf = (key: Authkey) => key.withBytes((bytes) => Uint8Array.from(bytes));

function counting(length: number): Uint8Array {
  return Uint8Array.from({ length }, (_, i) => i);
}

describe("key from a file's bytes", () => {
  it("requires 128 bytes and reports how many bits it read", () => {
    expect(authkeyFromBytes(counting(128), "/etc/corosync/authkey").lengthBytes).toBe(128);
    expect(() => authkeyFromBytes(counting(127), "/etc/corosync/authkey")).toThrow(
      new AuthkeyError("The key in /etc/corosync/authkey has 1016 bits, but needs at least 1024."),
    );
    expect(() => authkeyFromBytes(new Uint8Array(0), "F")).toThrow("has 0 bits, but needs");
  });

  it("uses only the first 4096 bytes of a longer file", () => {
    const file = counting(5000);
    expect(bytesOf(authkeyFromBytes(file, "F"))).toEqual(file.slice(0, 4096));
  });

  it("keeps a copy", () => {
    const file = counting(128);
    const key = authkeyFromBytes(file, "F");
    file.fill(0);
    expect(bytesOf(key)).toEqual(counting(128));
  });
});

describe("key from corosync.conf", () => {
  it("counts the terminating NUL: 127 characters are a key of 128 bytes", () => {
    const key = authkeyFromConfig("k".repeat(127));
    expect(key.lengthBytes).toBe(128);
    expect(bytesOf(key)[126]).toBe("k".charCodeAt(0));
    expect(bytesOf(key)[127]).toBe(0);
  });

  it("takes the value as bytes too", () => {
    expect(bytesOf(authkeyFromConfig(counting(200)))).toEqual(Uint8Array.from([...counting(200), 0]));
  });

  it("refuses a lone surrogate", () => {
    expect(() => authkeyFromConfig(`${"k".repeat(200)}\ud83d`)).toThrow("key contains a lone surrogate");
  });

  it("refuses other lengths", () => {
    expect(() => authkeyFromConfig("k".repeat(126))).toThrow(
      new AuthkeyError("key must have between 127 and 4095 bytes, but has 126"),
    );
    expect(authkeyFromConfig("k".repeat(4095)).lengthBytes).toBe(4096);
    expect(() => authkeyFromConfig("k".repeat(4096))).toThrow(
      new AuthkeyError("key must have between 127 and 4095 bytes, but has 4096"),
    );
  });
});

describe("generating", () => {
  it("fills the key from the random source", () => {
    const key = generateAuthkey(256, (bytes) => bytes.fill(0x5a));
    expect(bytesOf(key)).toEqual(new Uint8Array(256).fill(0x5a));
  });

  it("wipes its temporary buffer", () => {
    let worked: Uint8Array | undefined;
    generateAuthkey(128, (bytes) => {
      worked = bytes.fill(1);
    });
    expect(worked).toEqual(new Uint8Array(128));
  });

  it.each([127, 4097, 128.5, Number.NaN])("refuses a size of %d", (size) => {
    expect(() => generateAuthkey(size, () => {})).toThrow(
      new AuthkeyError(`the key size must be between 128 and 4096 bytes, but is ${size}`),
    );
  });
});

describe("secrecy", () => {
  const secret = "GEHEIM".repeat(30);
  const key = authkeyFromConfig(secret);

  it("shows no byte when printed, inspected or serialised", () => {
    const shown = [
      String(key),
      `${key}`,
      inspect(key, { showHidden: true, depth: 9 }),
      inspect({ nested: { key } }, { depth: 9 }),
      JSON.stringify({ key }),
      JSON.stringify(Object.entries(key)),
    ].join("\n");
    expect(shown).toContain("[Authkey 181 bytes]");
    expect(shown).not.toContain("GEHEIM");
    const asNumbers = Buffer.from("GE").join(", ");
    expect(shown).not.toContain(asNumbers);
  });

  it("is unusable after wiping", () => {
    let kept: Uint8Array | undefined;
    const other = new Authkey(counting(128));
    other.withBytes((bytes) => {
      kept = bytes;
    });
    other.wipe();
    expect(kept).toEqual(new Uint8Array(128));
    expect(() => other.withBytes(() => {})).toThrow(new AuthkeyError("the authkey has been wiped"));
    expect(String(other)).toBe("[Authkey 128 bytes, wiped]");
  });
});
