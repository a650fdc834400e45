import { csErrorCode } from "@corosync/ipc/internal";
import { describe, expect, it } from "vitest";
import { messageId, requestHeader, responseHeader } from "./index.ts";

const CPG_SERVICE_ID = 2;
const JOINLIST_FN = 2;
const FIELD_BYTES = 4;
const PADDING_BYTES = 4;

describe("message headers", () => {
  it("match the C daemon's: a CPG joinlist begins with id 2 << 16 | 2", () => {
    const bytes = responseHeader.encode({ id: messageId(CPG_SERVICE_ID, JOINLIST_FN), size: 168, error: 0 });
    expect(Buffer.from(bytes).toString("hex")).toBe(
      "02000200 00000000 a8000000 00000000 00000000 00000000".replaceAll(" ", ""),
    );
  });

  it("take 16 bytes for requests and 24 for responses", () => {
    expect(requestHeader.size).toBe(16);
    expect(responseHeader.size).toBe(24);
  });

  it("have signed fields", () => {
    const bytes = new Uint8Array(responseHeader.size).fill(0xff);
    expect(requestHeader.decode(bytes)).toEqual({ id: -1, size: -1 });
  });

  it("are written with zeros in the padding between the fields", () => {
    const bytes = new Uint8Array(responseHeader.size).fill(0xff);
    const header = { id: 5, size: responseHeader.size, error: csErrorCode("CS_ERR_NOT_EXIST") };
    responseHeader.encodeInto(header, bytes);
    expect(responseHeader.decode(bytes)).toEqual(header);
    for (const field of ["id", "size", "error"] as const) {
      const paddingAt = responseHeader.at[field] + FIELD_BYTES;
      expect(bytes.subarray(paddingAt, paddingAt + PADDING_BYTES)).toEqual(new Uint8Array(PADDING_BYTES));
    }
  });

  it("number messages by service and function", () => {
    expect(messageId(0, 3)).toBe(3);
    expect(messageId(5, 1)).toBe(0x50001);
  });
});
