import { CodecError } from "@corosync/codec";
import { MAX_LINKS } from "@corosync/support/defaults";
import * as v from "valibot";
import { REASON_CODES, type RolloutReason } from "./reasons.ts";

// The messages of the rollout service. They are rare, so each is a header followed by JSON in UTF-8.

/** The longest corosync.conf that is distributed, in UTF-16 code units. */
export const FILE_LENGTH_MAX = 128 * 1024;
/** The most warnings, keys or programs that a node names, and the length of each. Longer texts are cut. */
const NOTES_MAX = 20;
const NOTE_LENGTH_MAX = 400;
const NODES_MAX = 1024;
const HOLD_MAX_MS = 60_000;

export const REQUEST_ID = { state: 0, propose: 1 } as const;

/** Identifies a corosync.conf, and orders it among others. */
export interface FileStamp {
  /** `totem.config_version` in decimal, because it has 64 bits; "0" if the file has none. */
  readonly version: string;
  /** The SHA-256 of the text, in hexadecimal. */
  readonly digest: string;
  /**
   * The sequence of the ring that committed the file, but at least that of the file before it, since nodes can lose
   * their ring ids. It is 0 if the file was written in another way.
   */
  readonly sequence: number;
}

/** What a node says of a file. */
export interface FileCheck {
  /** Why the node cannot use the file, or null if it can. */
  readonly error: string | null;
  readonly warnings: readonly string[];
  /** The changed keys that take effect only at the node's next start. */
  readonly restartKeys: readonly string[];
  /** The `config_version` of the file, in decimal. */
  readonly version: string;
  /** The ids in the file's nodelist, or null if the file removes this node. */
  readonly nodeIds: readonly number[] | null;
  /** The digest of the node's own corosync.conf, which may have been changed since the node loaded it. */
  readonly diskDigest: string;
  /** The programs on this node that must be asked before it shuts down, such as Pacemaker. */
  readonly dependents: readonly string[];
  /** The numbers of the links that are connected and not lossy, by the id of the other node. Only knet has them. */
  readonly connectedLinks?: Readonly<Record<string, readonly number[]>>;
  /** The key for which a new authkey must be encrypted, if the node can take one. */
  readonly publicKey?: string;
}

/** A new authkey, encrypted once for each node, by the node's `publicKey`. */
export type EncryptedKeys = Readonly<Record<string, string>>;

/** A node's vote on a proposed file. */
export interface NodeVote extends FileCheck {
  readonly nodeId: number;
  /** The file that the node runs with. */
  readonly running: FileStamp;
}

/** A request to change corosync.conf on all members. */
export interface Proposal {
  readonly text: string;
  /** The file and the ring sequence that the change was planned for, as `RolloutState` gave them. */
  readonly base: FileStamp;
  readonly ring: number;
  /** The digests of the files that may be replaced: each `diskDigest` of the dry run. A dry run ignores them. */
  readonly replaces: readonly string[];
  /** Whether the nodes only vote. */
  readonly isDryRun: boolean;
  /** How long the ring must hold with the new file before it is committed, in ms. */
  readonly holdMs: number;
  /** Whether the nodes roll back if the ring is not quorate with the new file. */
  readonly needsQuorum: boolean;
  /**
   * A new authkey, which is staged, tried and installed together with the file. Nodes that are away never get it.
   * In a dry run it is empty, and asks whether the nodes could take one.
   */
  readonly keys?: EncryptedKeys;
}

const RESULTS = ["checked", "committed", "refused", "busy", "rolled-back", "unknown"] as const;

/** How a proposal ended. */
export interface RolloutOutcome {
  /**
   * - `checked`: all nodes voted for a dry run
   * - `committed`: the file is the cluster's; nodes that are away get it when they return
   * - `refused`, `busy`, `rolled-back`: no node has the file or will get it. After `busy`, plan the change again
   * - `unknown`: the ring broke at the last step. If any node has committed, all get the file when they meet it
   */
  readonly result: "checked" | "committed" | "refused" | "busy" | "rolled-back" | "unknown";
  /** Why it ended so. After `committed` there are none, unless a node failed to write or load the file. */
  readonly reasons: readonly RolloutReason[];
  readonly votes: readonly NodeVote[];
}

/** What a change is planned from. */
export interface RolloutState {
  /** The path of corosync.conf on this node. */
  readonly path: string;
  /** The text that this node runs with, and its stamp. */
  readonly text: string;
  readonly stamp: FileStamp;
  /** The sequence of the ring, or 0 while the members change or another file is being tried. */
  readonly ring: number;
  readonly members: readonly number[];
  /** The members that run this service. The others, such as C nodes, need the file to be copied by hand. */
  readonly participants: readonly number[];
  /** The highest `config_version` among the members, in decimal. */
  readonly highestVersion: string;
}

/** What a member says of itself when a ring forms. */
export interface MemberStatus {
  readonly running: FileStamp;
  /** The id of the change that it takes part in, or null. */
  readonly change: string | null;
}

const list = <Item extends v.GenericSchema>(item: Item, most: number) =>
  v.pipe(v.array(item), v.maxLength(most), v.readonly());
const integer = (most: number) => v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(most));
const matching = (pattern: RegExp) => v.pipe(v.string(), v.regex(pattern));

const text = v.pipe(v.string(), v.maxLength(FILE_LENGTH_MAX));
/** Notes go to logs and terminals. */
const note = v.pipe(text, v.transform(shortNote));
const notes = list(note, NOTES_MAX);
const id = matching(/^[\w.]{1,64}$/);
const version = matching(/^\d{1,20}$/);
const digest = matching(/^[0-9a-f]{64}$/);
const publicKey = matching(/^[\w-]{59}$/);
const sequence = integer(Number.MAX_SAFE_INTEGER);
const nodeId = integer(0xffff_ffff);
const nodeIds = list(nodeId, NODES_MAX);
const reason: v.GenericSchema<unknown, RolloutReason> = v.object({
  code: v.picklist(REASON_CODES),
  nodeIds: v.exactOptional(nodeIds),
  ms: v.exactOptional(sequence),
  error: v.exactOptional(note),
});
const check = v.object({
  error: v.nullable(note),
  warnings: notes,
  restartKeys: notes,
  version,
  nodeIds: v.nullable(nodeIds),
  diskDigest: digest,
  dependents: notes,
  connectedLinks: v.exactOptional(
    v.pipe(
      v.record(matching(/^\d{1,10}$/), list(integer(MAX_LINKS - 1), MAX_LINKS)),
      v.maxEntries(NODES_MAX),
    ),
  ),
  publicKey: v.exactOptional(publicKey),
});

/** An offer beside the ring is a stamp. */
export const STAMP = v.object({ version, digest, sequence });
export const DECLINE = v.object({ digest });

export const PROPOSAL = v.object({
  text,
  base: STAMP,
  ring: sequence,
  replaces: list(digest, NODES_MAX),
  isDryRun: v.boolean(),
  holdMs: integer(HOLD_MAX_MS),
  needsQuorum: v.boolean(),
  keys: v.exactOptional(v.pipe(v.record(publicKey, matching(/^[\w-]{1,6000}$/)), v.maxEntries(NODES_MAX))),
});

export const OUTCOME = v.object({
  result: v.picklist(RESULTS),
  reasons: list(reason, NODES_MAX + 1),
  votes: list(v.object({ ...check.entries, nodeId, running: STAMP }), NODES_MAX),
});

export const STATE = v.object({
  path: text,
  text,
  stamp: STAMP,
  ring: sequence,
  members: nodeIds,
  participants: nodeIds,
  highestVersion: version,
});

export const RING_MESSAGE = v.variant("type", [
  v.object({ type: v.literal("status"), running: STAMP, change: v.nullable(id) }),
  v.object({ type: v.literal("propose"), id, ...PROPOSAL.entries }),
  v.object({ type: v.literal("vote"), id, check, running: STAMP }),
  v.object({ type: v.picklist(["held", "confirm"]), id }),
  v.object({ type: v.literal("installed"), id, error: v.nullable(note) }),
  v.object({ type: v.literal("abort"), id, result: v.picklist(["busy", "rolled-back", "unknown"]), reason }),
]);
/** A message on the ring. `id` names a change. */
export type RingMessage = v.InferOutput<typeof RING_MESSAGE>;

/** Returns a check within the limits of a message. */
export function boundedCheck(check: FileCheck): FileCheck {
  const bounded = (texts: readonly string[]) => texts.slice(0, NOTES_MAX).map(shortNote);
  return {
    ...check,
    error: check.error === null ? null : shortNote(check.error),
    warnings: bounded(check.warnings),
    restartKeys: bounded(check.restartKeys),
    dependents: bounded(check.dependents),
  };
}

function shortNote(content: string): string {
  return content.slice(0, NOTE_LENGTH_MAX).replace(/\p{Cc}/gu, "?");
}

/** Encodes a value after `headerBytes` zeros. */
export function encodeJson(headerBytes: number, value: unknown): Uint8Array {
  const json = new TextEncoder().encode(JSON.stringify(value));
  const bytes = new Uint8Array(headerBytes + json.length);
  bytes.set(json, headerBytes);
  return bytes;
}

/** Decodes the value after `headerBytes`. @throws CodecError */
export function decodeJson<T>(
  headerBytes: number,
  bytes: Uint8Array,
  schema: v.GenericSchema<unknown, T>,
): T {
  const json = new TextDecoder().decode(bytes.subarray(headerBytes));
  const result = v.safeParse(v.pipe(v.string(), v.parseJson(), schema), json, { abortEarly: true });
  if (result.success) return result.output;
  // The issue's own message would repeat the value, which may be long or secret.
  const [issue] = result.issues;
  throw new CodecError("rollout message", v.getDotPath(issue) ?? "body", `fails the check ${issue.type}`);
}

/**
 * Whether one committed file is the successor of another. A file that was written in another way neither replaces nor
 * is replaced. The version alone does not decide, because such a file may have set it back between two commits.
 */
export function supersedes(one: FileStamp, other: FileStamp): boolean {
  if (other.sequence === 0 || one.sequence < other.sequence || one.digest === other.digest) return false;
  if (one.version !== other.version) return BigInt(one.version) > BigInt(other.version);
  // Two rings can commit the same version when one has lost touch with the other. Every node chooses the later one.
  return one.sequence > other.sequence || one.digest > other.digest;
}
