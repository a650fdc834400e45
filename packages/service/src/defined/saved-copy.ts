/**
 * Saves this node's copy of the state when the node stops cleanly, and restores it at the next start.
 *
 * The snapshot is a header and the pieces of the state. It counts only while the node's record names its id. The node
 * replaces that record before it serves again, so a snapshot that lacks an acknowledged command of this node's rounds is
 * never read.
 */
import * as v from "valibot";
import { type Copy, type Piece, savedHeaderSchema } from "./messages.ts";
import type { ServiceParts } from "./round.ts";
import { LAST_PIECE } from "./snapshot.ts";

/** The first character of each piece in the snapshot. */
const MARK = { endsSlice: "1", continues: "0" } as const;

/** @throws Error if the state cannot be serialized or written, or the state machine is lost meanwhile */
export async function saveCopy(parts: ServiceParts): Promise<void> {
  const { replica, host } = parts;
  if (replica.record === null || replica.isSnapshotCurrent) return;
  // A pending entry may yet be interrupted, which changes the description of the copy.
  await replica.ask({ type: "reset" });
  if (replica.copy === null) return;
  // A record that is still being written then removes the old snapshot, which must not hit the new one.
  await new Promise((resolve) => replica.rewriteRecord(resolve));
  const snapshotId = await host.storage.writeSnapshot(textsOf(parts, replica.copy));
  await replica.recordSnapshot(snapshotId);
}

async function* textsOf({ replica }: ServiceParts, copy: Copy): AsyncGenerator<string> {
  yield JSON.stringify({ copy, nowMs: replica.nowMs });
  for (;;) {
    const piece = await replica.ask({ type: "write" });
    if ("failure" in piece) throw new Error(piece.failure);
    if (piece.text === LAST_PIECE.text) return;
    yield (piece.endsSlice ? MARK.endsSlice : MARK.continues) + piece.text;
  }
}

/** @throws Error if the snapshot cannot be used, or the state machine is lost meanwhile */
export async function restoreCopy(parts: ServiceParts, snapshotId: string): Promise<void> {
  const { replica, host, self, outline } = parts;
  const { machineLost } = replica;
  const sender = self.nodeId;
  let header: v.InferOutput<typeof savedHeaderSchema> | null = null;
  for await (const text of host.storage.readSnapshot(snapshotId)) {
    machineLost.throwIfAborted();
    if (header === null) header = v.parse(v.pipe(v.string(), v.parseJson(), savedHeaderSchema), text);
    else {
      const piece: Piece = { type: "piece", text: text.slice(1), endsSlice: text[0] === MARK.endsSlice };
      await replica.ask({ type: "read", sender, piece });
    }
  }
  machineLost.throwIfAborted();
  if (header === null) throw new Error("it is empty");
  const { copy } = header;
  const { version, operations } = copy.release;
  const result = await replica.ask({
    type: "prepare",
    parts: [{ sender, members: copy.members }],
    version,
    startMs: header.nowMs,
    view: { epochId: copy.epoch.id, members: [], operations },
  });
  if ("failure" in result) throw new Error(result.failure);
  machineLost.throwIfAborted();
  // If this node's clock is ahead, the agreed time of all nodes would follow it and never go back. So the next round catches
  // up with the clocks of the majority. But a service that needs no quorum may run alone first, and `merge` may compare times.
  const nowMs = outline.requireQuorum ? header.nowMs : Math.max(header.nowMs, host.timeOfDayMs());
  replica.acceptSaved(copy, nowMs - host.nowMs());
}
