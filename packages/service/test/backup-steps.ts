import { responseHeader } from "@corosync/engine";
import { responseError } from "@corosync/engine/internal";
import type { TestClient } from "@corosync/engine/testing";
import { encodeCall } from "../src/client/call-codec.ts";
import { type Backup, readBackup } from "../src/internal.ts";
import { ADMIN_REQUEST } from "../src/protocol/admin-requests.ts";
import { decodeText } from "../src/protocol/requests.ts";
import { JournalRing, journal } from "./journal-ring.ts";

export async function fileOf(ring: JournalRing, nodeId: number, isLocal = false): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync((await ring.admin(nodeId).backup({ isLocal })).bytes));
}

export async function backUp(ring: JournalRing, nodeId: number): Promise<Backup> {
  return await readBackup([await fileOf(ring, nodeId)]);
}

/** Returns a backup with these lines, from a cluster of its own. */
export async function backupWith(lines: unknown[], service = journal()): Promise<Backup> {
  const ring = JournalRing.formed(service, [7]);
  for (const line of lines) await ring.on(7).add(line);
  return await backUp(ring, 7);
}

/** Sends an administrative request without waiting. */
export function send(client: TestClient, request: object): void {
  client.ask(encodeCall(ADMIN_REQUEST, JSON.stringify({ format: 1, ...request }), "test"));
}

export function lastAnswer({ responses }: TestClient): { error: number; text: string } {
  const bytes = responses.at(-1)!.subarray();
  return { error: responseError(bytes), text: decodeText(bytes.subarray(responseHeader.size)) };
}
