/**
 * The messages between Socket.IO servers. On the wire each is: a stamp, the length of a JSON text (u32, little-endian), that
 * text, and the attachments. The text holds the message without its binary values, and for each of those its path and
 * its length. So other servers get what a client would, and no user's data can be mistaken for a placeholder.
 */
import { STAMP_BYTES, writeStamp } from "@corosync/codec/internal";
import * as v from "valibot";

/** The sockets that a message is about. */
export interface Selection {
  readonly rooms: readonly string[];
  readonly except: readonly string[];
  readonly volatile?: boolean | undefined;
  readonly compress?: boolean | undefined;
}

/** A disconnected client, as Socket.IO describes it. `pid` is the secret with which the client claims it. */
export interface Session {
  readonly sid: string;
  readonly pid: string;
  readonly rooms: string[];
  readonly data: unknown;
}

/** What a server asks of the same namespace on the others. The last three kinds serve the history. */
export type Command =
  | {
      readonly kind: "broadcast";
      readonly sockets: Selection;
      readonly type: number;
      readonly data: unknown[];
    }
  | { readonly kind: "join" | "leave"; readonly sockets: Selection; readonly rooms: string[] }
  | { readonly kind: "disconnect"; readonly sockets: Selection; readonly close: boolean }
  | { readonly kind: "fetch"; readonly sockets: Selection }
  | { readonly kind: "emit"; readonly data: unknown[] }
  | ({ readonly kind: "session" } & Session)
  | { readonly kind: "restored"; readonly pid: string }
  | { readonly kind: "mark" };

/**
 * Each server answers a request once: with a `result`, with an `error`, or with `absent` if it lacks the namespace.
 * After the result of a broadcast, which is its number of clients, it sends an `ack` for each of them.
 */
export interface Response {
  readonly kind: "result" | "error" | "absent" | "ack";
  readonly value?: unknown;
}

/**
 * A command, which has a `request` number if a response is due and a `sequence` number if it goes into the history; or
 * a response to the request of the server `to`.
 */
export type Message =
  | {
      readonly namespace: string;
      readonly command: Command;
      readonly request?: number;
      readonly sequence?: number;
    }
  | { readonly to: string; readonly response: Response; readonly request: number };

/** Rooms and arguments are the program's own values, and may be of any type. */
const LIST = v.array(v.unknown());
const INTEGER = v.pipe(v.number(), v.integer());
const SELECTION = v.object({ rooms: LIST, except: LIST });
const COMMAND = v.variant("kind", [
  v.object({ kind: v.literal("broadcast"), sockets: SELECTION, type: INTEGER, data: LIST }),
  v.object({ kind: v.picklist(["join", "leave"]), sockets: SELECTION, rooms: LIST }),
  v.object({ kind: v.picklist(["disconnect", "fetch"]), sockets: SELECTION }),
  v.object({ kind: v.literal("emit"), data: LIST }),
  v.object({ kind: v.literal("session"), sid: v.string(), rooms: LIST }),
  v.object({ kind: v.picklist(["restored", "mark"]) }),
]);
/** The parts of a message without which its receiver would throw. */
const MESSAGE = v.union([
  v.object({ command: COMMAND, sequence: v.optional(INTEGER), response: v.optional(v.never()) }),
  v.object({ response: v.object({ kind: v.picklist(["result", "error", "absent", "ack"]) }) }),
]);

const TEXT_AT = STAMP_BYTES + 4;

type Attachment = readonly [path: readonly string[], length: number];

/** @throws what `JSON.stringify` throws; RangeError for a value that contains itself */
export function encodeMessage(message: Message): Buffer {
  const attachments: Attachment[] = [];
  const parts: Uint8Array[] = [];
  const path: string[] = [];
  const detach = (original: unknown): unknown => {
    if (typeof original !== "object" || original === null) return original;
    const bytes = bytesOf(original);
    if (bytes !== null) {
      attachments.push([[...path], bytes.length]);
      parts.push(bytes);
      return null;
    }
    const value =
      "toJSON" in original && typeof original.toJSON === "function" ? original.toJSON() : original;
    if (typeof value !== "object" || value === null) return value;
    const child = (key: string, item: unknown) => {
      path.push(key);
      const detached = detach(item);
      path.pop();
      return detached;
    };
    if (Array.isArray(value)) return value.map((item, index) => child(`${index}`, item));
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, child(key, item)]));
  };
  const text = Buffer.from(JSON.stringify([detach(message), attachments]));
  const header = Buffer.alloc(TEXT_AT);
  writeStamp(header, 0);
  header.writeUInt32LE(text.length, STAMP_BYTES);
  return Buffer.concat([header, text, ...parts]);
}

/** Returns a message that shares no memory with `bytes`, or null if they are not one. */
export function decodeMessage(bytes: Uint8Array): Message | null {
  try {
    const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    let offset = TEXT_AT + buffer.readUInt32LE(STAMP_BYTES);
    const [message, attachments] = JSON.parse(buffer.toString("utf8", TEXT_AT, offset));
    for (const [path, length] of attachments as Attachment[]) {
      let parent = null;
      let value = message;
      for (const key of path) {
        // Only own properties are followed, so that no path leads to a prototype.
        if (!Object.hasOwn(value, key)) return null;
        [parent, value] = [value, value[key]];
      }
      if (value !== null || !Number.isInteger(length) || length < 0) return null;
      parent[path.at(-1)!] = Buffer.from(buffer.subarray(offset, offset + length));
      offset += length;
    }
    return offset === buffer.length && v.is(MESSAGE, message) ? (message as Message) : null;
  } catch {
    return null;
  }
}

function bytesOf(value: object): Uint8Array | null {
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  return value instanceof ArrayBuffer ? new Uint8Array(value) : null;
}
