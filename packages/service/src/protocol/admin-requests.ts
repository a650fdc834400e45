/**
 * The requests with which `corosync-service` reads, restores and forces a service, and resets its time. They have a format number of their
 * own, because no program's client sends them. See docs/protocol/defined-services.md.
 */
import * as v from "valibot";
import { headSchema } from "./messages.ts";

/** The id of all these requests. It follows the ids in `REQUEST`. */
export const ADMIN_REQUEST = 4;
export const ADMIN_FORMATS = { oldest: 1, newest: 2 } as const;

/** The most text that a node holds for one restore. A state of the supported size needs less than a fifth of this. */
export const RESTORE_CHARACTERS_MAX = 2 * 1024 ** 3;
export const RESTORE_LIMIT = "2 GiB, the limit of a restore";

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

export const adminRequestSchema = v.variant("type", [
  // Serializes the whole snapshot, or with `path` a part of the author's state. The answer is an `Exported`.
  v.object({ type: v.literal("export"), path: v.nullable(v.array(v.string())), isLocal: v.boolean() }),
  // The answer is the text of the export's next piece, which is empty at the end.
  v.object({ type: v.literal("read") }),
  // Adds a piece to the backup that this connection is going to restore.
  v.object({ type: v.literal("write"), text: v.string() }),
  // The answer is a `Restored`. A dry run needs no pieces.
  v.object({
    type: v.literal("restore"),
    version: count,
    timeMs: count,
    offsetMs: v.optional(v.pipe(v.number(), v.safeInteger())),
    hasTimers: v.boolean(),
    replacesData: v.boolean(),
    isDryRun: v.boolean(),
  }),
  // The answer is a `Forecast`. The service is forced only if `forecastId` is the id of the current forecast.
  v.object({ type: v.literal("force"), forecastId: v.nullable(v.string()) }),
  // Sets the agreed time back to the nodes' clocks. The answer is a `TimeReset`.
  v.object({ type: v.literal("resetTime"), isDryRun: v.boolean() }),
  // The answer is a `Journals`. Unless `isLocal` is set, it waits until the entries in those journals are committed.
  v.object({ type: v.literal("journals"), isLocal: v.boolean() }),
  // The answer is up to `length` bytes of a journal in base64. It is empty if the node no longer has that file.
  v.object({
    type: v.literal("readJournal"),
    file: count,
    offset: count,
    length: v.pipe(count, v.minValue(1)),
  }),
]);

/** Returns the oldest format that has the request, so that as many nodes as possible understand the request. */
export function formatOf(request: AdminRequest): number {
  return ["resetTime", "journals", "readJournal"].includes(request.type) || "offsetMs" in request ? 2 : 1;
}

export const exportedSchema = v.object({
  head: headSchema,
  /** The length of all pieces, or 0 if the node sends them while it produces them. */
  characters: count,
  /** Set if the pieces are the node's journal, and so also hold the recent commands. */
  isJournal: v.optional(v.literal(true)),
});

export const restoredSchema = v.object({
  /** The path under which this node has kept its former journal, or null if the node had no journal on disk. */
  keptFile: v.nullable(v.string()),
});

export const forecastSchema = v.object({
  id: v.string(),
  /** The nodes that may have a newer state, and for which the service stops waiting. */
  absentNodeIds: v.array(count),
  /** The copy with which the service continues, or null for the initial state. */
  remainder: v.nullable(v.object({ nodeId: count, timeMs: count })),
  /** The loss report that the nodes will log. */
  loss: v.nullable(v.string()),
});

export const timeResetSchema = v.object({
  /** How far the agreed time was ahead of the clocks. If it is 0, nothing has changed. */
  aheadMs: count,
});

const point = v.object({ bytes: count, checksum: count });
/** `file` tells a journal from all others that the node has had since its start. Its snapshot ends at `firstBatch`. */
const extent = { file: count, bytes: count, firstBatch: point };

export const journalsSchema = v.object({
  present: v.object(extent),
  /** `continuation` is the point in the present journal that follows the last entry of the previous one. */
  previous: v.nullable(v.object({ ...extent, continuation: point })),
});

export type Journals = v.InferOutput<typeof journalsSchema>;
export type TimeReset = v.InferOutput<typeof timeResetSchema>;
export type AdminRequest = v.InferOutput<typeof adminRequestSchema>;
export type RestoreRequest = Extract<AdminRequest, { type: "restore" }>;
export type Exported = v.InferOutput<typeof exportedSchema>;
export type Restored = v.InferOutput<typeof restoredSchema>;
/** Says what a forced start would do. */
export type Forecast = v.InferOutput<typeof forecastSchema>;

/** The error code of each kind of answer. Except for a `result`, the answer's text is an explanation. */
export const ADMIN_CODES = {
  result: null,
  /** Nothing has changed, and the same request may succeed later. */
  notYet: "CS_ERR_TRY_AGAIN",
  /** Nothing has changed. */
  refused: "CS_ERR_FAILED_OPERATION",
  forbidden: "CS_ERR_ACCESS",
  /** The restore would replace data, but the request does not allow that. */
  hasData: "CS_ERR_EXIST",
  outcomeUnknown: "CS_ERR_LIBRARY",
  otherFormat: "CS_ERR_VERSION",
} as const;

export interface AdminReply {
  readonly kind: keyof typeof ADMIN_CODES;
  readonly text: string;
}

/** Answers one request. Only the first call has an effect. */
export type Respond = (reply: AdminReply) => void;

export function resultOf(value: Exported | Restored | Forecast | TimeReset | Journals): AdminReply {
  return { kind: "result", text: JSON.stringify(value) };
}
