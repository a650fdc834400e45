/**
 * The copy that a node writes to its disk when it stops cleanly: a header, and the pieces of the state. It stays there
 * until the next one replaces it. The node announces the header, and multicasts the pieces if a round chooses them.
 */
import * as v from "valibot";
import { type Copy, type Piece, savedHeaderSchema } from "./messages.ts";
import type { ServiceParts } from "./round.ts";
import { LAST_PIECE } from "./snapshot.ts";

/** Tells the replica what is on the disk. @throws Error if that cannot be read */
export function inspectStorage(parts: ServiceParts): void {
  const { replica, host } = parts;
  const { isCopied, snapshotHeader } = host.storage.inspect();
  if (isCopied && replica.record !== null) replica.record.isCopied = true;
  if (snapshotHeader === null) return;
  const header = v.safeParse(v.pipe(v.string(), v.parseJson(), savedHeaderSchema), snapshotHeader);
  if (header.success) replica.saved = header.output;
  else ignoreSavedCopy(parts, "Its header is damaged.");
}

/** The file stays, because the next start may be able to use it. @param reason a sentence */
export function ignoreSavedCopy({ replica, status }: ServiceParts, reason: string): void {
  replica.saved = undefined;
  status.reportIncident("snapshot", `Its saved copy is not used. ${reason}`);
}

/**
 * @param mayMissEntries whether the other members may still acknowledge commands in the copy's round
 * @throws Error if the state cannot be serialized or written, or the state machine is lost
 */
export async function saveCopy(parts: ServiceParts, mayMissEntries: boolean): Promise<void> {
  const { replica, host } = parts;
  // A pending entry may yet be interrupted, which changes the description of the copy.
  await replica.ask({ type: "reset" });
  const { copy, record } = replica;
  if (copy === null || record === null) return;
  if (mayMissEntries) copy.interruption ??= { at: copy.applied + 1, nodeId: host.nodeId };
  await host.storage.writeSnapshot(textsOf(parts, copy));
}

async function* textsOf({ replica }: ServiceParts, copy: Copy): AsyncGenerator<string> {
  yield JSON.stringify({ copy, nowMs: replica.nowMs });
  for (;;) {
    const piece = await replica.ask({ type: "write" });
    if ("failure" in piece) throw new Error(piece.failure);
    if (piece.text === LAST_PIECE.text) return;
    yield piece.text;
  }
}

/** @throws Error if the saved copy cannot be read, or is not the one that was announced */
export async function* savedPieces({ host, replica }: ServiceParts): AsyncGenerator<Piece, void> {
  let count = 0;
  for await (const text of host.storage.readSnapshot()) {
    if (count++ > 0) yield { type: "piece", text };
    else if (JSON.parse(text).copy.epoch.id !== replica.saved?.copy.epoch.id)
      throw new Error("It has been replaced since the node started");
  }
  yield LAST_PIECE;
}
