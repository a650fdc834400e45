import { describe, expect, it } from "vitest";
import { messageId, requestHeader, responseHeader } from "./index.ts";

describe("message headers", () => {
  it("match the C daemon's: a CPG joinlist begins with id 2 << 16 | 2", () => {
    const bytes = responseHeader.encode({ id: messageId(2, 2), size: 168, error: 0 });
    expect(Buffer.from(bytes).toString("hex")).toBe(
      "02000200 00000000 a8000000 00000000 00000000 00000000".replaceAll(" ", ""),
    );
  });

  it("take 16 bytes for requests and 24 for responses", () => {
    expect(requestHeader.size).toBe(16);
    expect(responseHeader.size).toBe(24);
  });

  it("have signed fields", () => {
    const bytes = new Uint8Array(24).fill(0xff);
    expect(requestHeader.decode(bytes)).toEqual({ id: -1, size: -1 });
  });

  it("are written with zeros in the padding between the fields", () => {
    const bytes = new Uint8Array(24).fill(0xff);
    responseHeader.encodeInto({ id: 5, size: 24, error: 12 }, bytes);
    expect(responseHeader.decode(bytes)).toEqual({ id: 5, size: 24, error: 12 });
    for (const at of [4, 12, 20]) expect(bytes.subarray(at, at + 4)).toEqual(new Uint8Array(4));
  });

  it("number messages by service and function", () => {
    expect(messageId(0, 3)).toBe(3);
    expect(messageId(5, 1)).toBe(0x50001);
  });
});
