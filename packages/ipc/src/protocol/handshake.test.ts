import { readFileSync } from "node:fs";
import { u32 } from "@corosync/codec";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { ACCEPTED } from "./connection.ts";
import { Errno } from "./errno.ts";
import {
  ANSWER_HEAD_BYTES,
  answerLength,
  ConnectionRequestAt,
  decodeAnswer,
  decodeConnectionRequest,
  encodeConnectionRequest,
  encodeLibqbRefusal,
  encodeLibqbReply,
  encodeStreamAnswer,
  FEATURE_PROVE_IDENTITY,
  HeadAt,
  LIBQB_REPLY_BYTES,
  type LibqbReply,
  MIN_MESSAGE_LIMIT_BYTES,
  NO_FEATURES,
  SHARED_MEMORY_CONNECTION_TYPE,
  STREAM_ANSWER_BYTES,
  STREAM_VERSION,
} from "./handshake.ts";

interface Recorded {
  readonly label: string;
  readonly requestHex?: string;
  readonly responseLength: number;
  readonly responseHeadHex: string;
  readonly fields: {
    readonly error: number;
    readonly connection_type: number;
    readonly max_msg_size: number;
    readonly connection?: string;
    readonly request?: string;
    readonly response?: string;
    readonly event?: string;
  };
  readonly pathFieldOffsets?: readonly number[];
  readonly pathFieldsHex?: readonly string[];
}

const vectors: { handshakes: Recorded[] } = JSON.parse(
  readFileSync(new URL("../../test/vectors/handshake.json", import.meta.url), "utf8"),
);

function fromHex(hex: string, length = hex.length / 2): Uint8Array {
  const bytes = new Uint8Array(length);
  bytes.set(Buffer.from(hex, "hex"));
  return bytes;
}

describe("recorded handshakes of libqb", () => {
  it.each(vectors.handshakes)("$label", (recorded) => {
    if (recorded.requestHex !== undefined)
      expect(decodeConnectionRequest(fromHex(recorded.requestHex))).toEqual({
        kind: "libqb",
        maxMessageBytes: 1_048_576,
      });
    const { fields } = recorded;
    const reply = fromHex(recorded.responseHeadHex, recorded.responseLength);
    recorded.pathFieldsHex?.forEach((path, i) => {
      reply.set(fromHex(path), recorded.pathFieldOffsets?.[i]);
    });
    expect(answerLength(reply.subarray(0, ANSWER_HEAD_BYTES))).toBe(LIBQB_REPLY_BYTES);
    expect(decodeAnswer(reply)).toEqual({
      kind: "libqb",
      error: fields.error,
      connectionType: fields.connection_type,
      maxMessageBytes: fields.max_msg_size,
      connectionNumber: Number(fields.connection ?? 0),
      paths: {
        request: fields.request ?? "",
        response: fields.response ?? "",
        event: fields.event ?? "",
      },
    });
    if (fields.connection_type === SHARED_MEMORY_CONNECTION_TYPE)
      expect(encodeLibqbReply(decodeAnswer(reply) as LibqbReply)).toEqual(reply);
  });

  it("include connection requests", () => {
    expect(vectors.handshakes.some(({ requestHex }) => requestHex !== undefined)).toBe(true);
  });

  it("include a refusal that is encoded byte for byte", () => {
    const refusal = vectors.handshakes.find(({ fields }) => fields.error === -Errno.EACCES);
    if (refusal === undefined) throw new Error("no refusal was recorded");
    expect(encodeLibqbRefusal(-Errno.EACCES)).toEqual(
      fromHex(refusal.responseHeadHex, refusal.responseLength),
    );
  });
});

describe("handshake of the stream transport", () => {
  it("uses a connection request that libqb accepts", () => {
    const connectionRequest = encodeConnectionRequest(1_048_576, FEATURE_PROVE_IDENTITY);
    const plain = connectionRequest.slice();
    for (const at of [HeadAt.magic, HeadAt.version, ConnectionRequestAt.features])
      plain.fill(0, at, at + u32.size);
    expect(Buffer.from(plain).toString("hex")).toBe(vectors.handshakes[0]?.requestHex);
    const magic = connectionRequest.subarray(HeadAt.magic, HeadAt.magic + u32.size);
    expect(Buffer.from(magic).toString()).toBe("TSIP");
  });

  it("decodes what it encodes", async () => {
    await fc.assert(
      fc.property(fc.nat(), fc.nat(), fc.integer({ max: 0 }), fc.maxSafeNat(), (max, features, error, id) => {
        expect(decodeConnectionRequest(encodeConnectionRequest(max, features))).toEqual({
          kind: "stream",
          version: STREAM_VERSION,
          features,
          maxMessageBytes: Math.max(max, MIN_MESSAGE_LIMIT_BYTES),
        });
        const answer = { error, features, maxMessageBytes: max, connectionNumber: id };
        const bytes = encodeStreamAnswer(answer);
        expect(answerLength(bytes)).toBe(STREAM_ANSWER_BYTES);
        expect(decodeAnswer(bytes)).toEqual({ kind: "stream", ...answer });
      }),
    );
  });

  it("recognizes unknown protocols", () => {
    expect(decodeConnectionRequest(Buffer.from("GET / HTTP/1.1\r\nHost: x\r\n"))).toMatchObject({
      kind: "unknown",
    });
    expect(answerLength(Buffer.from("HTTP/1.1 400 Bad Request"))).toBeNull();
  });

  it("rejects an answer that declares a wrong size", () => {
    const wrongSize = encodeStreamAnswer({
      error: ACCEPTED,
      features: NO_FEATURES,
      maxMessageBytes: 1,
      connectionNumber: 1,
    });
    wrongSize[HeadAt.size] = STREAM_ANSWER_BYTES + 1;
    expect(answerLength(wrongSize)).toBeNull();
  });
});
