/**
 * The exchange between the two ends before the first message (spec ipc 3.1, 3.2, 10.5). All integers are
 * little-endian; libqb's structures are those of its 64-bit ABI.
 */
import { ACCEPTED } from "./connection.ts";

export const CONNECTION_REQUEST_BYTES = 24;
export const STREAM_ANSWER_BYTES = 40;
export const LIBQB_REPLY_BYTES = 12328;
/** The part of an answer that gives its kind and length. */
export const ANSWER_HEAD_BYTES = 16;

export const STREAM_VERSION = 1;
/**
 * In a connection request, the client offers to prove its identity with a directory. In an answer, the server demands
 * that proof.
 */
export const FEATURE_PROVE_IDENTITY = 1;
export const NO_FEATURES = 0;

/** libqb raises the message limit that a client requests to at least this value. */
export const MIN_MESSAGE_LIMIT_BYTES = 12328;

/** The message id with which libqb begins every connection request and answer. */
export const AUTHENTICATE = -1;
/** Distinguishes this project's connection requests and answers from libqb's. */
const MAGIC = 0x50495354; // "TSIP"
const STREAM_CONNECTION_TYPE = 0x5453;
/** The type of a connection whose messages go through shared memory. */
export const SHARED_MEMORY_CONNECTION_TYPE = 1;

/**
 * The offsets of the fields with which every connection request and every answer begins. In libqb, magic and version
 * are padding.
 */
export const HeadAt = { id: 0, magic: 4, size: 8, version: 12 } as const;
export const ConnectionRequestAt = { maxMessageBytes: 16, features: 20 } as const;
export const AnswerAt = {
  error: 16,
  features: 20,
  connectionType: 24,
  maxMessageBytes: 28,
  connectionNumber: 32,
} as const;
/** The offsets of the NUL-terminated paths in libqb's answer. */
export const PathAt = { request: 40, response: 4136, event: 8232 } as const;
const LIBQB_PATH_BYTES = 4096;

/** The first bytes from a peer, which is one of our clients, a libqb client, or neither. */
export type ConnectionRequest =
  | {
      readonly kind: "stream";
      readonly version: number;
      readonly features: number;
      readonly maxMessageBytes: number;
    }
  | { readonly kind: "libqb"; readonly maxMessageBytes: number }
  | { readonly kind: "unknown"; readonly id: number };

function writeStreamHead(view: DataView): void {
  view.setInt32(HeadAt.id, AUTHENTICATE, true);
  view.setUint32(HeadAt.magic, MAGIC, true);
  view.setInt32(HeadAt.size, view.byteLength, true);
  view.setUint32(HeadAt.version, STREAM_VERSION, true);
}

export function encodeConnectionRequest(maxMessageBytes: number, features: number): Uint8Array {
  const bytes = new Uint8Array(CONNECTION_REQUEST_BYTES);
  const view = new DataView(bytes.buffer);
  writeStreamHead(view);
  view.setUint32(ConnectionRequestAt.maxMessageBytes, maxMessageBytes, true);
  view.setUint32(ConnectionRequestAt.features, features, true);
  return bytes;
}

/** Reads the 24 bytes of a connection request. libqb checks nothing but the id, and never looks at padding. */
export function decodeConnectionRequest(bytes: Uint8Array): ConnectionRequest {
  const view = new DataView(bytes.buffer, bytes.byteOffset, CONNECTION_REQUEST_BYTES);
  const id = view.getInt32(HeadAt.id, true);
  if (id !== AUTHENTICATE) return { kind: "unknown", id };
  const maxMessageBytes = Math.max(
    view.getUint32(ConnectionRequestAt.maxMessageBytes, true),
    MIN_MESSAGE_LIMIT_BYTES,
  );
  if (view.getUint32(HeadAt.magic, true) !== MAGIC) return { kind: "libqb", maxMessageBytes };
  return {
    kind: "stream",
    version: view.getUint32(HeadAt.version, true),
    features: view.getUint32(ConnectionRequestAt.features, true),
    maxMessageBytes,
  };
}

export interface StreamAnswer {
  /** 0 or a negative errno. */
  readonly error: number;
  readonly features: number;
  readonly maxMessageBytes: number;
  readonly connectionNumber: number;
}

export function encodeStreamAnswer(answer: StreamAnswer): Uint8Array {
  const bytes = new Uint8Array(STREAM_ANSWER_BYTES);
  const view = new DataView(bytes.buffer);
  writeStreamHead(view);
  view.setInt32(AnswerAt.error, answer.error, true);
  view.setUint32(AnswerAt.features, answer.features, true);
  view.setUint32(AnswerAt.connectionType, STREAM_CONNECTION_TYPE, true);
  view.setUint32(AnswerAt.maxMessageBytes, answer.maxMessageBytes, true);
  view.setBigUint64(AnswerAt.connectionNumber, BigInt(answer.connectionNumber), true);
  return bytes;
}

/** libqb's answer that refuses a client with a negative errno. */
export function encodeLibqbRefusal(error: number): Uint8Array {
  return libqbAnswer(error).bytes;
}

/** The ring buffers of a client. Each is given as the common prefix of its two file names, up to 255 bytes long. */
export interface RingBufferPaths {
  readonly request: string;
  readonly response: string;
  readonly event: string;
}

/** Where a client that uses libqb finds its ring buffers (spec ipc 3.2). */
export interface LibqbReply {
  readonly maxMessageBytes: number;
  readonly connectionNumber: number;
  readonly paths: RingBufferPaths;
}

/** libqb's answer that accepts a client. */
export function encodeLibqbReply({ maxMessageBytes, connectionNumber, paths }: LibqbReply): Uint8Array {
  const { bytes, view } = libqbAnswer(ACCEPTED);
  view.setUint32(AnswerAt.connectionType, SHARED_MEMORY_CONNECTION_TYPE, true);
  view.setUint32(AnswerAt.maxMessageBytes, maxMessageBytes, true);
  view.setBigUint64(AnswerAt.connectionNumber, BigInt(connectionNumber), true);
  const text = new TextEncoder();
  text.encodeInto(paths.request, bytes.subarray(PathAt.request));
  text.encodeInto(paths.response, bytes.subarray(PathAt.response));
  text.encodeInto(paths.event, bytes.subarray(PathAt.event));
  return bytes;
}

/** Reads a NUL-terminated path. The last byte of its field counts as a NUL, whatever it is. */
function pathAt(bytes: Uint8Array, start: number): string {
  const path = bytes.subarray(start, start + LIBQB_PATH_BYTES - 1);
  const nulAt = path.indexOf(0);
  return new TextDecoder().decode(nulAt < 0 ? path : path.subarray(0, nulAt));
}

function libqbAnswer(error: number): { bytes: Uint8Array; view: DataView } {
  const bytes = new Uint8Array(LIBQB_REPLY_BYTES);
  const view = new DataView(bytes.buffer);
  view.setInt32(HeadAt.id, AUTHENTICATE, true);
  view.setInt32(HeadAt.size, LIBQB_REPLY_BYTES, true);
  view.setInt32(AnswerAt.error, error, true);
  return { bytes, view };
}

/** The answer to a connection request, either from one of our daemons or from one that only speaks libqb. */
export type Answer =
  | ({ readonly kind: "stream" } & StreamAnswer)
  | ({ readonly kind: "libqb"; readonly error: number; readonly connectionType: number } & LibqbReply);

/** Returns the total length of the answer that starts with these 16 bytes, or null if they are invalid. */
export function answerLength(head: Uint8Array): number | null {
  const view = new DataView(head.buffer, head.byteOffset, ANSWER_HEAD_BYTES);
  const size = view.getInt32(HeadAt.size, true);
  if (view.getInt32(HeadAt.id, true) !== AUTHENTICATE) return null;
  const expected = view.getUint32(HeadAt.magic, true) === MAGIC ? STREAM_ANSWER_BYTES : LIBQB_REPLY_BYTES;
  return size === expected ? size : null;
}

/** Decodes a complete answer, whose length is given by `answerLength`. */
export function decodeAnswer(bytes: Uint8Array): Answer {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const error = view.getInt32(AnswerAt.error, true);
  const connectionNumber = Number(view.getBigUint64(AnswerAt.connectionNumber, true));
  if (bytes.length === LIBQB_REPLY_BYTES)
    return {
      kind: "libqb",
      error,
      connectionType: view.getInt32(AnswerAt.connectionType, true),
      maxMessageBytes: view.getUint32(AnswerAt.maxMessageBytes, true),
      connectionNumber,
      paths: {
        request: pathAt(bytes, PathAt.request),
        response: pathAt(bytes, PathAt.response),
        event: pathAt(bytes, PathAt.event),
      },
    };
  return {
    kind: "stream",
    error,
    features: view.getUint32(AnswerAt.features, true),
    maxMessageBytes: view.getUint32(AnswerAt.maxMessageBytes, true),
    connectionNumber,
  };
}
