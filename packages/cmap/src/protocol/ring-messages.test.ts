import { readFileSync } from "node:fs";
import { messageId, requestHeader } from "@corosync/engine";
import { bigValue, numberValue } from "@corosync/icmap/internal";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { CMAP_SERVICE_ID, RING_FN, receivedValue } from "./message-ids.ts";
import { decodeMapMessage, encodeMapMessage } from "./ring-messages.ts";

interface Recorded {
  sender: number;
  hex: string;
  canonical_hex?: string;
  decoded: { reason: number; item0_key: { value: string }; item0_type: number; item0_value: string };
}

const recorded: Recorded[] = JSON.parse(
  readFileSync(new URL("../../test/vectors/exec-cmap-messages.json", import.meta.url), "utf8"),
).messages;

describe("versions recorded from C nodes (spec quorum 4.8)", () => {
  it.each(recorded.map((m) => [`reason ${m.decoded.reason} of node ${m.sender}`, m] as const))(
    "%s decodes and encodes to the same bytes",
    (_label, { hex, canonical_hex, decoded }) => {
      const bytes = Uint8Array.from(Buffer.from(hex, "hex"));
      const message = decodeMapMessage(bytes);
      const value = receivedValue(
        decoded.item0_type,
        Uint8Array.from(Buffer.from(decoded.item0_value, "hex")),
      );
      expect(message).toEqual({ reason: decoded.reason, items: [{ key: decoded.item0_key.value, value }] });
      const ours = encodeMapMessage(message);
      requestHeader.encodeInto(
        { id: messageId(CMAP_SERVICE_ID, RING_FN.mcast), size: ours.length },
        ours.subarray(0, 16),
      );
      expect(Buffer.from(ours).toString("hex")).toBe(canonical_hex ?? hex);
    },
  );

  it("are both kinds, without and with a version", () => {
    expect(recorded.map((m) => m.hex.length / 2)).toEqual([328, 336]);
  });
});

describe("untrusted map messages", () => {
  const seed = encodeMapMessage({
    reason: 0,
    items: [
      { key: "totem.config_version", value: bigValue("u64", 7n) },
      { key: "a.b", value: numberValue("u8", 1) },
    ],
  });

  it("decode or throw a CodecError, whatever the bytes", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.tuple(fc.nat(700), fc.nat(255)), { maxLength: 6 }),
        fc.nat(700),
        (patches, cut) => {
          const bytes = seed.slice(0, cut);
          for (const [at, byte] of patches) if (at < bytes.length) bytes[at] = byte;
          try {
            decodeMapMessage(bytes);
          } catch (error) {
            expect((error as Error).name).toBe("CodecError");
          }
        },
      ),
    );
  });

  it("count no more items than they hold", () => {
    const bytes = seed.slice();
    bytes[24] = 3;
    expect(() => decodeMapMessage(bytes)).toThrow("needs 280 bytes");
    bytes[24] = 33;
    expect(() => decodeMapMessage(bytes)).toThrow("33 exceeds 32");
  });

  it("have no value that is longer than the rest of them", () => {
    const bytes = encodeMapMessage({ reason: 0, items: [{ key: "a.b", value: bigValue("u64", 7n) }] });
    const valueLength = 48 + 272;
    expect(bytes[valueLength]).toBe(8);
    bytes[valueLength] = 9;
    expect(() => decodeMapMessage(bytes)).toThrow("9 in 8 bytes");
  });
});
