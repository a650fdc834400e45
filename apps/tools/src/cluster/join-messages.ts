/**
 * The messages of a join, in their order:
 *
 *     joining host                 inviting host
 *     request           ------>    adds the node to corosync.conf on all nodes
 *     writes its files  <------    files
 *     started           ------>    waits for the node to become a member, or removes it again
 *                       <------    joined
 *
 * In place of each of its messages, the inviting host can send `refused`.
 */

import { createHash } from "node:crypto";
import { isIP } from "node:net";
import type { CsErrorName } from "@corosync/client";
import type { NewNode } from "@corosync/config";
import { MAX_AUTHKEY_BYTES, MIN_AUTHKEY_BYTES } from "@corosync/crypto/internal";
import * as v from "valibot";
import { ToolFailure } from "../tool-failure.ts";
import type { Message } from "./join-connection.ts";
import { isValidName } from "./new-node.ts";

/** How long a host waits for the other's next message. It covers a slow change, or a slow start under systemd. */
export const MESSAGE_TIMEOUT_MS = 240_000;

export interface JoinRequest extends NewNode {
  readonly hostName: string;
  /** The digest of a key that the joining host has and must not replace, or null. */
  readonly keyDigest: string | null;
}

export function keyDigest(key: Uint8Array): string {
  return createHash("sha256").update(key).digest("hex");
}

const ADDRESS = v.pipe(
  v.string(),
  v.check((text) => isIP(text) !== 0 && !text.includes("%")),
);
const REQUEST = v.object({
  type: v.literal("request"),
  name: v.pipe(v.string(), v.check(isValidName)),
  addresses: v.array(ADDRESS),
  nodeId: v.optional(v.pipe(v.number(), v.integer())),
  hostName: v.string(),
  keyDigest: v.nullable(v.string()),
});
const FILES = v.object({ type: v.literal("files"), configuration: v.string(), key: v.string() });

/** Returns null if the message is not a valid request. */
export function readRequest(message: Message | null): JoinRequest | null {
  if (!v.is(REQUEST, message)) return null;
  const { name, addresses, nodeId, hostName, keyDigest } = message;
  return { name, addresses, nodeId, hostName, keyDigest };
}

/** Returns null if the message does not hold valid files. */
export function readFiles(message: Message | null): { configuration: string; key: Buffer } | null {
  if (!v.is(FILES, message)) return null;
  const { configuration } = message;
  const key = Buffer.from(message.key, "base64");
  return key.length >= MIN_AUTHKEY_BYTES && key.length <= MAX_AUTHKEY_BYTES ? { configuration, key } : null;
}

export function refusal(error: unknown): Message {
  const code = error instanceof ToolFailure ? error.code : "CS_ERR_LIBRARY";
  return { type: "refused", code, reason: (error as Error).message };
}

/** Returns the failure that a message reports, or null if it reports none. */
export function readRefusal(message: Message | null): ToolFailure | null {
  if (message?.["type"] !== "refused") return null;
  const code = String(message["code"]);
  // The reason is printed on a terminal.
  const reason = String(message["reason"]).replace(/[^\n\P{Cc}]/gu, "");
  return new ToolFailure(reason, /^CS_ERR_[A-Z_]+$/.test(code) ? (code as CsErrorName) : "CS_ERR_LIBRARY");
}
